//! Derives the ledger's records from the runs of releases that had none. No other decision searches old runs.

use super::ending;
use crate::states::{RunStateError, RunStates};
use futures::future::try_join_all;
use run_model::codes::UNTOUCHED;
use run_model::kind::RunKind;
use run_model::ledger::{Event, Ledger};
use run_model::origin::Origin;
use run_model::reference::EstateReference;
use run_model::run::StoredRun;
use run_model::source::Commit;
use run_model::status::Status;

/// The most runs of an estate that are read. If none of them has applied a commit, the applied commit is unknown.
const SEARCHED: usize = 300;

impl RunStates {
    /// Builds an estate's ledger by replaying its runs since its last applied push. This starts no run.
    pub(super) async fn ledger_from_runs(
        &self,
        estate: &EstateReference,
        branch: Option<&str>,
    ) -> Result<Ledger, RunStateError> {
        // Skip runs that are not fetched yet: `fetch` adds them to the ledger.
        let counts = |run: &StoredRun| {
            let request = run.unverified_request();
            let branches = request.source.branch().zip(branch);
            request.kind().applies()
                && run.status() != Status::Requested
                && run.progress.code.as_deref() != Some(UNTOUCHED)
                && branches.is_none_or(|(its, own)| its == own)
                && (request.commit.is_some() || request.source.branch().is_none())
        };
        let is_last = |run: &StoredRun| {
            let has_settled = matches!(run.status(), Status::Applied | Status::NothingToDo);
            counts(run) && has_settled && run.unverified_request().kind() == RunKind::Push
        };
        let runs = self.newest_runs_until(estate, SEARCHED, is_last).await?;
        let runs = runs.into_iter().rev().filter(counts).map(|run| self.verify(run));
        let mut ledger = Ledger::default();
        for run in try_join_all(runs.collect::<Vec<_>>()).await? {
            ledger.handle(&Event::Entered(&run.facts()));
            if run.status().is_final() {
                let ending = ending::of(&run, run.status(), None, run.progress.updated);
                ledger.handle(&Event::Ended { run: &run.facts(), ending });
            }
        }
        Ok(ledger)
    }

    /// The commit at which an estate was last planned for a pull request.
    pub async fn pull_request_from_runs(
        &self,
        estate: &EstateReference,
        repository: &str,
        number: u64,
    ) -> Result<Option<Commit>, RunStateError> {
        let commit_of = |request: &Origin| {
            let commit = request.commit.as_ref().filter(|_| request.kind() == RunKind::Preview)?;
            (commit.repository == repository && commit.pull_request == Some(number))
                .then(|| commit.clone())
        };
        let is_last = |state: &StoredRun| commit_of(state.unverified_request()).is_some();
        match self.newest_runs_until(estate, SEARCHED / 3, is_last).await?.pop() {
            // Verify the state against the run's `Origin`: functions that run providers can forge a state, but cannot write an
            // `Origin`.
            Some(last) => Ok(commit_of(&self.verify(last).await?.request)),
            None => Ok(None),
        }
    }
}
