//! Takes the service's steps, and reports to the oracle what a person would see of each.

use super::super::git::position;
use super::super::machine::{Next, Stage};
use super::World;
use super::objects::Objects;
use super::oracle::{Ending, Run};
use super::variant::Estate;
use run_model::codes::{BLOCKED, CANCELLED, OVERTAKEN, STOPPED, SUPERSEDED};
use run_model::order::Reason;
use run_model::reference::{Outcome, RunReference};
use run_model::status::Status;

/// More steps than any history needs between two actions.
const MAX_STEPS: usize = 2_000;

impl World {
    /// Takes the next step of an execution that is ready.
    fn step(&mut self) {
        let Some((name, next)) = self.service.choose_step() else { return };
        let result = self.service.take_step(&name, &next);
        let Next::Run(reference, stage) = next else { return };
        let Some(run) = self.describe(&reference) else { return };
        if stage == Stage::Apply {
            let objects = Objects::load(&self.service, run.estate);
            self.log(format!("{} has {objects:?}", run.estate));
            self.oracle.changed(&run, objects);
        }
        if let Ok(Next::Run(_, following)) = result {
            self.observe(&reference, &run, &stage, &following);
        }
    }

    /// Whether an execution is ready, other than a delayed message to the host.
    fn is_busy(&self) -> bool {
        self.service.machine.ready().iter().any(|(_, next)| !matches!(next, Next::Deliver(_)))
    }

    /// Takes at most this many steps.
    pub(super) fn take_steps(&mut self, steps: usize) {
        for _ in 0..steps {
            if !self.is_busy() {
                break;
            }
            self.step();
        }
    }

    /// Takes steps until every run waits or has ended.
    pub(super) fn work(&mut self) {
        self.take_steps(MAX_STEPS);
        assert!(!self.is_busy(), "the executions do not end");
    }

    /// Takes steps until a run is at a stage. `None` if every run waits or ends first.
    pub(super) fn work_until(&mut self, stage: &Stage) -> Option<RunReference> {
        for _ in 0..MAX_STEPS {
            if let Some(run) = self.one_of(&self.service.machine.at(stage)) {
                return Some(run);
            }
            if !self.is_busy() {
                break;
            }
            self.step();
        }
        None
    }

    /// The estate and commit of a run. `None` if it has not resolved its branch.
    pub(super) fn describe(&mut self, reference: &RunReference) -> Option<Run> {
        let id = reference.run.to_string();
        if let Some(run) = self.runs.get(&id) {
            return Some(run.clone());
        }
        let state = self.service.state(reference);
        let commit = position(&state.commit()?.sha);
        let estate = Estate::from_name(reference.estate.0.as_str());
        let run = Run { id: id.clone(), estate, commit };
        if let Some(cause) = &state.request.cause {
            self.log(format!("{run:?} follows {}: {:?}", cause.after.run, cause.reason));
            if cause.reason == Reason::Stale {
                self.oracle.repeats(&run, cause.after.run.as_str());
            }
        }
        self.runs.insert(id, run.clone());
        Some(run)
    }

    fn observe(&mut self, reference: &RunReference, run: &Run, stage: &Stage, following: &Stage) {
        match (stage, following) {
            (Stage::Fetch, Stage::Check) => {
                self.fetched.insert(run.id.clone());
                self.oracle.fetched(run);
            }
            (Stage::Check, Stage::Plan) => self.oracle.admitted(run),
            (Stage::Render(_), Stage::Validate) => self.oracle.check_gate(run, false),
            (Stage::Report(..), Stage::WaitingForApproval) => self.oracle.check_gate(run, true),
            (Stage::Plan | Stage::Render(_), Stage::Report(Outcome::Planned, _))
            | (Stage::Apply, Stage::Report(Outcome::Applied, _)) => self.oracle.completed(run),
            (Stage::Apply, Stage::Report(Outcome::Failed, _)) => {
                self.oracle.count("failed applies")
            }
            (Stage::Plan, Stage::Report(Outcome::Failed, _)) => self.oracle.count("failed plans"),
            (Stage::Report(..), Stage::FollowUp) => self.observe_end(reference, run),
            _ => {}
        }
    }

    fn observe_end(&mut self, reference: &RunReference, run: &Run) {
        let state = self.service.state(reference);
        let ending = match (state.status(), state.progress.code.as_deref()) {
            (status, _) if status.is_success() => return,
            (Status::Declined | Status::Cancelled, _) | (_, Some(CANCELLED | STOPPED)) => {
                Ending::Declined
            }
            (Status::Superseded | Status::Rejected, _) | (_, Some(SUPERSEDED | OVERTAKEN)) => {
                Ending::Replaced
            }
            (_, Some(BLOCKED)) => Ending::Blocked,
            _ if self.fetched.contains(&run.id) => Ending::Failed,
            _ if self.oracle.content(run.commit).has_syntax_error(run.estate) => Ending::Failed,
            _ => Ending::NotFetched,
        };
        self.oracle.ended(run, ending);
        if ending != Ending::Replaced && ending != Ending::Blocked {
            self.unsuccessful.push(reference.clone());
        }
        if let Some(successor) = state.superseded_by() {
            self.oracle.count("superseded runs");
            let successor = RunReference { run: successor.clone(), ..reference.clone() };
            let cause = self.service.state(&successor).request.cause;
            if cause.is_some_and(|cause| cause.reason == Reason::OutputsChanged)
                && let Some(successor) = self.describe(&successor)
            {
                self.oracle.replaced_for_outputs(run, &successor);
            }
        }
    }
}
