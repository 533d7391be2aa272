//! The files that previews have used, for an estate whose branch has had no run.
//!
//! A pull request can falsify it, so it only spares an estate from a webhook's runs. The check of
//! the branch ignores it.

use crate::cache::{self, Source};
use crate::document::{Document, IfDamaged};
use crate::keys;
use crate::states::{RunStateError, RunStates};
use run_model::changed_paths::ChangedPaths;
use run_model::reference::{EstateReference, Mode};
use run_model::used_paths::UsedPaths;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The most changed files that are kept for a pull request.
const MAX_PROPOSED_FILES: usize = 100;

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Previews {
    previews: Option<Previewed>,
    /// The last pull request that has begun a preview although it is not known to affect the
    /// estate.
    proposal: Option<Proposal>,
}

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
struct Previewed {
    paths: UsedPaths,
    /// Whether one of the pull requests has changed nothing that the estate uses, and so has
    /// planned the branch's own files.
    covers_branch: bool,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
struct Proposal {
    commit: String,
    changed: ChangedPaths,
}

impl Document for Previews {
    const IF_DAMAGED: IfDamaged = IfDamaged::Replace;
}

impl Previews {
    /// Notes the files that a pull request's commit changes, before its preview.
    pub fn expect(&mut self, commit: &str, changed: &ChangedPaths) {
        if changed.len() <= MAX_PROPOSED_FILES {
            self.proposal = Some(Proposal { commit: commit.to_owned(), changed: changed.clone() });
        }
    }

    /// Adds what a complete preview has used.
    pub fn add(&mut self, commit: &str, paths: UsedPaths) {
        let previews = self.previews.get_or_insert_default();
        previews.paths.merge(paths);
        let proposal = self.proposal.take_if(|proposal| proposal.commit == commit);
        previews.covers_branch |=
            proposal.is_some_and(|proposal| !previews.paths.has_any(&proposal.changed));
    }

    /// Whether a change of these files needs no run in this mode.
    pub fn show_unaffected(&self, mode: Mode, changed: &ChangedPaths) -> bool {
        self.previews
            .as_ref()
            .filter(|previews| mode == Mode::Plan || previews.covers_branch)
            .is_some_and(|previews| !previews.paths.has_any(changed))
    }
}

impl RunStates {
    pub async fn previews(&self, estate: &EstateReference) -> Result<Previews, RunStateError> {
        Ok(self.document(&keys::used_paths(estate)?).await?.unwrap_or_default())
    }

    /// Does nothing if the estate's branch has had a run. `change` may be called several times.
    pub async fn change_previews(
        &self,
        estate: &EstateReference,
        change: impl Fn(&mut Previews) + Send + Sync,
    ) -> Result<(), RunStateError> {
        if self.estate_record(estate).await?.has_had_run() {
            return Ok(());
        }
        let change = |stored: &mut Option<Previews>| change(stored.get_or_insert_default());
        self.change_document(&keys::used_paths(estate)?, change).await.map(drop)
    }

    /// At most `max_reads` records are read whose cached copies are outdated. The other such
    /// estates are left out.
    pub(super) async fn previews_of(
        &self,
        estates: &[EstateReference],
        mut max_reads: usize,
    ) -> Result<BTreeMap<EstateReference, Previews>, RunStateError> {
        let cache = keys::used_paths_cache()?;
        let prefix = keys::all_used_paths();
        let read = |estate, exists: bool| {
            if !exists {
                return None;
            }
            max_reads = max_reads.checked_sub(1)?;
            Some(async move { self.previews(estate).await.map(Some) })
        };
        cache::read_some(self, Source { cache, prefix, key: keys::used_paths }, estates, read).await
    }
}
