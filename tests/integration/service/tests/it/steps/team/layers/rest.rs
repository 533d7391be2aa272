//! Brings the world to rest, and then to the head of its branch.

use super::super::machine::{Next, Stage};
use super::super::service::Faults;
use super::World;
use super::oracle::{Run, Violation, Waiting};
use std::collections::BTreeSet;

/// The most rounds of scheduled checks that may still start a run.
const MAX_CHECKS: usize = 5;

impl World {
    /// Approves the waiting runs that `is_wanted` accepts, in any order and with no override, until
    /// none is left.
    pub(super) fn approve_while(&mut self, is_wanted: impl Fn(&World, &Run) -> bool) {
        let mut tried = BTreeSet::new();
        loop {
            let mut candidates = Vec::new();
            for reference in self.service.waiting() {
                let run = self.describe(&reference).unwrap();
                if !tried.contains(&reference.run) && is_wanted(self, &run) {
                    candidates.push(reference);
                }
            }
            let Some(reference) = self.one_of(&candidates) else { return };
            self.approve(&reference, false);
            tried.insert(reference.run);
            self.work();
        }
    }

    /// Lets the waits time out and the branch be checked, until that starts nothing.
    fn run_schedules(&mut self) {
        for _ in 0..MAX_CHECKS {
            let executions = self.service.machine.names().len();
            // This also outlasts the pause before an interrupted run is repeated.
            self.service.clock.advance(60 * 60);
            for run in self.service.machine.at(&Stage::WaitingForRun) {
                let name = run.run.to_string();
                self.service.machine.set(&name, Next::Run(Box::new(run), Stage::Check));
            }
            self.service.restart();
            self.work();
            if self.service.machine.names().len() == executions + 1 {
                return;
            }
        }
        panic!("every scheduled check starts more work");
    }

    fn runs_at(&mut self, stage: &Stage) -> Vec<Run> {
        self.service.machine.at(stage).iter().filter_map(|run| self.describe(run)).collect()
    }

    /// Ends the faults, and checks the estates once nothing more happens by itself.
    pub(super) fn come_to_rest(&mut self) {
        self.service.faults = Faults::None;
        self.log("> time passes".to_owned());
        self.work();
        self.run_schedules();
        let waiting = Waiting {
            for_approval: self.runs_at(&Stage::WaitingForApproval),
            for_run: self.runs_at(&Stage::WaitingForRun),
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
            self.submit_in_order();
        }
    }
}
