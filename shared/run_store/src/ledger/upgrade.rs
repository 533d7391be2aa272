//! Derives from old runs what earlier releases did not store in a ledger. No other decision
//! searches old runs.

use super::ending;
use crate::states::{RunStateError, RunStates};
use futures::future::try_join_all;
use run_model::codes::UNTOUCHED;
use run_model::kind::RunKind;
use run_model::ledger::released::ReleasedLedger;
use run_model::ledger::{Event, Ledger};
use run_model::origin::Origin;
use run_model::reference::EstateReference;
use run_model::run::StoredRun;
use run_model::run_facts::{RunFacts, Scope};
use run_model::source::Commit;
use run_model::status::Status;

/// The most runs of an estate that are read. If none of them has applied a commit, the applied
/// commit is unknown.
const SEARCHED: usize = 300;

/// Whether a run of the whole estate has applied its plan, or failed with one.
fn may_have_changed_estate(run: &StoredRun) -> bool {
    let request = run.unverified_request();
    request.kind().applies()
        && request.facts().scope != Scope::Partial
        && matches!(run.status(), Status::Applied | Status::Failed)
        && run.progress.plan.is_some()
}

/// Earlier releases did not store this time. A run that waits was last updated when it had planned.
fn time_of_plan(run: &StoredRun) -> i64 {
    if run.status().is_final() { run.unverified_request().requested } else { run.progress.updated }
}

impl RunStates {
    /// Builds an estate's ledger by replaying its runs since its last applied push. This starts no
    /// run.
    pub(super) async fn ledger_from_runs(
        &self,
        estate: &EstateReference,
        branch: Option<&str>,
    ) -> Result<Ledger, RunStateError> {
        let is_last = |run: &StoredRun| {
            let has_settled = matches!(run.status(), Status::Applied | Status::NothingToDo);
            belongs_in_ledger(run, branch)
                && has_settled
                && run.unverified_request().kind() == RunKind::Push
        };
        let runs = self.newest_runs_until(estate, SEARCHED, is_last).await?;
        let runs = runs
            .into_iter()
            .rev()
            .filter(|run| belongs_in_ledger(run, branch))
            .map(|run| self.verify(run));
        let mut ledger = Ledger::default();
        for run in try_join_all(runs.collect::<Vec<_>>()).await? {
            ledger.handle(&Event::Entered(&run.facts()));
            if run.status().is_final() {
                let ending = ending::from_run(&run, run.status(), None, run.progress.updated);
                ledger.handle(&Event::Ended { run: &run.facts(), ending });
                ledger.handle(&Event::FollowedUp(&run.id));
            }
        }
        Ok(ledger)
    }

    /// The runs whose plans are not overtaken, oldest first. They were requested after the last run
    /// that changed the estate, and planned after it ended.
    pub(super) async fn current_plans_from_runs(
        &self,
        estate: &EstateReference,
        ledger: &ReleasedLedger,
    ) -> Result<Vec<RunFacts>, RunStateError> {
        if ledger.is_settled() {
            return Ok(Vec::new());
        }
        let overtakes = |run: &StoredRun| may_have_changed_estate(run) && !ledger.is_open(&run.id);
        let mut runs = match self.newest_runs_until(estate, SEARCHED, overtakes).await {
            // A damaged run must not make the ledger unreadable.
            Err(RunStateError::Unreadable { .. }) => Vec::new(),
            result => result?,
        };
        let changed = runs.pop_if(|run| overtakes(run)).map(|run| run.progress.updated);
        runs.retain(|run| changed <= Some(time_of_plan(run)));
        let planners =
            runs.iter().filter(|run| run.unverified_request().kind().plans_and_applies());
        let plans = Vec::from_iter(planners.filter_map(|run| run.progress.plan.as_ref()));
        let mut current = Vec::new();
        for run in runs.iter().rev() {
            let request = run.unverified_request();
            let is_usable = run.progress.plan.is_some() || ledger.is_open(&run.id);
            let is_current = match &request.plan {
                Some(saved) => plans.contains(&saved),
                None => request.kind().plans_and_applies(),
            };
            if is_usable && is_current {
                current.push(request.facts());
            }
        }
        Ok(current)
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
        match self.newest_runs_until(estate, SEARCHED / 3, is_last).await?.pop() {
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

/// Whether a run of an earlier release is replayed into the ledger of `branch`. One that is not
/// fetched yet is not, because `fetch` adds it.
fn belongs_in_ledger(run: &StoredRun, branch: Option<&str>) -> bool {
    let request = run.unverified_request();
    let branches = request.source.branch().zip(branch);
    request.kind().applies()
        && run.status() != Status::Requested
        && run.progress.code.as_deref() != Some(UNTOUCHED)
        && branches.is_none_or(|(requested, own_branch)| requested == own_branch)
        && (request.commit.is_some() || request.source.branch().is_none())
}

/// The commit of a request, if it is for a preview of this pull request.
fn previewed_commit<'r>(request: &'r Origin, repository: &str, number: u64) -> Option<&'r Commit> {
    let commit = request.commit.as_ref()?;
    let is_match = request.kind().is_preview()
        && commit.repository == repository
        && commit.pull_request == Some(number);
    is_match.then_some(commit)
}
