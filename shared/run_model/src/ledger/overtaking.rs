//! Tracks which plans have seen every apply of their estate.
//!
//! A plan stays valid if another run changes only resources that it neither reads nor writes. Such
//! a plan is *overtaken*: its apply leaves the other run's changes in place, so the estate may then
//! match neither configuration. The engine refuses it beforehand if both plans name a commit. This
//! module covers the rest: uploads, destroys, plans without changes and those of earlier releases.

use super::Ledger;
use super::change::{Change, Impact};
use super::open_run::OpenRun;
use crate::run_facts::{RunFacts, Scope};
use engine_model::environment::identifiers::RunId;
use serde::{Deserialize, Serialize};

/// The most current plans that are listed. An older one counts as overtaken.
const MAX_PLANS: usize = 50;
/// The most overtaken runs that are listed. Each is needed only until its status is stored.
const MAX_OVERTAKEN_RUNS: usize = 5;

/// A plan that is not overtaken. It outlives its run, because another run can apply it.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(super) struct CurrentPlan {
    run: RunId,
    commit: Option<String>,
}

impl Ledger {
    /// Notes that a run's plan will see every apply that has ended so far.
    pub(super) fn begin_plan(&mut self, run: &RunFacts) {
        if let Some(open) = self.runs.iter_mut().find(|open| open.run == run.id) {
            open.overtaken_by = None;
        }
        if run.scope.is_full() && run.planned_by.is_none() && !self.has_current_plan(run) {
            self.current_plans
                .push(CurrentPlan { run: run.id.clone(), commit: run.commit.clone() });
            self.current_plans.drain(..self.current_plans.len().saturating_sub(MAX_PLANS));
        }
    }

    /// Drops a plan that no run can apply any more.
    pub(super) fn forget_plan(&mut self, run: &RunFacts) {
        self.current_plans.retain(|plan| plan.run != *run.planner());
    }

    pub(super) fn has_current_plan(&self, run: &RunFacts) -> bool {
        self.current_plans.iter().any(|plan| plan.run == *run.planner())
    }

    /// Whether a run that has just ended falls short of its commit, because its plan was overtaken.
    pub fn was_overtaken(&self, run: &RunId) -> bool {
        self.overtaken.contains(run)
    }

    pub(super) fn record_overtaken(&mut self, run: &RunId) {
        self.overtaken.push(run.clone());
        self.overtaken.drain(..self.overtaken.len().saturating_sub(MAX_OVERTAKEN_RUNS));
    }

    /// Records that a run may have changed the estate.
    pub(super) fn overtake_plans(&mut self, by: &OpenRun) {
        // Such a run would not change the applied commit if it came after a plan's apply either.
        if by.scope == Scope::Partial {
            return;
        }
        let mut plans = std::mem::take(&mut self.current_plans);
        plans.retain(|plan| self.applies_same(by, plan.commit.as_deref()));
        self.current_plans = plans;
        let mut runs = std::mem::take(&mut self.runs);
        for other in runs.iter_mut().filter(|open| open.scope.is_full()) {
            let is_rollback = other.rollback.is_some() && self.is_behind(other.reach);
            if is_rollback && !self.applies_same(by, other.commit.as_deref()) {
                other.overtaken_by = Some(by.run.clone());
                other.supersede_if_overtaken();
            }
        }
        self.runs = runs;
    }

    /// Whether a run applies this commit, or one that differs from it only by unrelated pushes.
    fn applies_same(&self, run: &OpenRun, commit: Option<&str>) -> bool {
        if !run.scope.is_full() {
            return false;
        }
        let Some((own_commit, other)) = run.commit.as_deref().zip(commit) else { return false };
        if own_commit == other {
            return true;
        }
        let Some(reach) = self.reach_of_commit(other) else { return false };
        let is_same = |change: &Change| {
            // An earlier release may have listed a commit without examining it.
            (change.impact == Impact::Unaffected
                && change.push.is_some()
                && change.converted.is_none())
                || (run.reach.contains(change) && reach.contains(change))
                || !(run.reach.touches(change) || reach.touches(change))
        };
        // A rollback, an old commit or a part of a merge may differ in ways that are not listed.
        run.was_at_head && run.rollback.is_none() && self.changes.iter().all(is_same)
    }
}
