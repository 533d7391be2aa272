//! Takes the team's steps, and reports to the oracle what each has done.

use super::executions::Failure;
use super::git::sha;
use super::machine::{Next, Stage};
use super::oracle::{Oracle, Run};
use super::{Team, process};
use engine_model::environment::clock::Clock;
use run_api::responses::RunView;
use run_model::board;
use run_model::reference::{Mode, Outcome, RunReference};
use run_model::status::Status;

fn is_early(run: &RunReference) -> bool {
    run.job.as_ref().is_some_and(|job| job.is_early)
}

impl Team {
    /// Takes the next step of an execution that is ready. Returns whether there was one.
    pub(super) fn step(&mut self) -> bool {
        let Some((name, next)) = self.choose_step() else { return false };
        let unfetched = self.machine.unfetched();
        self.observe_empty_plans();
        if let Next::Run(run, stage) = &next {
            self.before_step(run, stage);
        }
        let result = self.take_step(&name, &next);
        self.observe_empty_plans();
        if let Next::Run(run, Stage::Begin) = &next {
            self.observe_begin(run);
        }
        match (&next, result) {
            (Next::Run(_, stage), Ok(Next::Run(run, following))) if run.mode != Mode::Plan => {
                self.after_step(&run, stage, &following);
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
        self.oracle.started(run.run.as_str());
        match stage {
            Stage::Planned(_) if !is_early(run) => self.observe(run, Oracle::rendering),
            Stage::Report(outcome, code)
                if !matches!(outcome, Outcome::Planned | Outcome::Applied)
                    && self.is_of_branch(run) =>
            {
                // People never see the failure of a run that was superseded meanwhile.
                let is_superseded = self.unreported_end(run) == Some(board::Outcome::Superseded)
                    || self.state(run).status() == Status::Superseded;
                let outcome = if is_superseded { Outcome::Superseded } else { *outcome };
                self.observe(run, |oracle, run| oracle.failed(run, outcome, code.as_deref()));
            }
            _ => {}
        }
    }

    /// The step may have died, but not before other runs could notice it.
    fn observe_begin(&mut self, run: &RunReference) {
        if self.is_of_branch(run) && !self.state(run).status().is_final() {
            self.observe(run, Oracle::begun);
        }
    }

    /// An empty plan counts once its run has succeeded. Any step or request can bring that about.
    fn observe_empty_plans(&mut self) {
        for run in self.empty_plans.clone() {
            if let Some(outcome) = self.unreported_end(&run) {
                self.empty_plans.retain(|other| other.run != run.run);
                if outcome == board::Outcome::Succeeded {
                    self.observe(&run, Oracle::unchanged);
                }
            }
        }
    }

    fn after_step(&mut self, run: &RunReference, stage: &Stage, following: &Stage) {
        let now = self.clock.seconds();
        match (stage, following) {
            (Stage::Begin | Stage::Planned(_), Stage::Fetch | Stage::Plan) if !is_early(run) => {
                self.observe(run, Oracle::admitted);
            }
            (Stage::PlanEarly, _) => {
                self.observe(run, |oracle, run| oracle.planned_early(run, now));
            }
            (Stage::Plan, Stage::Planned(response)) => {
                self.empty_plans.retain(|other| other.run != run.run);
                match response["answer"].as_str() {
                    Some("success") => self.observe(run, |oracle, run| oracle.planned(run, now)),
                    Some("nothing_to_do") => self.empty_plans.push(run.clone()),
                    Some("failed") => self.observe(run, Oracle::plan_failed),
                    _ => {}
                }
            }
            (Stage::Apply, Stage::Report(Outcome::Applied, _)) => {
                if run.mode == Mode::Apply {
                    let applied = self.describe(run);
                    self.oracle.applied_saved_plan(&applied);
                } else if self.is_deployed(run) {
                    self.check_applied(run);
                }
            }
            (_, Stage::AwaitsApproval) if self.is_deployed(run) => {
                self.observe(run, Oracle::presenting);
                if self.is_of_branch(run) {
                    self.observe(run, Oracle::reported);
                    self.check_title(run);
                }
            }
            (Stage::Report(..), Stage::Reported) if self.is_of_branch(run) => {
                match self.state(run).status() {
                    status if status.is_success() => self.observe(run, Oracle::reported),
                    Status::Failed | Status::Declined | Status::Cancelled => {
                        self.unsuccessful.push(run.clone());
                    }
                    _ => {}
                }
            }
            _ => {}
        }
    }

    fn is_of_branch(&self, run: &RunReference) -> bool {
        run.mode == Mode::Deploy && self.find(run).is_some_and(|state| state.commit().is_some())
    }

    /// Reports an event of a run to the oracle, unless the run's estate was removed.
    fn observe(&mut self, run: &RunReference, event: impl FnOnce(&mut Oracle, &Run)) {
        if self.is_deployed(run) {
            let run = self.describe(run);
            event(&mut self.oracle, &run);
        }
    }

    fn check_title(&mut self, run: &RunReference) {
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
