//! The stored form of a history entry.

use super::Subject;
use engine_model::environment::identifiers::{PlanId, Principal, RunId, WriteId};
use engine_model::record_format::body::fields::Digest;
use engine_model::record_format::body::{Body, UnknownFields, WrittenBy};
use serde::{Deserialize, Serialize};
use serde_json::value::RawValue;
use std::collections::BTreeMap;

/// The prefix of the name of the state that a run started from.
pub(super) const BEFORE: &str = "before-";

#[derive(Clone, Serialize, Deserialize)]
pub(super) struct Entry {
    pub(super) format: u32,
    pub(super) write_id: WriteId,
    pub(super) number: u64,
    pub(super) run: RunId,
    pub(super) moment: Moment,
    pub(super) principal: Principal,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) commit: Option<String>,
    /// Seconds since the epoch.
    pub(super) time: i64,
    pub(super) lineage: String,
    pub(super) serial: u64,
    /// Other transactions that had begun and not ended.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(super) concurrent: Vec<PlanId>,
    /// Whether `changes` holds every record, so that no earlier entry is needed.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(super) complete: bool,
    pub(super) changes: BTreeMap<Subject, Change>,
    /// Records that had vanished or were damaged. The history keeps their last known content.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(super) missing: Vec<Subject>,
    /// The sum of the digests of all records.
    pub(super) checksum: Digest,
    /// The digests of all records, in some entries, so that a writer reads only the newest entries.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) index: Option<BTreeMap<Subject, Digest>>,
    #[serde(flatten)]
    pub(super) unknown: UnknownFields,
}

impl Body for Entry {
    fn format(&self) -> u32 {
        self.format
    }
}

impl Entry {
    /// The name that `-at` and `-to` accept.
    pub(super) fn name(&self) -> String {
        match self.moment {
            Moment::Before => format!("{BEFORE}{}", self.run),
            Moment::After => self.run.to_string(),
        }
    }
}

/// When an entry's run wrote it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Moment {
    /// Before the run's first change, because the records differed from the history.
    Before,
    /// After the run's last change.
    After,
}

#[derive(Clone, Default, Serialize, Deserialize)]
pub(super) struct Change {
    /// `None` if the record was removed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) digest: Option<Digest>,
    /// `None` if the record was removed, or its content was purged.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) content: Option<Box<RawValue>>,
    /// The record's writer, unless the entry's own run wrote it or it is unknown.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) by: Option<WrittenBy>,
    /// The names of the changed attributes. Only the copy in a snapshot has them, in place of the
    /// content.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) attributes: Option<Vec<String>>,
}
