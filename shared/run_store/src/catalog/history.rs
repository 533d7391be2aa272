//! Sorts the history of an estate's records by resource. It names attributes, and holds no values.

use engine_transaction::estate::history::{ChangeKind, HistoryOutline, Selection, Subject};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// One change of a resource's record.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct RecordEvent {
    /// When it entered the history, in seconds since the epoch.
    pub time: i64,
    pub kind: RecordEventKind,
    /// The names of the changed attributes. Other parts of the record, such as `(status)`, are in
    /// parentheses.
    pub attributes: Vec<String>,
    /// The run that wrote the record. Null if that is not known.
    pub run: Option<String>,
    /// Who started the run.
    pub principal: Option<String>,
    /// The commit that the run worked from.
    pub commit: Option<String>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum RecordEventKind {
    /// The record existed when the kept history began.
    Present,
    /// The object was created, imported or moved here.
    Added,
    /// The object was updated or replaced, or an apply from the CLI has recorded a change that it
    /// found.
    Changed,
    /// The object was destroyed, forgotten or moved away.
    Removed,
    /// The run has only recorded values that its refresh found. They were changed outside, or by
    /// the provider.
    FoundChanged,
    /// The run has only recorded that the object no longer exists.
    FoundDeleted,
}

impl RecordEventKind {
    pub fn label(self) -> &'static str {
        match self {
            RecordEventKind::Present => "history starts",
            RecordEventKind::Added => "added",
            RecordEventKind::Changed => "changed",
            RecordEventKind::Removed => "removed",
            RecordEventKind::FoundChanged => "found changed",
            RecordEventKind::FoundDeleted => "found deleted",
        }
    }

    /// Whether the run has recorded the change without making it.
    pub fn is_found(self) -> bool {
        matches!(self, RecordEventKind::FoundChanged | RecordEventKind::FoundDeleted)
    }
}

/// The events of each address, oldest first.
pub(super) fn by_address(log: &HistoryOutline) -> BTreeMap<String, Vec<RecordEvent>> {
    let mut events = BTreeMap::<String, Vec<RecordEvent>>::new();
    for point in log.points(&Selection::default()) {
        for change in point.changes {
            let Subject::Instance(address) = change.subject else { continue };
            let kind = match change.kind {
                ChangeKind::Present => RecordEventKind::Present,
                ChangeKind::Added | ChangeKind::MovedFrom(_) => RecordEventKind::Added,
                // Only the provider's own data has changed.
                ChangeKind::Changed if change.attributes.is_empty() => continue,
                ChangeKind::Changed => RecordEventKind::Changed,
                ChangeKind::Removed => RecordEventKind::Removed,
            };
            let time = point.time;
            let attributes = change.attributes;
            let mut event =
                RecordEvent { time, kind, attributes, run: None, principal: None, commit: None };
            match (change.by, &point.principal) {
                // The record existed before the history began, so do not attribute it to the
                // history's first run.
                _ if kind == RecordEventKind::Present => {}
                (Some(by), _) => {
                    event.run = Some(by.run.to_string());
                    event.principal = Some(by.principal.to_string());
                }
                (None, Some(principal)) => {
                    event.run = Some(point.name.clone());
                    event.principal = Some(principal.to_string());
                    event.commit.clone_from(&point.commit);
                }
                (None, None) => {}
            }
            events.entry(address.to_string()).or_default().push(event);
        }
    }
    events
}
