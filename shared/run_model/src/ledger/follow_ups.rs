//! The runs that an estate is owed because of other estates: after their outputs have changed, and
//! when they no longer block it.

use super::change::{Notice, Number};
use super::open_run::{OpenRun, Phase};
use super::{Ledger, MAX_LIST_LENGTH};
use crate::hold::{HoldReason, Push};
use crate::order::Cause;
use crate::reference::EstateReference;
use crate::run_facts::{RunFacts, Trigger};
use engine_model::environment::identifiers::RunId;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

/// The most runs of other estates that are remembered, so that a repeated follow-up does nothing.
const MAX_ANNOUNCED_RUNS: usize = 10;

/// Outputs that the estate reads, and that one upstream run has changed.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(super) struct ChangedOutputs {
    pub(super) notice: Notice,
    /// The estate's last own change at that time.
    pub(super) after: Number,
    pub(super) pushes: Vec<Push>,
}

/// A run of this estate that has ended, while the runs that follow from it are not recorded yet.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(super) struct PendingFollowUp {
    pub(super) run: RunId,
    pub(super) commit: Option<String>,
    pub(super) pushes: Vec<Push>,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct OwedRun {
    pub cause: Cause,
    /// Whether it plans the head of the branch. Otherwise it plans the applied commit.
    pub is_at_head: bool,
    notice: Notice,
}

impl Ledger {
    /// The run to start now. A person's run is never replaced, so that has to end first.
    pub fn owed_run(&self) -> Option<&OwedRun> {
        let owed = self.owed.as_ref()?;
        let is_in_the_way = |open: &OpenRun| {
            open.is_live() && (open.trigger.is_submitted() || open.seen >= owed.notice)
        };
        (!self.runs.iter().any(is_in_the_way)).then_some(owed)
    }

    /// The commit that the estate is rolled back to, if it lacks changed outputs and no run will
    /// bring them.
    pub fn commit_lacking_outputs(&self) -> Option<&str> {
        let is_left = !self.outputs.is_empty()
            && self.owed.is_none()
            && self.blocked_by.is_none()
            && !self.runs.iter().any(OpenRun::is_live);
        if is_left && self.is_rolled_back_now() { self.intended_commit() } else { None }
    }

    /// It grows whenever an upstream estate hands work to this one.
    pub fn last_notice(&self) -> Notice {
        self.last_notice
    }

    /// The runs that have ended, while those that follow from them are not recorded yet.
    pub fn runs_to_follow_up(&self) -> impl Iterator<Item = &RunId> {
        self.pending_follow_ups.iter().map(|ended| &ended.run)
    }

    /// The pushes for which a run has changed outputs.
    pub fn pushes_behind_outputs(&self, run: &RunId) -> Vec<Push> {
        let ended = self.pending_follow_ups.iter().find(|ended| ended.run == *run);
        ended.map_or_else(|| vec![Push::Outputs(run.clone())], |ended| ended.pushes.clone())
    }

    /// The submitted rollback whose plan may lack changed outputs.
    pub fn outdated_rollback(&self) -> Option<&RunId> {
        let last = self.outputs.last()?.notice;
        let is_outdated = |open: &&OpenRun| {
            open.is_live()
                && open.trigger.is_submitted()
                && open.rollback.is_some()
                && open.seen < last
        };
        self.runs.iter().rfind(is_outdated).map(|open| &open.run)
    }

    /// Whether `blocker` has blocked this estate, and no longer would.
    pub fn is_released_by(&self, blocker: &EstateReference, ledger: &Ledger) -> bool {
        let pushes = if self.is_blocked_behind {
            self.output_pushes().cloned().collect()
        } else {
            self.unapplied_pushes()
        };
        let has_settled =
            ledger.has_ever_applied() || ledger.is_not_enabled() || ledger.is_destroyed();
        self.blocked_by.as_ref() == Some(blocker) && has_settled && !ledger.lacks(&pushes)
    }

    pub(super) fn output_pushes(&self) -> impl Iterator<Item = &Push> {
        self.outputs.iter().flat_map(|outputs| &outputs.pushes)
    }

    pub(super) fn add_outputs(&mut self, cause: &Cause, pushes: &[Push]) {
        if self.announced.contains(&cause.after.run) || self.is_destroyed() {
            return;
        }
        self.announced.push(cause.after.run.clone());
        self.announced.drain(..self.announced.len().saturating_sub(MAX_ANNOUNCED_RUNS));
        let is_at_head = !self.is_rolled_back_now();
        let notice = self.owe(cause, is_at_head, pushes);
        self.outputs.push(ChangedOutputs { notice, after: self.last, pushes: pushes.to_vec() });
        if self.outputs.len() > MAX_LIST_LENGTH {
            let oldest = self.outputs.remove(0);
            self.outputs[0].pushes.splice(0..0, oldest.pushes);
        }
    }

    pub(super) fn unblock(&mut self, cause: &Cause) {
        if self.blocked_by.take_if(|by| *by == cause.after.estate).is_none() || self.is_destroyed()
        {
            return;
        }
        let is_at_head = !self.is_blocked_behind;
        // The same run may have changed outputs, which is the better explanation.
        if let Some(owed) = self.owed.as_mut().filter(|owed| owed.cause.after == cause.after) {
            owed.is_at_head |= is_at_head;
        } else {
            self.owe(cause, is_at_head, &[]);
        }
    }

    /// A run that has yet to plan takes the place of the owed one, if it is for the same pushes.
    /// While the estate is rolled back, the head's run needs only one of them: the owed run would
    /// plan an older commit beside it, which may no longer fit the outputs.
    fn owe(&mut self, cause: &Cause, is_at_head: bool, pushes: &[Push]) -> Notice {
        let notice = Notice(self.last_notice.0 + 1);
        let mut runs = std::mem::take(&mut self.runs);
        for open in runs.iter_mut().filter(|open| open.phase == Phase::Waiting) {
            let own: BTreeSet<Push> = self.pushes_in(open).into_iter().flatten().collect();
            let is_own = |push| own.contains(push);
            let is_beside_older = !is_at_head && open.applies_branch() && pushes.iter().any(is_own);
            if open.trigger.is_submitted() || pushes.iter().all(is_own) || is_beside_older {
                open.seen = notice;
            }
        }
        self.runs = runs;
        self.last_notice = notice;
        self.owed = Some(OwedRun { cause: cause.clone(), is_at_head, notice });
        self.interrupted = None;
        notice
    }

    /// The pushes that a run applies, in the order in which they have reached the estate. Those
    /// that one upstream run has handed over form a group.
    pub(super) fn pushes_in(&self, open: &OpenRun) -> Vec<Vec<Push>> {
        let mut groups = Vec::new();
        for change in self.brought(open.reach) {
            groups.push((change.number, None, vec![change.push()]));
        }
        for outputs in self.outputs.iter().filter(|outputs| outputs.notice <= open.seen) {
            groups.push((outputs.after, Some(outputs.notice), outputs.pushes.clone()));
        }
        groups.sort();
        let mut groups: Vec<Vec<Push>> = groups.into_iter().map(|(.., pushes)| pushes).collect();
        groups.dedup();
        groups
    }

    /// Call it before the run's changes are marked as applied.
    pub(super) fn await_follow_up(&mut self, open: &OpenRun) {
        // A rollback does not hand on a push that it leaves out, even if it reads its outputs.
        let is_left_out = |push: &Push| {
            let mut changes = self.changes.iter().filter(|change| change.push() == *push);
            changes.any(|change| change.number > open.reach.last && !open.reach.touches(change))
        };
        let mut pushes = Vec::new();
        if open.scope.is_full() {
            for push in self.pushes_in(open).into_iter().flatten() {
                if !pushes.contains(&push) && !is_left_out(&push) {
                    pushes.push(push);
                }
            }
        }
        if pushes.is_empty() {
            pushes.push(Push::Outputs(open.run.clone()));
        }
        let run = open.run.clone();
        self.pending_follow_ups.push(PendingFollowUp { run, commit: open.commit.clone(), pushes });
        let surplus = self.pending_follow_ups.len().saturating_sub(MAX_LIST_LENGTH);
        self.pending_follow_ups.drain(..surplus);
    }

    /// The estate has applied the outputs that a run has seen.
    pub(super) fn settle_outputs(&mut self, open: &OpenRun, is_rollback: bool) {
        self.outputs.retain(|outputs| outputs.notice > open.seen);
        // A person who applies only the first of several blocked pushes leaves the rest waiting.
        if open.is_submitted_behind() && !is_rollback {
            return;
        }
        self.blocked_by = None;
        if self.outputs.is_empty() {
            self.owed = None;
        }
        if let Some(owed) = &mut self.owed {
            owed.is_at_head = !is_rollback && (owed.is_at_head || !open.is_behind);
        }
    }

    /// A run that has not succeeded is not repeated for the same reason.
    pub(super) fn drop_owed_run(&mut self, seen: Notice) {
        self.owed.take_if(|owed| owed.notice <= seen);
    }

    pub(super) fn block(&mut self, run: &RunFacts, by: &EstateReference) {
        let Some(open) = self.runs.iter_mut().find(|open| open.run == run.id) else { return };
        open.phase = Phase::Blocked;
        // A person who has chosen an older commit must submit it again.
        if !open.is_behind || open.trigger == Trigger::Upstream {
            let is_head_blocked = self.blocked_by.is_some() && !self.is_blocked_behind;
            self.is_blocked_behind = open.is_behind && !is_head_blocked;
            self.blocked_by = Some(by.clone());
        }
    }

    /// An automatic run of the head replaces the blocked one. A submitted run does so only if it
    /// succeeds.
    pub(super) fn lift_block(&mut self, run: &RunFacts) {
        if !run.trigger.is_submitted()
            && self.open_run(&run.id).is_some_and(OpenRun::applies_branch)
        {
            self.blocked_by = None;
        }
    }

    pub(super) fn remove_blocker(&mut self) {
        if let Some(estate) = self.blocked_by.take() {
            self.owes_run = true;
            self.place_hold(HoldReason::BlockerRemoved { estate }, None);
        }
    }
}
