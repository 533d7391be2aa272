//! Tests of the crate's public interface.
#![expect(clippy::unwrap_used, reason = "a test that cannot go on fails")]

mod configuration;
mod contract;
mod diagnostics;
mod hooks;
mod live;
mod long_values;
mod pages;
mod plans;
mod reader;
mod recorded;
mod states;
