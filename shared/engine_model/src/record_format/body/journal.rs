use super::fields::{COMMIT, Declaration, SUCCEEDED, unreadable_in_journal};
use super::{Body, UnknownFields};
use crate::environment::identifiers::{PlanId, Principal, RunId, WriteId};
use serde::{Deserialize, Serialize};

/// The account of one attempt of a run. It is written once.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct JournalBody {
    /// Format of this body.
    pub format: u32,
    /// Random for each write, so that a writer can recognise its own.
    pub write_id: WriteId,
    pub run: RunId,
    /// The attempt number, from 1.
    pub attempt: u32,
    pub plan: PlanId,
    /// Who started the run.
    pub principal: Principal,
    /// Who approved it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub approved_by: Option<Principal>,
    /// The findings that a user has waived, as the user named them.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub waived: Vec<String>,
    /// When the attempt began, seconds since the epoch.
    pub started: i64,
    /// When it ended.
    pub ended: i64,
    /// The changes, in the order in which they began.
    pub entries: Vec<JournalEntry>,
    /// Outputs that were written.
    #[serde(default)]
    pub outputs: Vec<String>,
    /// The [declared fields](super::fields), and unknown ones, which are preserved.
    #[serde(flatten)]
    pub unknown: UnknownFields,
}

/// A change to one object.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct JournalEntry {
    pub address: String,
    /// The deposed object, if it was one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub deposed: Option<String>,
    /// The action, as in Terraform's plan JSON; several for a replacement.
    pub action: Vec<String>,
    /// When it was begun, seconds since the epoch.
    #[serde(default)]
    pub started: i64,
    /// When its result was recorded.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ended: Option<i64>,
    pub outcome: JournalOutcome,
}

/// The outcome of one change.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum JournalOutcome {
    /// Begun, and no result was recorded.
    Begun,
    /// Its result is in its record.
    Recorded,
    /// It failed, and any remaining object is in its record.
    Failed,
    /// It was stopped during the provider call, and resumes later.
    Unfinished,
    /// It is unknown whether it took effect.
    InDoubt,
    /// Another run had changed the instance's record, so the result was stored in a separate
    /// record.
    Stray,
    /// Its result could not be written to the store. It may have been saved to a file.
    Unrecorded,
}

impl JournalBody {
    pub fn added_fields(succeeded: Option<bool>, commit: Option<String>) -> UnknownFields {
        let mut fields = UnknownFields::new();
        SUCCEEDED.write(&mut fields, succeeded.as_ref());
        COMMIT.write(&mut fields, commit.as_ref());
        fields
    }

    /// Whether the apply ended without errors. `None` if the journal does not say, as for an
    /// attempt that paused or an edit of the state.
    pub fn succeeded(&self) -> Option<bool> {
        SUCCEEDED.read(&self.unknown)
    }

    /// The commit that the attempt worked from.
    pub fn commit(&self) -> Option<&str> {
        COMMIT.text(&self.unknown)
    }
}

impl Body for JournalBody {
    fn format(&self) -> u32 {
        self.format
    }

    fn unreadable_fields(&self) -> Vec<Declaration> {
        unreadable_in_journal(&self.unknown)
    }
}
