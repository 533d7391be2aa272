//! Turns CloudTrail events into targeted drift checks, and says which call caused a finding.
//!
//! Steps that can read records publish an `index` of each estate's identifiers, and `report` merges the indexes into one
//! `directory`. The `intake` looks up each `call` there and adds it to the estate's `marks`. The first mark opens a `window`, whose
//! execution starts one check for all instances that were marked meanwhile. When a check ends, the marks give its findings an
//! `attribution`. If it fails, the marks keep the `failure` until their instances have been read.
//!
//! All of these records can be deleted or lost. Scheduled checks find what events miss.

mod attribution;
mod call;
mod directory;
mod failure;
mod identifier;
mod index;
mod intake;
mod keys;
mod marks;
mod own_sessions;
mod related_estates;
mod resource_identifiers;
mod suspicion;
mod window;

pub(crate) use attribution::Calls;
pub(crate) use failure::{is_first_failure, note_failure};
pub use index::ResourceIndex;
pub(crate) use intake::record_permitted;
pub use intake::{Receipt, receive, receive_in};
pub(crate) use related_estates::estates_related_to;
pub(crate) use suspicion::suspected_drift;
pub use suspicion::suspected_drift_in;
pub use window::{WindowAnswer, WindowInvocation, WindowReference, Windows};
