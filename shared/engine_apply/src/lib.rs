//! Applies plans: provider calls, pauses and adoption. [`context::Context`] is the entry point for
//! planning and applying, and [`module_tests`] does both.

pub mod applying;
pub mod context;
pub mod module_tests;
pub mod operation_graph;
