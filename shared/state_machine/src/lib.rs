//! Starts and observes the state machine of a run, on Step Functions or in this process.
//!
//! `plumb serve` interprets the same definition that is deployed, so the two cannot differ.
//! [`Definition`] accepts only the parts of the States Language that this definition uses.
//! [`LocalExecutions`] stores an execution before and after each step, so that another process can
//! resume it.

#![warn(clippy::let_underscore_must_use, clippy::unused_result_ok)]

mod definition;
mod execution;
pub mod executions;
mod local_executions;
mod path;
mod retrying;
pub mod schedule;

pub use definition::{Definition, DefinitionError};
pub use local_executions::{ExecutionObserver, LocalExecutions, Resources, TaskError, TaskRequest};
