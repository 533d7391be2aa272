use super::fields::{Declaration, unreadable_in_estate};
use super::{Body, UnknownFields};
use crate::environment::identifiers::{PlanId, WriteId};
use crate::plan::dependents::SelfReferringModules;
use crate::state::backend_location::BackendLocation;
use serde::{Deserialize, Serialize};
use std::fmt;

/// The estate's own record, or header.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct EstateBody {
    /// Format of this body.
    pub format: u32,
    /// Random for each write, so that a writer can recognise its own.
    pub write_id: WriteId,
    /// The estate's identity.
    pub lineage: String,
    /// Raised when a transaction begins to write and when it ends.
    pub serial: u64,
    /// Transactions that have begun and not ended.
    #[serde(default)]
    pub under_way: Vec<PlanId>,
    /// Modules whose instances referred to each other in any transaction so far.
    #[serde(default, skip_serializing_if = "SelfReferringModules::is_empty")]
    pub self_referring_modules: SelfReferringModules,
    /// The serial of the migrated state, if there was a migration.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub taken_over_at: Option<u64>,
    /// The backend location of the state that the records belong to. Set by the first writer that
    /// knows it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub backend: Option<BackendLocation>,
    /// If set, the estate cannot be planned or changed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub sealed: Option<Seal>,
    /// The [declared fields](super::fields), and unknown ones, which are preserved.
    #[serde(flatten)]
    pub unknown: UnknownFields,
}

/// The reason why an estate cannot be planned or changed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Seal {
    /// It was moved to this store.
    MovedTo(String),
    /// It is being copied from this store.
    ArrivingFrom(String),
    /// It is being migrated from the state at this location.
    TakingOver(String),
    /// Its records are being replaced with this state file.
    Pushing(String),
    /// It is being removed.
    Removing,
}

impl fmt::Display for Seal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Seal::MovedTo(location) => write!(f, "its records were moved to {location}"),
            Seal::ArrivingFrom(location) => {
                write!(f, "its records are being copied from {location}")
            }
            Seal::TakingOver(location) => {
                write!(f, "its records are being migrated from {location}")
            }
            Seal::Removing => f.write_str("its records are being removed"),
            Seal::Pushing(file) => write!(f, "its records are being replaced by those of {file}"),
        }
    }
}

impl Body for EstateBody {
    fn format(&self) -> u32 {
        self.format
    }

    fn unreadable_fields(&self) -> Vec<Declaration> {
        unreadable_in_estate(&self.unknown)
    }
}
