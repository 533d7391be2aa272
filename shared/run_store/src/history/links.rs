//! The symbolic links of each fetched commit, through which the paths of its plans are followed.

use crate::document::{Document, IfDamaged};
use crate::keys;
use crate::states::{RunStateError, RunStates};
use records::{Key, StoreError};
use run_model::ids::derived_id;
use run_model::source::Commit;
use run_model::used_paths::Links;

impl Document for Links {
    const IF_DAMAGED: IfDamaged = IfDamaged::Replace;
}

fn key(commit: &Commit) -> Result<Key, StoreError> {
    keys::links(derived_id(&[&commit.repository, &commit.sha]).as_str())
}

impl RunStates {
    pub async fn record_links(&self, commit: &Commit, links: &Links) -> Result<(), RunStateError> {
        if links.0.is_empty() {
            return Ok(());
        }
        // The runs of a pull request's commit may plan different merges, so their links add up.
        let add =
            |stored: &mut Option<Links>| stored.get_or_insert_default().0.extend(links.0.clone());
        self.change_document(&key(commit)?, add).await.map(drop)
    }

    pub async fn links(&self, commit: &Commit) -> Result<Links, RunStateError> {
        Ok(self.document(&key(commit)?).await?.unwrap_or_default())
    }
}
