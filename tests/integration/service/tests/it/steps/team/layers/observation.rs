//! Takes the service's steps, and reports to the oracle what a person would see of each.

use super::super::git::position;
use super::super::machine::{Next, Stage};
use super::World;
use super::objects::Objects;
use super::oracle::{Ending, Run};
use super::variant::Estate;
use run_model::board;
use run_model::codes::{CANCELLED, STOPPED, SUPERSEDED, UNAVAILABLE};
use run_model::kind::RunKind;
use run_model::order::Reason;
use run_model::reference::{Outcome, RunReference};
use run_model::status::Status;

/// More steps than any history needs between two actions.
const MAX_STEPS: usize = 2_000;

/// Where a run is.
#[derive(Clone)]
pub(super) enum Point {
    Step(Stage),
    /// It waits for an approval.
    Waiting,
    /// It waits for another estate.
    Queued,
}

impl World {
    /// Takes the next step of an execution that is ready.
    fn step(&mut self) {
        let Some((name, next)) = self.service.choose_step() else { return };
        self.observe_empty_plans();
        let result = self.service.take_step(&name, &next);
        self.observe_empty_plans();
        let Next::Run(reference, stage) = next else { return };
        let Some(run) = self.describe(&reference) else { return };
        if stage == Stage::Apply {
            let objects = Objects::load(&self.service, run.estate);
            self.log(format!("{} has {objects:?}", run.estate));
            self.oracle.changed(&run, objects);
        }
        if let Ok(Next::Run(reference, following)) = result {
            self.observe(&reference, &run, &stage, &following);
        }
    }

    /// An empty plan counts once its run has succeeded. Any step or request can bring that about.
    fn observe_empty_plans(&mut self) {
        for reference in self.empty_plans.clone() {
            let Some(outcome) = self.service.unreported_end(&reference) else { continue };
            self.empty_plans.retain(|other| other.run != reference.run);
            if outcome == board::Outcome::Succeeded {
                let run = self.describe(&reference).unwrap();
                self.oracle.completed(&run);
            }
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

    /// Takes steps until a run is at a point. `None` if every run waits or ends first.
    pub(super) fn work_until(&mut self, point: &Point) -> Option<RunReference> {
        for _ in 0..MAX_STEPS {
            let runs = match point {
                Point::Step(stage) => self.service.machine.at(stage),
                Point::Waiting => self.service.waiting(),
                Point::Queued => self.service.queued(),
            };
            if let Some(run) = self.one_of(&runs) {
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
        let state = self.service.find(reference)?;
        let commit = position(&state.commit()?.sha);
        let estate = Estate::from_name(reference.estate.0.as_str());
        let run = Run { id: id.clone(), estate, commit };
        if let Some(cause) = &state.request.cause {
            self.log(format!("{run:?} follows {}: {:?}", cause.after.run, cause.reason));
        }
        if state.kind() == RunKind::RepeatedRequest {
            self.oracle.repeats_request(&run);
        }
        self.runs.insert(id, run.clone());
        Some(run)
    }

    fn observe(&mut self, reference: &RunReference, run: &Run, stage: &Stage, following: &Stage) {
        if *stage == Stage::Begin {
            self.oracle.begun(run);
        }
        let is_early = reference.job.as_ref().is_some_and(|job| job.is_early);
        match (stage, following) {
            (Stage::Begin | Stage::Planned(_), Stage::Fetch | Stage::Plan) if !is_early => {
                self.oracle.admitted(run);
            }
            (Stage::Begin, Stage::Report(Outcome::Failed, _)) if reference.job.is_none() => {
                self.oracle.failed_unread(run)
            }
            (Stage::Plan, Stage::Planned(response)) => {
                self.empty_plans.retain(|other| other.run != reference.run);
                match response["answer"].as_str() {
                    Some("nothing_to_do") => self.empty_plans.push(reference.clone()),
                    Some("failed") => self.oracle.plan_failed(run),
                    _ => {}
                }
            }
            (Stage::Planned(_), Stage::Apply) => self.oracle.check_gate(run, false),
            (_, Stage::AwaitsApproval)
                if self.service.state(reference).request.needs_override() =>
            {
                self.oracle.check_override_offer(run);
            }
            (_, Stage::AwaitsApproval) => self.oracle.check_gate(run, true),
            (_, Stage::Left)
                if self.service.queued().iter().any(|queued| queued.run == reference.run) =>
            {
                self.oracle.queued(run);
            }
            (Stage::Apply, Stage::Report(Outcome::Applied, _)) => self.oracle.completed(run),
            (Stage::Apply, Stage::Report(Outcome::Failed, _)) => {
                self.oracle.count("failed applies")
            }
            (Stage::Report(..), Stage::Reported) => self.observe_end(reference, run),
            _ => {}
        }
    }

    fn observe_end(&mut self, reference: &RunReference, run: &Run) {
        let state = self.service.state(reference);
        let ending = match (state.status(), state.progress.code.as_deref()) {
            (status, _) if status.is_success() || !status.is_final() => return,
            (Status::Declined | Status::Cancelled, _) | (_, Some(CANCELLED | STOPPED)) => {
                Ending::Declined
            }
            (Status::Superseded | Status::Rejected, _) | (_, Some(SUPERSEDED)) => Ending::Replaced,
            (_, Some(UNAVAILABLE)) => Ending::Outage,
            _ => Ending::Failed,
        };
        self.oracle.ended(run, ending);
        if ending != Ending::Replaced {
            self.unsuccessful.push(reference.clone());
        }
        if let Some(successor) = state.superseded_by() {
            self.oracle.count("superseded runs");
            let successor = RunReference { run: successor.clone(), ..reference.clone() };
            let cause = self.service.find(&successor).and_then(|state| state.request.cause);
            if cause.is_some_and(|cause| cause.reason == Reason::OutputsChanged)
                && let Some(successor) = self.describe(&successor)
            {
                self.oracle.replaced_for_outputs(run, &successor);
            }
        }
    }
}
