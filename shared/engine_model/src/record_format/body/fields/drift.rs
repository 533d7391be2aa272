//! The stored form of outside changes that no person has accepted.

use crate::record_format::body::PathBody;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

/// The unaccepted changes of one object.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct ObjectDrift {
    /// The object's ARN or ID, by which it is found after a move.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub id: Option<String>,
    pub values: Vec<ValueDrift>,
}

/// The values at one path of an object, as digests. A collection has a digest for each element.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct ValueDrift {
    pub path: PathBody,
    /// The values that were set outside.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub unaccepted: BTreeSet<String>,
    /// Accepted values that the record lacks: an outside change has replaced them, or an apply has
    /// not recorded them yet.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub accepted: BTreeSet<String>,
    /// The JSON of the value before the first outside change, for reports. `None` if it is
    /// sensitive or large.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub before: Option<String>,
}
