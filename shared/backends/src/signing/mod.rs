//! The keys that authenticate saved plans.

pub mod key_file;
pub mod kms_key;
pub mod plan_key;
