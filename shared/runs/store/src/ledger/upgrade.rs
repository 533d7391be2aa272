//! Derives the ledger's records from the runs of releases that had none. No other decision searches old runs.

use super::ending;
use crate::states::{RunStateError, RunStates};
use futures::future::try_join_all;
use run_model::codes::UNTOUCHED;
use run_model::kind::RunKind;
use run_model::ledger::{Change, ChangeSource, Ledger};
use run_model::origin::Origin;
use run_model::reference::EstateReference;
use run_model::run::{Run, StoredRun};
use run_model::source::{Commit, RunSource};
use run_model::status::Status;

/// The most runs of an estate that are read. If none of them has applied a commit, the applied commit is unknown.
const SEARCHED: usize = 300;

impl RunStates {
    /// Builds the ledger of a run's estate by replaying the estate's runs since its last applied push. This starts no run.
    pub(super) async fn ledger_from_runs(&self, own: &Run) -> Result<Ledger, RunStateError> {
        // Skip runs that are not fetched yet: `fetch` adds them to the ledger.
        let counts = |run: &StoredRun| {
            let request = run.unverified_request();
            let branches = request.source.branch().zip(own.request.source.branch());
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
        let runs = self.newest_runs_until(&own.estate, SEARCHED, is_last).await?;
        let runs = runs.into_iter().rev().filter(counts).map(|run| self.verify(run));
        let (mut ledger, mut pushed) = (Ledger::default(), None);
        for run in try_join_all(runs.collect::<Vec<_>>()).await? {
            enter(&mut ledger, &run);
            if run.kind() == RunKind::Push && run.status() != Status::Superseded {
                pushed.clone_from(&ledger.planned);
            }
            if run.status().is_final() {
                ending::record(&mut ledger, &run, (run.status(), None), run.progress.updated);
            }
        }
        // Use the last pushed commit, even if a person submitted a later run. That run may have been a rollback, and an unrelated push
        // must not undo it.
        if pushed.is_some() {
            (ledger.head, ledger.planned) = (pushed.clone(), pushed);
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

/// Adds a run to the ledger without asking the host. If the run plans, its commit is assumed to be the newest.
pub(super) fn enter(ledger: &mut Ledger, run: &Run) {
    let mut entry = run.ledger_entry();
    if run.kind().plans_and_applies() {
        let change = match &run.request.source {
            RunSource::Commit(commit) if run.request.cause.is_none() => {
                let source = ChangeSource::Commit(commit.sha.clone());
                Some(Change::new(&run.id, source, run.named_authors()))
            }
            _ => run.input_change(),
        };
        change.into_iter().for_each(|change| ledger.add(change));
        let plans_all = entry.scope.is_full() && run.status() != Status::Superseded;
        if let Some(commit) = entry.commit.as_ref().filter(|_| plans_all) {
            ledger.put_last(&run.id, commit);
            (ledger.head, ledger.planned) = (entry.commit.clone(), entry.commit.clone());
        }
    }
    let is_behind = entry.commit.is_none()
        || entry.rollback.is_some()
        || ledger.later_commits(&entry).next().is_some();
    entry.behind = ledger.head.clone().filter(|_| is_behind && ledger.head != entry.commit);
    ledger.open(entry);
}
