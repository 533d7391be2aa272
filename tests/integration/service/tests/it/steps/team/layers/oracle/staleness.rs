//! What must have been done once everything is at rest.

use super::super::content::Push;
use super::super::variant::Estate;
use super::harm::Reason;
use super::{Ending, Oracle, Run, Violation};

/// The runs that have not ended.
pub(in super::super) struct Waiting {
    pub(in super::super) for_approval: Vec<Run>,
    pub(in super::super) for_run: Vec<Run>,
}

impl Waiting {
    fn includes(&self, estate: Estate) -> bool {
        self.for_approval.iter().chain(&self.for_run).any(|run| run.estate == estate)
    }
}

impl Oracle {
    /// How an estate's last unsuccessful run has ended, unless a success has made up for it.
    pub(super) fn setback(&self, estate: Estate) -> Option<Ending> {
        self.estates[&estate].setbacks.last().map(|setback| setback.ending)
    }

    /// Whether an estate has the head, and nothing has gone wrong since.
    fn is_up_to_date(&self, estate: Estate) -> bool {
        self.matches(estate, self.head())
            && self.setback(estate).is_none()
            && !self.estates[&estate].is_rolled_back
    }

    pub(in super::super) fn is_all_up_to_date(&self) -> bool {
        self.estates.keys().all(|estate| self.is_up_to_date(*estate))
    }

    pub(in super::super) fn check_rest(&mut self, waiting: &Waiting) {
        for estate in self.variant.estates() {
            let is_explained = waiting.includes(estate) || self.setback(estate).is_some();
            if self.frozen != Some(estate) {
                self.check_not_stuck(estate, waiting);
                if !is_explained {
                    self.check_not_stale(estate);
                }
            } else {
                let missed = self.missing(estate, self.head(), self.now + 1);
                if !missed.is_empty() {
                    self.count("pushes that a frozen estate misses");
                }
                // Every apply of these pushes needs a person, even one of the same commit.
                self.object(estate, Reason::Frozen, &missed, 0);
            }
        }
        let is_idle = waiting.for_approval.is_empty() && waiting.for_run.is_empty();
        if is_idle && self.is_all_up_to_date() {
            self.excuses.settled = self.head();
        }
    }

    fn check_not_stale(&mut self, estate: Estate) {
        let history = &self.estates[&estate];
        let commit = if history.is_rolled_back { history.applied_commit() } else { self.head() };
        if self.matches(estate, commit) {
            return;
        }
        let violation = if history.successes.iter().all(|success| success.moment < history.thawed) {
            Violation::SilentlyBehindAfterFreeze
        } else if self.has_files_of(estate, commit) {
            Violation::SilentlyBehindOutput
        } else {
            Violation::SilentlyBehindBranch
        };
        self.report_mismatch(violation, estate, commit);
    }

    fn check_not_stuck(&mut self, estate: Estate, waiting: &Waiting) {
        let is_held_up = waiting.for_run.iter().any(|run| run.estate == estate);
        let is_done = |other: &Estate| self.is_up_to_date(*other) && !waiting.includes(*other);
        let is_free = self.estates.range(..estate).all(|(other, _)| is_done(other));
        if is_held_up && is_free && !self.matches(estate, self.head()) {
            self.report_mismatch(Violation::StaysQueued, estate, self.head());
        }
    }

    /// Reports a violation unless an estate matches a commit and the current upstream outputs.
    pub(in super::super) fn require(&mut self, violation: Violation, estate: Estate, commit: Push) {
        if !self.matches(estate, commit) {
            self.report_mismatch(violation, estate, commit);
        }
    }

    fn report_mismatch(&mut self, violation: Violation, estate: Estate, commit: Push) {
        let objects = &self.estates[&estate].objects;
        let pushes = self.commits[commit].pushes_of(estate);
        let output = |upstream| self.estates[&upstream].objects.exported.as_str();
        let outputs = Vec::from_iter(self.variant.read_by(estate).into_iter().map(output));
        let details = format!(
            "{estate} has {objects:?}, but commit {commit} has {pushes:?} and the upstream outputs \
             are {outputs:?}"
        );
        self.report(violation, details);
    }
}
