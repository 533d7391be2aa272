//! The objects that the plans of one commit import and remove, so that each plan can be compared
//! with the others.
//!
//! A run writes its own objects before it reads those of other estates. Of two runs, at least one
//! therefore sees the other.

use super::identity::ObjectIdentity;
use crate::document::{Document, IfDamaged};
use crate::keys;
use crate::states::{RunStateError, RunStates};
use run_model::reference::EstateReference;
use run_model::source::Commit;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// How a plan removes an object from its estate.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Removal {
    /// It is destroyed or replaced.
    Destroy,
    /// Only its record is removed.
    Forget,
}

/// For each estate, the objects that it imports and their addresses.
type Imports = BTreeMap<EstateReference, BTreeMap<ObjectIdentity, String>>;
type Removals = BTreeMap<ObjectIdentity, Removal>;

impl Document for Imports {
    const IF_DAMAGED: IfDamaged = IfDamaged::Replace;
}

impl Document for Removals {
    const IF_DAMAGED: IfDamaged = IfDamaged::Replace;
}

/// The imports and removals of one commit. Imports are rare and share a document. Removals have one
/// for each estate.
pub struct Transfers<'a> {
    states: &'a RunStates,
    /// The digest of the repository and the commit.
    commit: String,
}

impl<'a> Transfers<'a> {
    pub fn for_commit(states: &'a RunStates, commit: &Commit) -> Transfers<'a> {
        let name = format!("{} {}", commit.repository, commit.sha);
        Transfers { states, commit: run_model::artifact::digest(name.as_bytes()) }
    }

    pub async fn record(
        &self,
        estate: &EstateReference,
        imports: BTreeMap<ObjectIdentity, String>,
        removals: Removals,
    ) -> Result<(), RunStateError> {
        if !imports.is_empty() {
            let add = |stored: &mut Option<Imports>| {
                stored.get_or_insert_default().insert(estate.clone(), imports.clone());
            };
            self.states.change_document(&keys::imports(&self.commit)?, add).await?;
        }
        if !removals.is_empty() {
            let replace = |stored: &mut Option<Removals>| *stored = Some(removals.clone());
            self.states.change_document(&keys::removals(&self.commit, estate)?, replace).await?;
        }
        Ok(())
    }

    pub async fn imports(&self) -> Result<Imports, RunStateError> {
        Ok(self.states.document(&keys::imports(&self.commit)?).await?.unwrap_or_default())
    }

    /// Empty if the estate removes nothing, or has not planned the commit yet.
    pub async fn removals(&self, estate: &EstateReference) -> Result<Removals, RunStateError> {
        Ok(self.states.document(&keys::removals(&self.commit, estate)?).await?.unwrap_or_default())
    }
}
