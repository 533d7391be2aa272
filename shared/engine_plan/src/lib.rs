//! Makes plans, with their read sets and recorded inputs, and validates saved ones.

pub mod assumptions;
mod input_digests;
pub mod planner;
pub mod sets;
pub mod validation;
