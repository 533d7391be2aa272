use super::{Body, UnknownFields};
use crate::environment::identifiers::{Principal, RunId, WriteId};
use serde::{Deserialize, Serialize};

/// The journal of a user's decision to adopt, dismiss or push. It is written once, before the
/// decision takes effect.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct DecisionBody {
    /// Format of this body.
    pub format: u32,
    /// Random for each write, so that a writer can recognise its own.
    pub write_id: WriteId,
    /// The run: one for each decision.
    pub run: RunId,
    /// Who decided.
    pub principal: Principal,
    /// The time of the decision, in seconds since the epoch.
    pub decided: i64,
    /// The instance. Empty if the decision concerns the whole estate.
    pub address: String,
    pub decision: Decided,
    /// Unknown fields, which are preserved.
    #[serde(flatten)]
    pub unknown: UnknownFields,
}

/// A user's decision.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Decided {
    /// Replace the instance's record with the result that this run had to store separately after a
    /// write conflict.
    AdoptStray(RunId),
    /// Record the result in this file, which was saved because the store could not be written.
    AdoptFile(String),
    /// Record the object with this import ID as the result of the create in doubt.
    AdoptObject(String),
    /// Discard the result that this run had to store separately after a write conflict. Its remote
    /// object is not deleted.
    DismissStray(RunId),
    /// Discard the doubt. Its object does not exist, or stays unmanaged.
    DismissDoubt,
    /// Replace the records with the content of this state file.
    PushState(String),
}

impl Body for DecisionBody {
    fn format(&self) -> u32 {
        self.format
    }
}
