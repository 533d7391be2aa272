//! The outside changes that applies have copied into the records, and that no person has accepted.

use super::{Estate, EstateError, EstateHeader};
use engine_model::record_format::body::PathBody;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// The fields of the estate's record. Each is absent if it would be empty.
const OBJECTS: &str = "unaccepted_changes";
const RELEASED: &str = "unaccepted_drift";

/// The unaccepted changes of an estate.
#[derive(Clone, Debug, Default)]
pub struct UnacceptedDrift {
    /// By instance address.
    pub objects: BTreeMap<String, ObjectDrift>,
    /// The digests of rules and attachments, which earlier releases stored without their objects.
    pub released: BTreeSet<String>,
}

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
    /// Accepted values that the record lacks: an outside change has replaced them, or an apply has not recorded them yet.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub accepted: BTreeSet<String>,
    /// The JSON of the value before the first outside change, for reports. `None` if it is sensitive or large.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub before: Option<String>,
}

impl EstateHeader {
    pub fn unaccepted_drift(&self) -> UnacceptedDrift {
        let field = |name: &str| self.unknown.get(name).map(ToString::to_string);
        let objects = field(OBJECTS).and_then(|json| serde_json::from_str(&json).ok());
        let released = field(RELEASED).and_then(|json| serde_json::from_str(&json).ok());
        UnacceptedDrift {
            objects: objects.unwrap_or_default(),
            released: released.unwrap_or_default(),
        }
    }

    fn set_unaccepted_drift(&mut self, mut drift: UnacceptedDrift) {
        drift.objects.retain(|_, object| {
            object.values.retain(|it| !it.unaccepted.is_empty() || !it.accepted.is_empty());
            !object.values.is_empty()
        });
        for (name, is_empty, json) in [
            (OBJECTS, drift.objects.is_empty(), serde_json::to_value(&drift.objects)),
            (RELEASED, drift.released.is_empty(), serde_json::to_value(&drift.released)),
        ] {
            match json.ok().filter(|_| !is_empty) {
                Some(json) => self.unknown.insert(name.into(), json),
                None => self.unknown.remove(name),
            };
        }
    }
}

impl Estate {
    /// Changes the unaccepted drift by compare-and-swap, and returns the new header. `change` also gets the header that it starts
    /// from. Makes no request if the header `known` would stay as it is.
    ///
    /// # Errors
    /// If the estate's record cannot be written.
    pub async fn change_unaccepted_drift(
        &self,
        known: &EstateHeader,
        change: impl Fn(&mut UnacceptedDrift, &EstateHeader) + Send + Sync,
    ) -> Result<EstateHeader, EstateError> {
        let change = |header: &mut EstateHeader| {
            let mut drift = header.unaccepted_drift();
            change(&mut drift, header);
            header.set_unaccepted_drift(drift);
        };
        self.change_header(Some(known.clone()), change).await
    }
}
