//! Brings the world to rest, and then to the head of its branch.

use super::super::service::Faults;
use super::World;
use super::edits::PASSING_FAILURE;
use super::oracle::{Run, Violation, Waiting};
use run_model::reference::RunReference;
use std::collections::BTreeSet;

/// The most rounds of scheduled checks that may still start a run.
const MAX_CHECKS: usize = 5;

/// A run can ask for an approval again, with a new plan.
fn attempt(run: &RunReference) -> Option<String> {
    Some(run.plan.as_ref()?.plan_digest.clone())
}

impl World {
    /// Approves the waiting runs that `is_wanted` accepts, in any order and with no override, until
    /// none is left.
    pub(super) fn approve_while(&mut self, is_wanted: impl Fn(&World, &Run) -> bool) {
        let mut tried = BTreeSet::new();
        loop {
            let mut candidates = Vec::new();
            for reference in self.service.waiting() {
                let run = self.describe(&reference).unwrap();
                if !tried.contains(&attempt(&reference)) && is_wanted(self, &run) {
                    candidates.push(reference);
                }
            }
            let Some(reference) = self.one_of(&candidates) else { return };
            self.approve(&reference, false);
            tried.insert(attempt(&reference));
            self.work();
        }
    }

    /// Lets the scheduled check run, until that starts nothing.
    fn run_schedules(&mut self) {
        for _ in 0..MAX_CHECKS {
            let executions = self.service.machine.names().len();
            self.service.clock.advance(5 * 60);
            self.service.restart();
            self.work();
            if self.service.machine.names().len() == executions + 1 {
                return;
            }
        }
        panic!("every scheduled check starts more work");
    }

    fn describe_all(&mut self, runs: &[RunReference]) -> Vec<Run> {
        runs.iter().filter_map(|run| self.describe(run)).collect()
    }

    /// Ends the faults, and checks the estates once nothing more happens by itself.
    pub(super) fn come_to_rest(&mut self) {
        self.service.faults = Faults::None;
        self.log("> time passes".to_owned());
        self.work();
        self.run_schedules();
        let waiting = Waiting {
            for_approval: self.describe_all(&self.service.waiting()),
            for_run: self.describe_all(&self.service.queued()),
        };
        self.oracle.check_rest(&waiting);
    }

    /// Submits the head to each estate in order, and approves what waits.
    pub(super) fn submit_in_order(&mut self) {
        let head = self.oracle.head();
        self.log("> the head is submitted in order".to_owned());
        for estate in self.variant.estates() {
            self.submit_head(estate);
            self.work();
            self.approve_while(|_, run| run.estate <= estate && run.commit == head);
        }
        for estate in self.variant.estates() {
            self.oracle.require(Violation::NoRecovery, estate, head);
        }
    }

    /// Ends the freeze and repairs the head. Every estate must then be able to reach it.
    pub(super) fn recover(&mut self) {
        if self.oracle.frozen().is_some() {
            self.set_frozen(None);
            self.come_to_rest();
        }
        let broken = self.oracle.content(self.oracle.head()).broken();
        if !broken.is_empty() {
            self.push_fix(&broken);
            self.work();
        }
        // Otherwise the submitted runs replace those that wait.
        if !self.one_in(4) {
            self.approve_while(|_, _| true);
            self.come_to_rest();
        }
        if !self.oracle.is_all_up_to_date() {
            self.oracle.count("recoveries by submitting the head");
            self.service.clock.advance(PASSING_FAILURE);
            self.submit_in_order();
        }
    }
}
