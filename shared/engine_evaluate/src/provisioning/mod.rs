//! Provisioners: their schemas, and running `local-exec`.

mod local_exec;
mod output;
mod schemas;
mod validation;

pub use local_exec::{LocalExec, Outcome};
pub use schemas::schema;
pub use validation::{unavailable, unsupported, validate};
