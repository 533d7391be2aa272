//! Tests of the crate's public interface.

mod conformance;
mod encoding;
mod evaluate;
mod formatting;
mod modules;
mod rendering;
mod syntax;
mod variables;
