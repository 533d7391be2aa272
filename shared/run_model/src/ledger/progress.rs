//! How far an estate has come with the pushes that concern it, as later estates see that.

use super::Ledger;
use super::change::{Change, Reach, State};
use super::open_run::OpenRun;
use crate::hold::{HoldReason, Push};
use crate::run_facts::RunFacts;
use engine_model::environment::identifiers::RunId;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

/// A run of the whole estate that has not succeeded.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Failure {
    pub run: RunId,
    pub(super) commit: Option<String>,
    /// When it ended.
    pub at: i64,
}

impl Ledger {
    /// The pushes in a run's commit that concern the estate and are not applied, and those whose
    /// changed outputs it has not applied.
    pub fn pushes_of(&self, run: &RunFacts) -> BTreeSet<Push> {
        let changes = self.brought(self.reach_of(run)).flat_map(Change::names);
        changes.chain(self.output_pushes().cloned()).collect()
    }

    /// The pushes that a run waits for. A submitted rollback does not wait for the outputs of the
    /// pushes that it undoes.
    pub fn awaited_pushes(&self, run: &RunFacts) -> BTreeSet<Push> {
        if run.trigger.is_submitted() && run.rollback.is_some() {
            self.brought(self.reach_of(run)).flat_map(Change::names).collect()
        } else {
            self.pushes_of(run)
        }
    }

    /// Like [`Self::pushes_of`], for a run of the head.
    pub fn unapplied_pushes(&self) -> BTreeSet<Push> {
        let changes = self.brought(Reach::until(self.last)).flat_map(Change::names);
        changes.chain(self.output_pushes().cloned()).collect()
    }

    /// The unapplied changes up to a commit. Those that a force push has removed count too, because
    /// an amended commit may keep any part of them.
    pub(super) fn brought(&self, reach: Reach) -> impl Iterator<Item = &Change> {
        self.changes_if_enabled().filter(move |change| {
            change.is_pending() && (change.number <= reach.last || reach.touches(change))
        })
    }

    /// Whether one of these pushes concerns the estate, and no run of it has ever succeeded.
    pub fn lacks(&self, pushes: &BTreeSet<Push>) -> bool {
        !self.lacked(pushes).is_empty()
    }

    /// The pushes that it [lacks](Self::lacks), oldest first.
    pub fn lacked(&self, pushes: &BTreeSet<Push>) -> Vec<Push> {
        let mut lacked: Vec<Push> = self.lacked_changes(pushes).map(Change::push).collect();
        lacked.dedup();
        for push in self.output_pushes().filter(|push| pushes.contains(push)) {
            if !lacked.contains(push) {
                lacked.push(push.clone());
            }
        }
        lacked
    }

    fn lacked_changes(&self, pushes: &BTreeSet<Push>) -> impl Iterator<Item = &Change> {
        self.changes_if_enabled()
            .filter(|change| change.is_pending() && !change.was_applied && change.is_of(pushes))
    }

    fn lacks_outputs(&self, pushes: &BTreeSet<Push>) -> bool {
        self.output_pushes().any(|push| pushes.contains(push))
    }

    /// The newest unfinished run of one of these pushes, or of `commit`. A run is unfinished
    /// until those that follow from it are recorded.
    pub fn unfinished_run(&self, pushes: &BTreeSet<Push>, commit: Option<&str>) -> Option<&RunId> {
        let is_of_pushes = |open: &OpenRun| {
            // The plan of an older commit will show whether a later push concerns the estate.
            let includes = |change| open.applies_branch() || open.reach.touches(change);
            self.lacks_outputs(pushes) || self.lacked_changes(pushes).any(includes)
        };
        let is_of_commit = |open: &OpenRun| commit.is_some() && open.commit.as_deref() == commit;
        let mut full =
            self.runs.iter().filter(|open| open.scope.is_full() && open.commit.is_some());
        if let Some(open) = full.rfind(|open| is_of_pushes(open) || is_of_commit(open)) {
            return Some(&open.run);
        }
        let ended = self.pending_follow_ups.iter().find(|ended| {
            ended.pushes.iter().any(|push| pushes.contains(push))
                || (commit.is_some() && ended.commit.as_deref() == commit)
        });
        ended.map(|ended| &ended.run)
    }

    /// Whether a rollback waits for those downstream. They then do not wait for this estate.
    pub fn gives_way(&self) -> bool {
        self.runs.iter().any(OpenRun::gives_way)
    }

    /// The newest rollback to `commit` that does not wait for those downstream.
    pub fn leading_rollback(&self, commit: &str) -> Option<&RunId> {
        let leads = |open: &&OpenRun| {
            open.is_live_rollback()
                && open.trigger.is_submitted()
                && open.commit.as_deref() == Some(commit)
                && !open.gives_way()
        };
        self.runs.iter().rfind(leads).map(|open| &open.run)
    }

    /// The newest run of a push that includes one of these pushes.
    pub fn unfinished_push(&self, pushes: &BTreeSet<Push>) -> Option<&RunId> {
        let includes = |open: &&OpenRun| {
            open.trigger.follows_branch()
                && !open.trigger.is_submitted()
                && open.is_live()
                && self.lacked_changes(pushes).any(|change| open.reach.touches(change))
        };
        self.runs.iter().rfind(includes).map(|open| &open.run)
    }

    /// Whether the estate has applied this commit, and no failed or targeted apply has left a part
    /// of another.
    pub fn has_only(&self, commit: &str) -> bool {
        self.applied_commit() == Some(commit)
            && !self.has_part_of_other
            && self.changes.iter().all(|change| change.state != State::PartlyApplied)
    }

    /// Whether the estate has only this commit, and is not getting another. After a failed run it
    /// may: a person can apply a part with `-target`, or merge a fix. A later rollback rules that
    /// out.
    pub fn is_at(&self, commit: &str) -> bool {
        let is_of_other = |open: &OpenRun| open.is_live() && open.commit.as_deref() != Some(commit);
        let rolled_back = HoldReason::RolledBack { to: commit.into() };
        // A later cause of the hold has moved its `last`.
        let rollback =
            self.hold.as_ref().filter(|hold| hold.reasons.iter().last() == Some(&rolled_back));
        let has_failed = self.changes.iter().any(|change| {
            change.is_pending()
                && matches!(change.state, State::Tried | State::Failed | State::Declined)
                && rollback.is_none_or(|hold| change.number > hold.last)
        });
        self.has_only(commit) && !self.runs.iter().any(is_of_other) && !has_failed
    }

    /// The last failed run, if the ledger has not reached its commit, and so cannot tell whether
    /// the estate lacks that.
    pub fn unexamined_failure(&self) -> Option<&RunId> {
        let failure = self.failure.as_ref()?;
        self.reach_of_commit(failure.commit.as_deref()?).is_none().then_some(&failure.run)
    }

    /// The last failure, if it was a run of `commit` that the estate has not made up for.
    pub fn failed_rollback(&self, commit: &str) -> Option<&Failure> {
        let failure = self.failure.as_ref()?;
        (failure.commit.as_deref() == Some(commit) && !self.has_only(commit)).then_some(failure)
    }

    /// The newest rollback to `commit` that has not ended.
    pub fn unfinished_rollback(&self, commit: &str) -> Option<&RunId> {
        let is_of_commit = |open: &&OpenRun| {
            open.scope.is_full()
                && open.rollback.is_some()
                && open.commit.as_deref() == Some(commit)
        };
        self.runs.iter().rfind(is_of_commit).map(|open| &open.run)
    }

    /// The last failure, if a run of one of these pushes or of `commit` has failed, and the estate
    /// has not made up for that.
    pub fn failure_of(&self, pushes: &BTreeSet<Push>, commit: Option<&str>) -> Option<&Failure> {
        let failure = self.failure.as_ref()?;
        let has_tried = self.lacks_outputs(pushes)
            || self.lacked_changes(pushes).any(|change| {
                change.state != State::New || failure.commit.as_ref() == change.push.as_ref()
            });
        let is_of_commit = commit.is_some()
            && failure.commit.as_deref() == commit
            && self.applied_commit() != commit;
        (has_tried || is_of_commit).then_some(failure)
    }
}
