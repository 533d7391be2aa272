//! The hold on an estate. While it stands, no run applies without a person.
//!
//! Every hold has the same exit: a run of the whole estate at the branch's head that is empty, or
//! that a person has approved or requested since the hold was placed.

use super::Ledger;
use super::change::{Impact, Number};
use super::event::{Ending, Outcome};
use super::open_run::OpenRun;
use crate::hold::HoldReason;
use crate::run_facts::{RunFacts, Scope, Trigger};
use engine_model::environment::identifiers::RunId;
use serde::{Deserialize, Serialize};

#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(super) struct Hold {
    pub(super) reason: HoldReason,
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
    }
}

impl Ledger {
    /// Why the estate is held, if it is.
    pub fn hold(&self) -> Option<&HoldReason> {
        self.hold.as_ref().map(|hold| &hold.reason)
    }

    /// Why a run's plan needs a person's approval even if the estate requires none.
    pub fn hold_on(&self, run: &RunFacts) -> Option<HoldReason> {
        match &self.hold {
            Some(hold) if !hold.is_decided_by(run) => Some(hold.reason.clone()),
            _ => self.is_unconfirmed(run).then_some(HoldReason::Unconfirmed),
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
        let earlier_runs = self.runs.iter().map(|open| open.run.clone()).collect();
        let mut hold = Hold { reason, since, last: self.last, earlier_runs };
        if let Some(old) = self.hold.take() {
            hold.since = hold.since.max(old.since);
            if old.reason.rank() > hold.reason.rank() {
                hold.reason = old.reason;
            }
        }
        self.hold = Some(hold);
    }

    pub(super) fn hold_if_renamed(&mut self, now: i64) {
        let reason = self.predecessor.clone().map(HoldReason::Renamed);
        if let Some(reason) = reason.filter(|reason| self.hold() != Some(reason)) {
            self.place_hold(reason, Some(now));
        }
    }

    /// Holds the estate if an automatic run would make the changes that a person has declined.
    pub(super) fn hold_if_declined(&mut self, run: &RunFacts, now: i64) {
        let reason = HoldReason::Declined { run: run.id.clone() };
        let brings_changes = self.included(run).next().is_some();
        let is_new = self.hold() != Some(&reason);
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
        if applies_branch {
            // Runs in flight lack a commit that the ledger has not reached, so none is the exit.
            if run.commit.as_deref().is_some_and(|commit| self.reach_of_commit(commit).is_none()) {
                for open in &mut self.runs {
                    open.is_behind = true;
                }
            }
            self.place_hold(reason, Some(now));
        }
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
