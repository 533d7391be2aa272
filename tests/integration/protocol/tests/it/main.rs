//! Checks that every case keeps the invariants, and that disabling any rule breaks one.

mod cases;
mod mutations;
mod turns;
