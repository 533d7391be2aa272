//! The provider calls for one object: decoding its record, reading it, and planning its change.

pub mod codec;
pub mod plan_request;
pub mod read;
