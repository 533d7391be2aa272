//! Bodies of records, as JSON.
//!
//! Fields that this version does not know are kept when a body is written again; a format that it
//! does not know is refused. Errors name the key and never quote the body, which may hold secrets.

mod call_details;
mod candidates;
mod checks;
mod decision;
mod destination;
mod estate;
pub mod fields;
mod instance;
mod journal;
mod marks;
mod object;
mod output;
mod path;
mod plan_key;
pub mod transaction;
mod turn;
pub mod upgrade;
mod workspace;

pub use call_details::CallDetails;
pub use checks::ChecksBody;
pub use decision::{Decided, DecisionBody};
pub use destination::{Coordinate, Destination};
pub use estate::{EstateBody, Seal};
pub use fields::{Candidate, CreateIntent, DoubtDetails, IntendedValues};
pub use instance::{
    Claim, ClaimState, ClaimedAction, ClaimedObject, Doubt, InstanceBody, MovedFrom,
    ProvisionersStanding, RecordKind,
};
pub use journal::{JournalBody, JournalEntry, JournalOutcome};
pub use marks::ObjectMarks;
pub use object::{IdentityBody, ObjectBody, ObjectStatusBody, SharedAddresses};
pub use output::OutputBody;
pub use path::{PathBody, StepBody};
pub use plan_key::PlanKeyBody;
pub use transaction::{InvocationBody, Phase, TransactionBody, UNSAVED};
pub use turn::TurnBody;
pub use workspace::WorkspaceBody;

use crate::environment::identifiers::{PlanId, Principal, RunId};
use fields::{Declaration, Need};
use records::Key;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use values::remedy::PLUMB;

/// The format of all bodies that this version reads and writes.
pub const FORMAT: u32 = 1;

/// The fields that a body's struct does not name. Only [`fields`] reads and changes them.
pub type UnknownFields = serde_json::Map<String, serde_json::Value>;

/// Who wrote a body.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct WrittenBy {
    /// The transaction, if there was one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub transaction: Option<PlanId>,
    pub run: RunId,
    /// Who started the run.
    pub principal: Principal,
}

/// A body cannot be read or written.
#[derive(Debug, thiserror::Error)]
pub enum BodyError {
    /// A newer version wrote it.
    #[error(
        "the record {key} has format {found}, but this version of Plumbline supports {FORMAT}. The \
         record was not changed; use the version that wrote it, or a newer one"
    )]
    UnknownFormat {
        key: Key,
        /// Its format.
        found: u64,
    },
    /// It is truncated, is not JSON, or does not match its format.
    #[error(
        "the record {key} is damaged: {problem}. Nothing was planned or changed based on it. \
         Repair a resource or output with `{PLUMB} state restore -to=latest ADDRESS` or `{PLUMB} \
         state push -force BACKUP`; otherwise, restore an earlier version of this key in the store"
    )]
    Damaged {
        key: Key,
        /// The problem, without the record's content.
        problem: String,
    },
    /// A field that safety depends on has the wrong type.
    #[error(
        "the record {key} is damaged: its field \"{field}\" has the wrong type. Nothing was \
         planned or changed based on it. To repair it, restore an earlier version of this key in \
         the store. If there is none, remove the field from the record's JSON. Without it, \
         {if_lost}"
    )]
    UnreadableField {
        key: Key,
        field: &'static str,
        /// The consequence of removing the field.
        if_lost: &'static str,
    },
    /// A value cannot be written into a body.
    #[error("the record {key} cannot be written: {problem}")]
    Unwritable {
        key: Key,
        /// The problem, without the value.
        problem: String,
    },
}

impl BodyError {
    pub fn damaged(key: &Key, problem: impl Into<String>) -> BodyError {
        BodyError::Damaged { key: key.clone(), problem: problem.into() }
    }
    pub fn unwritable(key: &Key, problem: impl Into<String>) -> BodyError {
        BodyError::Unwritable { key: key.clone(), problem: problem.into() }
    }
}

/// A kind of body.
pub trait Body: Serialize + DeserializeOwned {
    /// The format that the body declares.
    fn format(&self) -> u32;

    /// The [declared fields](fields) that have the wrong type. By default, none is declared.
    fn unreadable_fields(&self) -> Vec<Declaration> {
        Vec::new()
    }
}

/// Reads a body.
///
/// # Errors
/// If it is damaged or has an unknown format.
pub fn decode<B: Body>(key: &Key, bytes: &[u8]) -> Result<B, BodyError> {
    match serde_json::from_slice::<B>(bytes) {
        Ok(body) if body.format() == FORMAT => {
            match body.unreadable_fields().into_iter().find(|field| field.need == Need::Essential) {
                Some(Declaration { name, if_lost, .. }) => {
                    Err(BodyError::UnreadableField { key: key.clone(), field: name, if_lost })
                }
                None => Ok(body),
            }
        }
        Ok(body) => Err(BodyError::UnknownFormat { key: key.clone(), found: body.format().into() }),
        Err(error) => Err(refusal(key, bytes, &error)),
    }
}

/// The error for a body that cannot be parsed. An unknown format is reported first, since it
/// explains any other mismatch.
fn refusal(key: &Key, bytes: &[u8], error: &serde_json::Error) -> BodyError {
    #[derive(Deserialize)]
    struct Format {
        format: u64,
    }
    if let Ok(Format { format }) = serde_json::from_slice(bytes)
        && format != u64::from(FORMAT)
    {
        return BodyError::UnknownFormat { key: key.clone(), found: format };
    }
    let problem = match error.classify() {
        serde_json::error::Category::Eof if bytes.is_empty() => "it is empty".into(),
        serde_json::error::Category::Eof => {
            format!("it is truncated after {} bytes", bytes.len())
        }
        serde_json::error::Category::Syntax | serde_json::error::Category::Io => {
            format!("invalid JSON at line {}, column {}", error.line(), error.column())
        }
        serde_json::error::Category::Data => format!(
            "a field is missing or has the wrong type before line {}, column {}",
            error.line(),
            error.column()
        ),
    };
    BodyError::damaged(key, problem)
}

/// Writes a body.
///
/// # Errors
/// If it cannot be encoded as JSON.
pub fn encode<B: Body>(key: &Key, body: &B) -> Result<bytes::Bytes, BodyError> {
    serde_json::to_vec(body).map(bytes::Bytes::from).map_err(|_| {
        BodyError::unwritable(key, "it contains a value that cannot be encoded as JSON")
    })
}
