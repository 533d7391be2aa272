//! The objects that a create in doubt may have made.

use crate::environment::identifiers::PlanId;
use crate::object::StoredObject;
use crate::state::State;
use crate::state::recorded_objects::{ObjectId, RecordedObjects};
use serde::{Deserialize, Serialize};
use values::address::ResourceInstance;
use values::quote::quoted;

/// An object that was found and not adopted, or that could not be looked for.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Candidate {
    /// Its import ID, unless that is unknown or contains a sensitive value.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub id: Option<String>,
    /// Why it was not adopted, as a clause that follows "because". It names attributes, and never
    /// quotes their values.
    pub reason: String,
    #[serde(default)]
    basis: Basis,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    object: Option<ObjectId>,
    /// Why no command that adopts it is printed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub caution: Option<Caution>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Caution {
    /// It may well be somebody else's, or its import ID is unknown.
    Check,
    /// It has a secret that only its create returned.
    LostSecret,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
enum Basis {
    #[default]
    Found,
    Unchecked,
}

impl Candidate {
    pub fn found(id: Option<String>, reason: String) -> Candidate {
        Candidate { id, reason, basis: Basis::Found, object: None, caution: None }
    }

    /// Identifies the object, unless its ID must not be shown.
    #[must_use]
    pub fn identified(self, object: ObjectId) -> Candidate {
        Candidate { object: self.id.is_some().then_some(object), ..self }
    }

    /// Drops the candidates of a doubt that other instances have recorded since they were found.
    pub fn unrecorded(
        mut candidates: Vec<Candidate>,
        of: &ResourceInstance,
        state: &State,
    ) -> Vec<Candidate> {
        let recorded = std::cell::LazyCell::new(|| RecordedObjects::like(of, state));
        candidates.retain(|candidate| {
            candidate.object.as_ref().is_none_or(|id| recorded.holders(id).is_empty())
        });
        candidates
    }

    /// The object that may exist in a place where the apply could not look.
    pub fn unchecked(reason: String) -> Candidate {
        Candidate { id: None, reason, basis: Basis::Unchecked, object: None, caution: None }
    }

    /// Whether it differs from an object that was imported with `id`.
    pub fn is_other_than(&self, id: &str, object: &StoredObject) -> bool {
        let imported = ObjectId::from_stored(object);
        self.id.as_deref() != Some(id)
            && self.object.as_ref().is_none_or(|own| !own.may_be(&imported))
    }

    /// Says what was found, and why it was not adopted.
    pub fn finding(&self) -> String {
        if self.basis == Basis::Unchecked {
            return format!("could not check whether the object exists, because {}", self.reason);
        }
        let object = self.id.as_deref().map_or_else(|| "an object".to_owned(), quoted);
        format!("found {object}, which was not adopted because {}", self.reason)
    }

    /// Whether it stands for a place where the apply could not look.
    pub(crate) fn is_unchecked(&self) -> bool {
        self.basis == Basis::Unchecked
    }
}

/// The candidates of a doubt.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct DoubtDetails {
    /// The doubt's transaction. The details may outlast their doubt, so they count only if this
    /// matches.
    pub(crate) transaction: PlanId,
    pub(crate) candidates: Vec<Candidate>,
}
