//! Reads what releases without records of branches and pull requests have stored in their place.

use super::branch::Branch;
use crate::keys;
use crate::states::{RunStateError, RunStates};
use run_model::branch_log::{BranchLog, Delivery};
use run_model::origin::Origin;
use run_model::reference::EstateReference;
use run_model::run::StoredRun;
use run_model::source::Commit;
use serde::Deserialize;

/// How many of an estate's newest runs are searched for a preview.
const SEARCHED: usize = 100;

#[derive(Deserialize)]
struct Progress {
    seen: String,
    #[serde(default)]
    pushes: Vec<Delivery>,
}

impl RunStates {
    /// A log that begins where an earlier release has left the branch.
    pub(super) async fn log_from_progress(
        &self,
        branch: &Branch,
    ) -> Result<Option<BranchLog>, RunStateError> {
        let record = self.store().get(&keys::branch_progress(branch.id().as_str())?).await?;
        let progress = record.and_then(|record| serde_json::from_slice(&record.body).ok());
        Ok(progress.map(|Progress { seen, pushes }| {
            let mut log = BranchLog::starting_at(&seen);
            for push in &pushes {
                log.deliver(push);
            }
            log
        }))
    }

    /// The commit at which an estate was last planned for a pull request.
    pub async fn pull_request_from_runs(
        &self,
        estate: &EstateReference,
        repository: &str,
        number: u64,
    ) -> Result<Option<Commit>, RunStateError> {
        let is_last = |state: &StoredRun| {
            previewed_commit(state.unverified_request(), repository, number).is_some()
        };
        match self.newest_runs_until(estate, SEARCHED, is_last).await?.pop() {
            // Verify the state against the run's `Origin`: functions that run providers can forge a
            // state, but cannot write an `Origin`.
            Some(last) => {
                let run = self.verify(last).await?;
                Ok(previewed_commit(&run.request, repository, number).cloned())
            }
            None => Ok(None),
        }
    }
}

/// The commit of a request, if it is for a preview of this pull request.
fn previewed_commit<'r>(request: &'r Origin, repository: &str, number: u64) -> Option<&'r Commit> {
    let commit = request.commit.as_ref()?;
    let is_match = request.kind().is_preview()
        && commit.repository == repository
        && commit.pull_request == Some(number);
    is_match.then_some(commit)
}
