//! What must hold once a history has come to rest.

use super::{Action, Phase, Run, Service};
use crate::layout::Estate;
use crate::oracle::Violation;

/// The most approvals that one estate may take to reach the head.
const MAX_APPROVALS: usize = 6;

impl Service {
    /// The first rule that the history has broken. Once slow runs have ended and the branch is
    /// checked, no estate may be silently behind. With `goes_to_head`, people then bring each one
    /// to the head.
    pub(crate) fn violation(&self, goes_to_head: bool) -> Option<Violation> {
        if self.oracle.violation.is_some() {
            return self.oracle.violation;
        }
        let mut rested = self.clone();
        for run in &mut rested.runs {
            run.mishap = None;
        }
        rested.run_all();
        if !rested.is_accounted_for() {
            rested.act(Action::Check);
            rested.oracle.forbid(Violation::SilentlyBehind, !rested.is_accounted_for());
        }
        rested.oracle.forbid(Violation::OutdatedRollback, rested.has_outdated_rollback());
        if goes_to_head && !rested.is_at_head() {
            rested.submit_head_in_order();
        }
        rested.oracle.violation
    }

    fn is_at_head(&self) -> bool {
        self.oracle.layout.estates().all(|estate| self.oracle.has_head(estate))
    }

    /// Whether each estate has the head, or shows a hold, a failure or a wait for an approval.
    fn is_accounted_for(&self) -> bool {
        self.oracle.layout.estates().all(|estate| {
            self.oracle.has_head(estate)
                || !self.ledger(estate).hold().is_empty()
                || self.waits_for_person(estate)
                || self.shows_failure(estate)
        })
    }

    /// The run of changed outputs may wait behind any run that a person has submitted.
    fn waits_for_person(&self, estate: Estate) -> bool {
        let mut runs = self.runs.iter().filter(|run| run.estate == estate);
        runs.any(|run| {
            (run.shown.is_submitted || self.oracle.is_like_head(estate, run.shown.commit))
                && self.depends_on_approval(run)
        })
    }

    fn depends_on_approval(&self, run: &Run) -> bool {
        let chain = std::iter::successors(Some(run), |run| self.run(run.waiting_for.as_ref()?));
        chain.take(self.runs.len()).any(|run| run.phase == Phase::Approval)
    }

    /// A blocked run counts only while an estate before it has yet to make up for a failure.
    fn shows_failure(&self, estate: Estate) -> bool {
        let oracle = &self.oracle;
        let has_failed = |earlier: Estate| {
            !self.estates[earlier as usize].failures.is_empty() || !oracle.has_head(earlier)
        };
        self.estates[estate as usize].failures.iter().any(|run| {
            let is_current = if run.is_blocked {
                oracle.layout.before(estate).any(has_failed)
            } else {
                [run.inputs_at_end, oracle.applied_inputs(estate)].contains(&oracle.inputs(estate))
            };
            is_current && oracle.is_like_head(estate, run.shown.commit)
        })
    }

    fn has_outdated_rollback(&self) -> bool {
        self.runs.iter().any(|run| {
            run.phase == Phase::Approval
                && run.shown.is_submitted
                && run.shown.is_rollback
                && run.shown.inputs != self.oracle.inputs(run.estate)
        })
    }

    fn submit_head_in_order(&mut self) {
        let head = self.oracle.git.head;
        self.repeats_events = false;
        for estate in self.oracle.layout.estates() {
            self.act(Action::Submit(estate));
            let waits = |run: &Run| {
                run.estate == estate
                    && run.phase == Phase::Approval
                    && run.shown.commit == head
                    && !run.shown.destroys
            };
            for _ in 0..MAX_APPROVALS {
                let Some(index) = self.runs.iter().rposition(waits) else { break };
                self.oracle
                    .forbid(Violation::NeedlessOverride, self.runs[index].shown.needs_override);
                self.oracle.now += 1;
                self.approve(index);
                self.run_all();
            }
        }
        self.oracle.forbid(Violation::CannotReachHead, !self.is_at_head());
    }
}
