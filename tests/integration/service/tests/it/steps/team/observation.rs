//! Takes the team's steps, and reports to the oracle what each has done.

use super::executions::Failure;
use super::git::sha;
use super::machine::{Next, Stage};
use super::oracle::{Oracle, Run};
use super::{Team, process};
use engine_model::environment::clock::Clock;
use run_api::responses::RunView;
use run_model::reference::{Mode, Outcome, RunReference};

fn has_plan(outcome: Outcome) -> bool {
    matches!(outcome, Outcome::Waiting | Outcome::Planned | Outcome::Applied)
}

impl Team {
    /// Takes the next step of an execution that is ready. Returns whether there was one.
    pub(super) fn step(&mut self) -> bool {
        let Some((name, next)) = self.choose_step() else { return false };
        let unfetched = self.machine.unfetched();
        if let Next::Run(run, stage) = &next {
            self.before_step(run, stage);
        }
        match (&next, self.take_step(&name, &next)) {
            (Next::Run(run, stage), Ok(Next::Run(_, following))) => {
                self.after_step(run, stage, &following);
            }
            (_, Err(Failure::Unavailable)) => self.oracle.count("steps that outlast their retries"),
            _ => {}
        }
        let still_unfetched = self.machine.unfetched();
        self.oracle.stepped(&name, &unfetched, &still_unfetched);
        self.oracle.check_statuses();
        true
    }

    fn before_step(&mut self, run: &RunReference, stage: &Stage) {
        match stage {
            Stage::Render(_) if run.mode == Mode::Deploy => self.observe(run, Oracle::rendering),
            Stage::Report(outcome, code) if !has_plan(*outcome) && self.is_of_branch(run) => {
                self.observe(run, |oracle, run| oracle.failed(run, *outcome, code.as_deref()));
            }
            _ => {}
        }
    }

    fn after_step(&mut self, run: &RunReference, stage: &Stage, following: &Stage) {
        let now = self.clock.seconds();
        match (stage, following) {
            (Stage::Fetch, Stage::Check) if run.mode != Mode::Plan => {
                self.observe(run, Oracle::fetched);
            }
            (Stage::Check, Stage::Plan) => self.observe(run, Oracle::admitted),
            (Stage::PlanEarly, _) => {
                self.observe(run, |oracle, run| oracle.planned_early(run, now))
            }
            (Stage::Plan, Stage::Render(_)) => self.observe(run, Oracle::planned),
            (Stage::Plan, Stage::Report(Outcome::Planned, _)) => {
                self.observe(run, Oracle::unchanged);
            }
            (Stage::Apply, Stage::Report(Outcome::Applied, _)) => {
                if run.mode == Mode::Apply {
                    let applied = self.describe(run);
                    self.oracle.applied_saved_plan(&applied);
                } else if self.is_deployed(run) && run.mode == Mode::Deploy {
                    self.check_applied(run);
                }
            }
            (Stage::Report(outcome, _), Stage::WaitingForApproval | Stage::FollowUp) => {
                if has_plan(*outcome) && self.is_of_branch(run) {
                    self.observe(run, Oracle::reported);
                }
                if *following == Stage::WaitingForApproval && self.is_deployed(run) {
                    self.check_title(run);
                }
                let has_failed =
                    matches!(outcome, Outcome::Failed | Outcome::Declined | Outcome::Cancelled);
                if has_failed && self.is_of_branch(run) {
                    self.unsuccessful.push(run.clone());
                }
            }
            (_, Stage::Report(Outcome::Waiting, _)) => {
                self.observe(run, |oracle, run| oracle.presenting(run, now));
            }
            _ => {}
        }
    }

    fn is_of_branch(&self, run: &RunReference) -> bool {
        run.mode == Mode::Deploy && self.state(run).commit().is_some()
    }

    /// Reports an event of a run to the oracle, unless the run's estate was removed.
    fn observe(&mut self, run: &RunReference, event: impl FnOnce(&mut Oracle, &Run)) {
        if self.is_deployed(run) {
            let run = self.describe(run);
            event(&mut self.oracle, &run);
        }
    }

    fn check_title(&mut self, run: &RunReference) {
        if !self.is_of_branch(run) {
            return;
        }
        let waiting = self.describe(run);
        // A request to the API could start other runs.
        let request = process::run(async {
            let states = self.scene.environment.run_states().await.unwrap();
            states.read_run(&run.estate, &run.run).await.unwrap()
        });
        let shown = RunView::from(&request).headline;
        self.oracle.check_title(&waiting, &shown.what);
    }

    fn check_applied(&mut self, run: &RunReference) {
        let applied = self.describe(run);
        let list = self.get("/runs", applied.estate);
        let shown = list["runs"]
            .as_array()
            .unwrap()
            .iter()
            .find(|listed| listed["run"] == *applied.id)
            .unwrap();
        let commit = &shown["commit"]["sha"];
        assert_eq!(*commit, sha(applied.commit), "the list lacks the commit of {applied:?}");
        self.oracle.applied(&applied, !shown["rollback_of"].is_null());
    }
}
