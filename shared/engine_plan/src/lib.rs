//! Makes plans, with their read sets and recorded inputs, and validates saved ones.

#![allow(missing_docs, reason = "internal: items have a comment if it adds something")]

pub mod assumptions;
mod input_digests;
pub mod planner;
pub mod sets;
pub mod validation;
