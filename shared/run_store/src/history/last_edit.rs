//! The commit that has last changed an estate's files, for a run whose own commit is a later one.
//!
//! A merge queue lands several pull requests in one push, and all runs of that push have its last
//! commit. Comments, comment commands and reviews belong to the pull request that has changed the
//! estate.

use crate::keys;
use crate::states::{RunStateError, RunStates};
use records::{Key, StoreError};
use run_model::ids::derived_id;
use run_model::source::Commit;

fn key_of(estate: &str, commit: &Commit) -> Result<Key, StoreError> {
    keys::last_edit(derived_id(&[estate, &commit.repository, &commit.sha]).as_str())
}

impl RunStates {
    /// Records that the estate's files are the same in `commit` as in its ancestor `edit`, which
    /// has changed them.
    pub async fn record_last_edit(
        &self,
        estate: &str,
        commit: &Commit,
        edit: &str,
    ) -> Result<(), RunStateError> {
        let edit = Commit { sha: edit.to_owned(), ..commit.clone() };
        let record = |stored: &mut Option<Commit>| {
            stored.get_or_insert_with(|| edit.clone());
        };
        self.change_document(&key_of(estate, commit)?, record).await.map(drop)
    }

    /// The ancestor of `commit` that last changed the estate's files, if one is recorded. Otherwise
    /// `commit` itself.
    pub async fn last_edit(&self, estate: &str, commit: &Commit) -> Result<Commit, RunStateError> {
        if commit.pull_request.is_some() {
            return Ok(commit.clone());
        }
        Ok(self.document(&key_of(estate, commit)?).await?.unwrap_or_else(|| commit.clone()))
    }
}
