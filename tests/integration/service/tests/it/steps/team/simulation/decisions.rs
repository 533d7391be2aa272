//! A person decides against the content of the branch, and colleagues go on pushing.

use super::super::files::estate_named;
use super::super::git::{ESTATES, GUARDED, OPEN, Person, REVIEWED, sha};
use super::super::machine::Stage;
use super::super::{APPROVER, Faults, PLANNER, Team};
use run_model::reference::RunReference;
use serde_json::json;

impl Team {
    /// What may follow a decision about an estate.
    fn carry_on(&mut self, estate: usize) {
        match self.pick(8) {
            0 => return,
            1 => self.submit(PLANNER, estate, json!({"ref": "main"})),
            2 => self.push_directly(self.with_new_input(GUARDED, 0)),
            3 | 4 => self.push_directly(self.edit(self.tree(), estate)),
            _ => self.push_unrelated(),
        }
        self.pass_time(12);
    }

    fn run_among(&self, runs: Vec<RunReference>, estate: usize) -> Option<RunReference> {
        runs.into_iter()
            .find(|run| self.is_deployed(run) && estate_named(run.estate.0.as_str()) == estate)
    }

    /// Pushes a change, and rejects or cancels its run when that waits or is about to apply.
    pub(super) fn decline_change(&mut self, estate: usize) {
        self.push_directly(self.edit(self.tree(), estate));
        for _ in 0..40 {
            let runs = [self.waiting(), self.queued(), self.machine.at(&Stage::Apply)].concat();
            if let Some(run) = self.run_among(runs, estate) {
                if self.waiting().contains(&run) && self.pick(2) == 0 {
                    self.reject(&run, APPROVER);
                } else {
                    self.cancel(&run, PLANNER);
                }
                self.pass_time(self.one_of(&[0, 6]));
                return self.carry_on(estate);
            }
            self.step();
        }
    }

    pub(super) fn destroy(&mut self, estate: usize, requester: Person) {
        self.submit(requester, estate, json!({"destroy": true}));
        self.approve_runs_of(estate);
        self.carry_on(estate);
    }

    /// Applies a change and rolls it back.
    pub(super) fn roll_back_change(&mut self, estate: usize) {
        let before = self.head();
        self.push_directly(self.with_new_input(estate, self.pick(2)));
        self.approve_all();
        self.submit(PLANNER, estate, json!({"commit": sha(before)}));
        self.approve_all();
        self.carry_on(estate);
    }

    /// Changes every estate, and rolls the first stage back while later ones may still wait. The
    /// change is often reverted for that stage too.
    pub(super) fn roll_back_first_stage(&mut self) {
        let first = self.oracle.setup.stages.estates[0][0];
        let before = self.head();
        let old = self.tree();
        let all_estates = Vec::from_iter(0..ESTATES.len());
        self.push_directly(self.changing(&all_estates, self.new_input()));
        self.approve_runs_of(first);
        self.submit(PLANNER, first, json!({"commit": sha(before)}));
        self.approve_runs_of(first);
        if self.pick(2) == 0 {
            self.push_directly(self.with(first, 0, old[first][0]));
            self.work();
        }
        self.carry_on(self.one_of(&all_estates));
    }

    /// Changes every estate, and rolls all back with one request. Unless a colleague pushes
    /// meanwhile, each must then have its old inputs.
    pub(super) fn roll_back_everything(&mut self) {
        let all_estates = [GUARDED, REVIEWED, OPEN];
        let good = self.head();
        let old = self.tree();
        let has_head = |team: &Team| {
            all_estates.into_iter().all(|estate| {
                team.oracle.has_records(estate) && team.inputs(estate) == team.tree()[estate]
            })
        };
        if !has_head(self) {
            return;
        }
        self.push_directly(self.changing(&all_estates, self.new_input()));
        self.settle();
        assert!(has_head(self), "the push before the rollback has not reached every estate");

        self.faults = Faults::Random;
        let submitted = self.roll_back_all(good);
        self.log_event(format!("{PLANNER} rolls back to {good}: {submitted}"));
        if self.pick(3) == 0 {
            self.pass_time(self.pick(20));
            return self.push_directly(self.with_new_input(self.one_of(&all_estates), 1));
        }
        self.work();
        assert!(has_head(self), "a rollback was applied without an approval");
        self.settle();
        assert_eq!(all_estates.map(|estate| self.inputs(estate)), old, "after the rollback");
        self.oracle.count("rollbacks of several estates");
    }

    fn approve_runs_of(&mut self, estate: usize) {
        self.work();
        while self.run_among(self.waiting(), estate).is_some_and(|run| self.approve(&run, APPROVER))
        {
            self.work();
        }
    }
}
