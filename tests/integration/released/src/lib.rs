//! The stable Rust interface: what commits 443fdb22, bdb9b435 and 5fbe3a42 offered.
//!
//! This crate compiles only while every item in `list` keeps its path and its signature. Nothing in
//! it runs.

#![allow(
    unused,
    irrefutable_let_patterns,
    deprecated,
    clippy::all,
    reason = "compiling is the check"
)]

#[macro_use]
mod checks;
#[rustfmt::skip]
mod list;
