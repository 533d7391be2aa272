//! The commits that webhooks have named for each pull request. Pull requests from forks have no
//! record.

use crate::document::Document;
use crate::keys;
use crate::states::{RunStateError, RunStates};
use engine_model::environment::identifiers::RunId;
use run_model::ids::derived_id;
use run_model::pushes::Pushes;
use run_model::source::Commit;

impl Document for Commit {}

impl Document for Pushes {}

fn id_of(repository: &str, number: u64) -> RunId {
    derived_id(&[repository, &number.to_string()])
}

impl RunStates {
    /// Records a commit and the one that it has replaced, if they belong to a pull request. Returns
    /// how often the same push has happened before.
    pub async fn record_pull_request(
        &self,
        commit: &Commit,
        before: Option<&str>,
    ) -> Result<usize, RunStateError> {
        let Some(number) = commit.pull_request else { return Ok(0) };
        let id = id_of(&commit.repository, number);
        let add =
            |pushes: &mut Option<Pushes>| pushes.get_or_insert_default().add(before, &commit.sha);
        let pushes = self.change_document(&keys::pushes(id.as_str())?, add).await?;
        let record = |stored: &mut Option<Commit>| *stored = Some(commit.clone());
        self.change_document(&keys::pull_request(id.as_str())?, record).await?;
        Ok(pushes.unwrap_or_default().repetition())
    }

    /// The commit of a pull request's last delivery.
    pub async fn pull_request(
        &self,
        repository: &str,
        number: u64,
    ) -> Result<Option<Commit>, RunStateError> {
        self.document(&keys::pull_request(id_of(repository, number).as_str())?).await
    }

    pub async fn pushes(&self, repository: &str, number: u64) -> Result<Pushes, RunStateError> {
        let key = keys::pushes(id_of(repository, number).as_str())?;
        Ok(self.document(&key).await?.unwrap_or_default())
    }
}
