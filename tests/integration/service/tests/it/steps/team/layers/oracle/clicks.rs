//! When a person must not be asked.

use super::super::content::Push;
use super::super::variant::{Estate, PRODUCTION, STAGING};
use super::{Ending, Oracle, Run, Violation};

/// What could justify an approval in an estate that requires none.
#[derive(Default)]
pub(super) struct Excuses {
    /// Whether a person has declined a run, rolled back or frozen an estate.
    pub(super) has_intervention: bool,
    /// Whether a run in staging has not succeeded, and its pushes may concern production.
    has_trouble_in_staging: bool,
    /// Whether one has failed whose pushes do not.
    has_failure_of_staging_alone: bool,
    /// The head when every estate was last seen to be up to date.
    pub(super) settled: Push,
}

impl Oracle {
    pub(super) fn changes_production(&self, commit: Push) -> bool {
        self.estates
            .keys()
            .any(|estate| estate.stage == PRODUCTION && self.differs(*estate, commit - 1, commit))
    }

    pub(super) fn note_trouble_in_staging(&mut self, ending: Ending) {
        let mut unsettled = self.excuses.settled + 1..=self.head();
        if unsettled.any(|commit| self.changes_production(commit)) {
            self.excuses.has_trouble_in_staging = true;
        } else if ending == Ending::Failed {
            self.excuses.has_failure_of_staging_alone = true;
        }
    }

    /// A push that is reverted before staging has applied it is superseded, even if its run has not
    /// started yet, because the handler of its webhook has died.
    pub(super) fn note_unapplied_revert(&mut self, run: &Run) {
        let applied = self.estates[&run.estate].applied_commit();
        let differs = |commit: Push| self.differs(run.estate, applied, commit);
        if !differs(run.commit) && (applied..run.commit).any(differs) {
            self.note_trouble_in_staging(Ending::Replaced);
        }
    }

    /// An outage counts as a failure in staging, even if it ends no run.
    pub(in super::super) fn host_failed(&mut self) {
        self.excuses.has_trouble_in_staging = true;
    }

    /// A run has planned, and waits for an approval or applies without one.
    pub(in super::super) fn check_gate(&mut self, run: &Run, waits: bool) {
        if self.variant.with_approvals.contains(&run.estate) || self.excuses.has_intervention {
            return;
        }
        if run.estate.stage != STAGING {
            // A request may be ahead of staging.
            if self.excuses.has_trouble_in_staging || self.is_requested(run) {
                return;
            }
            if self.excuses.has_failure_of_staging_alone {
                self.count("runs in production after a failure of staging alone");
            }
        }
        if self.run(run).was_queued {
            self.count("queued runs that need no person");
        }
        if waits {
            self.report(Violation::NeedlessApproval, format!("{run:?} waits for an approval"));
        }
    }

    /// A run is offered an override. That is due if it was requested, and an estate that it reads
    /// is queued itself.
    pub(in super::super) fn check_override_offer(&mut self, run: &Run) {
        let is_behind = |estate: &Estate| !self.matches(*estate, self.head());
        let is_queued = |estate: &Estate| self.variant.read_by(*estate).iter().any(is_behind);
        if !(self.is_requested(run) && self.variant.read_by(run.estate).iter().any(is_queued)) {
            self.check_gate(run, true);
        }
    }

    pub(in super::super) fn needs_override(&mut self, run: &Run, warning: &str) {
        if !self.is_requested(run) && !self.is_rollback(run) {
            self.report(Violation::NeedlessOverride, format!("{run:?} is automatic: {warning:?}"));
        }
    }
}
