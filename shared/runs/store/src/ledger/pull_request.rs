//! The last commit that a webhook has named for each pull request. Pull requests from forks have no record.

use crate::document::Document;
use crate::keys;
use crate::states::{RunStateError, RunStates};
use records::{Key, StoreError};
use run_model::ids::derived_id;
use run_model::source::Commit;

impl Document for Commit {}

fn key_of(repository: &str, number: u64) -> Result<Key, StoreError> {
    keys::pull_request(derived_id(&[repository, &number.to_string()]).as_str())
}

impl RunStates {
    /// Records a commit, if it belongs to a pull request.
    pub async fn record_pull_request(&self, commit: &Commit) -> Result<(), RunStateError> {
        let Some(number) = commit.pull_request else { return Ok(()) };
        let record = |known: &mut Option<Commit>| *known = Some(commit.clone());
        self.change_document(&key_of(&commit.repository, number)?, record).await.map(drop)
    }

    pub async fn pull_request(
        &self,
        repository: &str,
        number: u64,
    ) -> Result<Option<Commit>, RunStateError> {
        self.document(&key_of(repository, number)?).await
    }
}
