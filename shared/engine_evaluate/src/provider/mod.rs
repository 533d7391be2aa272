//! Starts and configures the providers of one operation, and tracks their calls.

pub mod concurrency;
pub mod diagnostics;
pub mod doubles;
pub(crate) mod open_ephemerals;
pub mod pool;
pub mod schemas;
