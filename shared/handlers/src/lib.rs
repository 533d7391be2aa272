//! The operations that both the CLI and the Lambda functions perform on one estate.
//!
//! [`plan`], [`validate`] and [`apply`] are the main ones. Each takes an [`OperationContext`] and a
//! request.

#![warn(clippy::let_underscore_must_use, clippy::unused_result_ok)]

pub mod apply;
pub mod bucket_upkeep;
mod context;
pub mod contract;
pub mod drift;
mod early_starts;
mod other_runs;
mod owed_actions;
pub mod plan;
pub mod policy;
pub mod refresh;
pub mod state;
pub mod state_edits;
#[cfg(test)]
mod tests;
pub mod unused_settings;
pub mod validate;

pub use context::{OperationContext, locked_providers};
