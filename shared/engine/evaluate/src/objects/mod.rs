//! Asks providers about one object: to decode its record, to read it, and to plan its change.

pub mod codec;
pub mod plan_request;
pub mod read;
