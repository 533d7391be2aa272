//! The retry policy for HTTP requests, and the wording of their failures. It knows no client, so
//! that Plumbline's own and the SDKs can share it.

mod aws_failure;
mod policy;
mod transient;
mod wording;

pub use aws_failure::AwsFailure;
pub use policy::{FIRST_PAUSE, Idempotent, Retries, jitter};
pub use transient::{Cause, Transient, is_transient, retry_after};
pub use wording::{ADVICE, advice, causes, server_of};
