//! Turns CloudTrail events into targeted drift checks, and says which call caused a finding.
//!
//! Steps that can read records publish an `index` of each estate's identifiers, and `report` merges
//! the indexes into one `directory`. The `intake` looks up each `call` there and adds it to the
//! estate's `marks`. These list the instances that events have named. The first event opens a
//! `window`, a short wait after which one check reads all instances named meanwhile. When the check
//! ends, `attribution` matches its findings to the recorded calls. If it fails, the `failure` is
//! remembered until those instances have been read.
//!
//! All of these records can be deleted or lost. Scheduled checks find what events miss.

mod attribution;
pub mod call;
pub mod directory;
mod failure;
mod history;
mod identifier;
mod index;
pub mod marks;
mod own_sessions;
pub mod pacing;
mod related_estates;
mod resource_identifiers;
mod suspicion;

pub use attribution::Calls;
pub use failure::{is_first_failure, record_failure};
pub use index::ResourceIndex;
pub use related_estates::{DriftedObject, estates_related_to};
pub use suspicion::{suspected_drift, suspected_drift_in};

pub use pacing::MAX_WAIT;
