//! Summaries of runs, so that a page about all estates does not have to read their runs.
//!
//! Each estate has one summary record, which follows its run states. Readers keep copies of all summaries in one cache record, and
//! check the copies against one listing. Everything here is derived from run states, is rebuilt if it is missing, and is for display
//! only: no permission or approval may depend on it.

mod budget;
mod estate_records;
mod findings;
pub mod overview;
mod recovery;
mod run_index;
pub mod stored;

pub use budget::ReadBudget;

use engine_model::environment::identifiers::RunId;
use run_model::author::Author;
use run_model::codes::UNTOUCHED;
use run_model::counts::{ChangeCounts, PlanCounts, RecordChanges};
use run_model::kind::RunKind;
use run_model::options::RunOptions;
use run_model::reference::Mode;
use run_model::run::{AnyRequest, Run, StoredRun};
use run_model::source::Commit;
use run_model::status::Status;
use run_model::sweep;
use run_model::title::Title;
use run_model::trigger::DriftTrigger;
use serde::{Deserialize, Serialize};
use std::cmp::Reverse;
use std::collections::BTreeSet;
use views::drift_report::{DriftLook, DriftOutcome};

/// The most drift checks in a summary.
const CHECKS: usize = 14;
/// The code of a check that found no drift, but may have read only the instances with findings.
const RESOLVED: &str = "resolved";
/// The most unfinished runs in a summary.
const UNFINISHED: usize = 20;
/// The most commit authors that are kept for a run.
const AUTHORS: usize = 10;
/// A run times out after a day of waiting. One that still seems to wait after this many seconds has lost its execution.
const LONGEST_WAIT: i64 = 25 * 60 * 60;

/// The option that distinguishes a run from an ordinary plan.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Operation {
    Destroy,
    Refresh,
    Adopt,
    Dismiss,
    Replace,
    Target,
}

impl Operation {
    fn of(options: &RunOptions) -> Option<Operation> {
        let candidates = [
            (options.destroy, Operation::Destroy),
            (options.refresh_only, Operation::Refresh),
            (options.adopt.is_some(), Operation::Adopt),
            (options.dismiss.is_some(), Operation::Dismiss),
            (!options.replace.is_empty(), Operation::Replace),
            (!options.targets.is_empty(), Operation::Target),
        ];
        candidates.into_iter().find_map(|(is_set, operation)| is_set.then_some(operation))
    }
}

/// The fields of a run's state that lists show.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RunSummary {
    pub run: RunId,
    pub mode: Mode,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub operation: Option<Operation>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub trigger: Option<DriftTrigger>,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_rollback: bool,
    pub status: Status,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub waits_for_upstream: bool,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub code: Option<String>,
    pub requested: i64,
    updated: i64,
    pub author: Author,
    /// The logins of the users who pushed or wrote the change.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub logins: BTreeSet<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub commit: Option<Commit>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub title: Option<Title>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    changes: Option<ChangeCounts>,
    #[serde(default, skip_serializing_if = "RecordChanges::is_empty")]
    record_changes: RecordChanges,
    /// Whether the run was cancelled or superseded, even if it has not ended yet.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    stopped: bool,
}

impl RunSummary {
    pub fn of(state: &Run<impl AnyRequest>) -> RunSummary {
        let request = state.unverified_request();
        let (changes, record_changes) = PlanCounts::split(state.progress.changes);
        RunSummary {
            run: state.id.clone(),
            mode: request.mode,
            operation: Operation::of(&state.shown_options()),
            trigger: request.trigger,
            is_rollback: request.rollback.is_some(),
            status: state.status(),
            waits_for_upstream: state.progress.waiting_for.is_some() && !state.status().is_final(),
            code: state.progress.code.clone(),
            requested: request.requested,
            updated: state.progress.updated,
            author: request.author.clone(),
            logins: request.logins().take(AUTHORS).map(str::to_owned).collect(),
            commit: request.commit.clone(),
            title: request.title.clone(),
            changes,
            record_changes,
            stopped: state.is_stopped(),
        }
    }

    pub fn counts(&self) -> Option<PlanCounts> {
        PlanCounts::join(self.changes, self.record_changes)
    }

    pub fn set_counts(&mut self, counts: PlanCounts) {
        (self.changes, self.record_changes) = PlanCounts::split(Some(counts));
    }

    /// Whether the run ended because its commit does not affect the estate.
    pub fn is_untouched(&self) -> bool {
        self.code.as_deref() == Some(UNTOUCHED)
    }

    /// Whether the run can be approved at the time `now`.
    pub fn is_waiting(&self, now: i64) -> bool {
        self.status == Status::WaitingForApproval
            && !self.stopped
            && now.saturating_sub(self.updated) < LONGEST_WAIT
    }

    /// The sort key that selects an estate's last run: the greatest wins. A pull request's run never hides a run of the
    /// branch, which may have failed.
    fn recency(&self) -> (bool, i64, i64, &RunId) {
        let of_pull_request = self.mode == Mode::Plan && matches!(self.author, Author::Login(_));
        (!of_pull_request, self.requested, self.updated, &self.run)
    }
}

/// The data about an estate's runs that the dashboard and the drift report need.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct EstateSummary {
    /// The last run that has ended, other than a drift check.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    finished: Option<RunSummary>,
    /// Runs that have not ended, other than drift checks. Waiting runs come first, then the newest.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub unfinished: Vec<RunSummary>,
    /// Drift checks that have ended, newest first. Their links are not filled in, and their object count is 1 if they
    /// found drift.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub checks: Vec<DriftLook>,
}

impl EstateSummary {
    /// The last run, other than a drift check.
    pub fn last_run(&self) -> Option<&RunSummary> {
        self.finished.iter().chain(&self.unfinished).max_by_key(|run| run.recency())
    }

    /// Adds a run or updates it. Adding the same state again changes nothing.
    fn add(&mut self, state: &StoredRun) {
        match state.unverified_request().mode {
            Mode::Drift if state.status().is_final() => self.add_check(state),
            Mode::Drift => {}
            _ => self.add_run(RunSummary::of(state)),
        }
    }

    fn add_check(&mut self, state: &StoredRun) {
        let mut check = sweep::look(state, Vec::new(), None).0;
        if matches!(state.unverified_request().kind(), RunKind::EventCheck | RunKind::RepairCheck) {
            // A targeted check says nothing about the whole estate, unless it has resolved the last findings of the
            // previous check.
            let had_drifted = |last: &DriftLook| last.outcome == DriftOutcome::Drifted;
            if check.outcome != DriftOutcome::Clean || !self.checks.first().is_some_and(had_drifted)
            {
                return;
            }
            check.code = Some(RESOLVED.to_owned());
        }
        if self.checks.iter().all(|known| known.run != check.run) {
            // Of two checks in one second, the one that ended later comes first.
            self.checks.insert(0, check);
            self.checks.sort_by_key(|check| Reverse(check.at));
            self.checks.truncate(CHECKS);
        }
    }

    fn add_run(&mut self, run: RunSummary) {
        // A slow writer may bring an older state than the summary has.
        let has_ended = self.finished.as_ref().is_some_and(|known| known.run == run.run);
        let is_newer = |known: &RunSummary| known.run == run.run && known.updated > run.updated;
        if !run.status.is_final() && (has_ended || self.unfinished.iter().any(is_newer)) {
            return;
        }
        self.remove(&run.run);
        if !run.status.is_final() {
            self.unfinished.push(run);
            self.unfinished.sort_by_key(|run| {
                (run.status != Status::WaitingForApproval, Reverse(run.requested), run.run.clone())
            });
            self.unfinished.truncate(UNFINISHED);
        } else if !run.is_untouched()
            && self.finished.as_ref().is_none_or(|known| known.recency() <= run.recency())
        {
            self.finished = Some(run);
        }
    }

    /// Forgets an unfinished run.
    fn remove(&mut self, run: &RunId) {
        self.unfinished.retain(|known| known.run != *run);
    }
}
