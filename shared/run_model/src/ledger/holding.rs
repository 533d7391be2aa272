//! The hold that an estate's own history puts on it. While it stands, no run applies without a
//! person. Estates before it can hold it too: see [`crate::ordering`].
//!
//! Every hold has the same exit: a run of the whole estate at the branch's head that is empty, or
//! that a person has approved or requested since the hold was placed.

use super::change::{Impact, Number};
use super::event::{Ending, Outcome};
use super::open_run::OpenRun;
use super::{Ledger, MAX_LIST_LENGTH};
use crate::hold::{EarlierProblem, HoldReason, HoldReasons, Problem};
use crate::run_facts::{RunFacts, Scope, Trigger};
use engine_model::environment::identifiers::RunId;
use serde::{Deserialize, Serialize};

#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(super) struct Hold {
    #[serde(alias = "reason")]
    pub(super) reasons: HoldReasons,
    /// When a person last caused it. An earlier request or approval is no decision about it.
    pub(super) since: Option<i64>,
    /// The last change at that time.
    pub(super) last: Number,
    /// The runs that were in flight then. Times are too coarse to show that these came earlier.
    pub(super) earlier_runs: Vec<RunId>,
}

impl Hold {
    fn is_decided_by(&self, run: &RunFacts) -> bool {
        run.trigger.is_request()
            && self.since <= Some(run.requested)
            && !self.earlier_runs.contains(&run.id)
            && !self.reasons.is_by_stage()
    }
}

impl Ledger {
    /// Why the estate is held.
    pub fn hold(&self) -> HoldReasons {
        self.hold.as_ref().map(|hold| hold.reasons.clone()).unwrap_or_default()
    }

    /// Why a run of the head would need a person: the estate's own hold, and that of the estates
    /// before it. A failure there counts only once it no longer blocks the estate.
    pub fn hold_on_head(&self) -> HoldReasons {
        let unapplied = self.unapplied_pushes();
        let holds = |earlier: &&EarlierProblem| {
            let is_block = self.blocked_by.is_some() && earlier.problem == Problem::Failed;
            unapplied.contains(&earlier.push) && !is_block
        };
        let mut hold = self.hold();
        hold.extend(self.earlier_problems.iter().filter(holds).cloned().map(HoldReason::Earlier));
        hold
    }

    /// The problems of its unapplied pushes in the estates before it, as last seen.
    pub fn earlier_problems(&self) -> &[EarlierProblem] {
        &self.earlier_problems
    }

    pub fn is_destroyed(&self) -> bool {
        self.hold().contains(&HoldReason::Destroyed)
    }

    pub fn is_rolled_back_now(&self) -> bool {
        self.rolled_back_to().is_some()
    }

    /// The applied commit, or the target of a rollback that has failed halfway since.
    pub fn intended_commit(&self) -> Option<&str> {
        let applied = self.applied_commit()?;
        Some(self.rolled_back_to().unwrap_or(applied))
    }

    fn rolled_back_to(&self) -> Option<&str> {
        self.hold.as_ref()?.reasons.rolled_back_to()
    }

    /// If a rolled-back estate applies another commit and stays on hold, the hold names that one.
    pub(super) fn move_rollback_to(&mut self, commit: &str) {
        if let Some(hold) = &mut self.hold {
            hold.reasons.move_rollback_to(commit);
        }
    }

    /// Why a run's plan needs a person's approval even if the estate requires none.
    pub fn hold_on(&self, run: &RunFacts) -> HoldReasons {
        match &self.hold {
            Some(hold) if !hold.is_decided_by(run) => hold.reasons.clone(),
            _ => self.is_unconfirmed(run).then_some(HoldReason::Unconfirmed).into_iter().collect(),
        }
    }

    /// Whether an automatic run would apply the branch although no push has asked for that.
    fn is_unconfirmed(&self, run: &RunFacts) -> bool {
        let affecting = || self.included(run).filter(|change| change.impact == Impact::Affected);
        let has_other_cause =
            !run.trigger.is_move() || self.inputs.iter().any(|input| input.is_upstream);
        !run.trigger.is_request()
            && !affecting().any(|change| change.is_expected)
            && (affecting().next().is_some() || !has_other_cause)
    }

    pub(super) fn place_hold(&mut self, reason: HoldReason, since: Option<i64>) {
        let mut reasons = self.hold();
        // Only the last rollback stands, and the list of other decisions has a limit.
        let is_full = reasons.iter().count() >= MAX_LIST_LENGTH;
        if is_full || matches!(reason, HoldReason::RolledBack { .. }) {
            reasons.retain(|old| std::mem::discriminant(old) != std::mem::discriminant(&reason));
        }
        reasons.extend([reason]);
        let since = since.max(self.hold.as_ref().and_then(|old| old.since));
        let earlier_runs = self.runs.iter().map(|open| open.run.clone()).collect();
        self.hold = Some(Hold { reasons, since, last: self.last, earlier_runs });
    }

    pub(super) fn hold_if_renamed(&mut self, now: i64) {
        let reason = self.predecessor.clone().map(HoldReason::Renamed);
        if let Some(reason) = reason.filter(|reason| !self.hold().contains(reason)) {
            self.place_hold(reason, Some(now));
        }
    }

    /// Holds the estate if an automatic run would make the changes that a person has declined.
    pub(super) fn decline(&mut self, run: &RunFacts, now: i64) {
        let reason = HoldReason::Declined { run: run.id.clone() };
        let brings_changes = self.brings_changes(run);
        let is_new = !self.hold().contains(&reason);
        let applies_branch = match self.runs.iter_mut().find(|open| open.run == run.id) {
            Some(open) if open.is_declined => false,
            Some(open) => {
                open.is_declined = true;
                let is_plain = open.scope == Scope::Full && !open.is_behind;
                open.commit.is_some() && (is_plain || (open.scope.is_full() && brings_changes))
            }
            // It is not known yet which commit a person has requested.
            None => is_new && run.scope == Scope::Full && run.trigger != Trigger::Request,
        };
        if !applies_branch {
            return;
        }
        self.set_back_run(&self.as_open(run), Problem::Declined, now);
        // Runs in flight lack a commit that the ledger has not reached, so none is the exit.
        if run.commit.as_deref().is_some_and(|commit| self.reach_of_commit(commit).is_none()) {
            for open in &mut self.runs {
                open.is_behind = true;
            }
        }
        if !run.trigger.is_submitted() {
            self.blocked_by = None;
        }
        self.place_hold(reason, Some(now));
    }

    /// Lifts the hold if this successful run of the whole estate is its exit.
    pub(super) fn lift_hold(&mut self, run: &RunFacts, open: &OpenRun, ending: Ending) {
        let Some(hold) = &self.hold else { return };
        let mut lacked = self.changes.iter().filter(|change| change.number > open.reach.last);
        // An upload is at the head only if the estate has no branch.
        let is_at_head = open.commit.is_some() == self.position.is_some()
            && !open.is_behind
            && !lacked
                .any(|change| change.number <= hold.last && change.impact != Impact::Unaffected);
        let is_approved = ending.approved.is_some() && hold.since <= ending.approved;
        if is_at_head
            && (ending.outcome == Outcome::Unchanged || is_approved || hold.is_decided_by(run))
        {
            self.hold = None;
        }
    }
}
