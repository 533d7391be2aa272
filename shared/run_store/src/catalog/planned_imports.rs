//! The imports in the recent plans of all commits.
//!
//! When an object moves between estates, the plan that removes it needs to know of the plan that
//! imports it. The two may belong to different commits, such as a pull request and its merge, so
//! this document covers all commits.

use super::identity::ObjectIdentity;
use crate::document::{Document, IfDamaged};
use crate::keys;
use crate::states::{RunStateError, RunStates};
use run_model::reference::EstateReference;
use run_model::source::Commit;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// For how many seconds a plan's imports count. Its pull request may have been closed since.
const LIFETIME: i64 = 14 * 24 * 60 * 60;
/// The most imports that are kept for one estate.
const MAX_IMPORTS: usize = 1000;

/// The latest plan in which an estate imports an object.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PlannedImport {
    pub address: String,
    pub sha: String,
    pub pull_request: Option<u64>,
    time: i64,
}

#[derive(Clone, Default, PartialEq, Serialize, Deserialize)]
pub struct PlannedImports(BTreeMap<EstateReference, BTreeMap<ObjectIdentity, PlannedImport>>);

impl Document for PlannedImports {
    const IF_DAMAGED: IfDamaged = IfDamaged::Replace;
}

impl PlannedImports {
    /// Returns the imports after adding those of an estate's plan of `commit`, and dropping its
    /// earlier imports of the objects that it `removes`. It takes one request, and a second if that
    /// changes anything.
    pub async fn exchange(
        states: &RunStates,
        estate: &EstateReference,
        commit: Option<&Commit>,
        imports: &BTreeMap<ObjectIdentity, String>,
        removes: impl Fn(&ObjectIdentity) -> bool + Send + Sync,
    ) -> Result<PlannedImports, RunStateError> {
        let time = states.clock().seconds();
        let change = |stored: &mut Option<PlannedImports>| {
            let PlannedImports(mut by_estate) = stored.clone().unwrap_or_default();
            for objects in by_estate.values_mut() {
                objects.retain(|_, import| time.saturating_sub(import.time) < LIFETIME);
            }
            if let Some(Commit { sha, pull_request, .. }) = commit {
                let estate_imports = by_estate.entry(estate.clone()).or_default();
                estate_imports.retain(|object, _| !removes(object));
                for (object, address) in imports {
                    if estate_imports.len() < MAX_IMPORTS || estate_imports.contains_key(object) {
                        let address = address.clone();
                        let sha = sha.clone();
                        let import =
                            PlannedImport { address, sha, pull_request: *pull_request, time };
                        estate_imports.insert(object.clone(), import);
                    }
                }
            }
            by_estate.retain(|_, objects| !objects.is_empty());
            if stored.is_some() || !by_estate.is_empty() {
                *stored = Some(PlannedImports(by_estate));
            }
        };
        Ok(states.change_document(&keys::planned_imports()?, change).await?.unwrap_or_default())
    }

    /// Every import, with its estate and object.
    pub fn all(self) -> impl Iterator<Item = (EstateReference, ObjectIdentity, PlannedImport)> {
        self.0.into_iter().flat_map(|(estate, objects)| {
            objects.into_iter().map(move |(object, import)| (estate.clone(), object, import))
        })
    }
}
