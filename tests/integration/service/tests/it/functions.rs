//! Takes a run through its functions as the state machine does, one state at a time.

use crate::steps::on_own_stack;
use aws_config::SdkConfig;
use engine_model::environment::stop::Deadline;
use jiff::SignedDuration;
use modules::Reach;
use run_control::dispatch::Dispatcher;
use run_control::fetch::fetch;
use run_control::fetch::module_installation::ModuleNetwork;
use run_control::jobs::JobAnswer;
use run_model::reference::{Answer, Invocation, Mode, Outcome, RunReference};
use run_model::runner::{Compute, Runner};
use run_step::environment::function::FunctionEnvironment;
use run_step::error::StepError;
use run_worker::apply::apply_on;
use run_worker::early_plan::{PlanInvocation, plan_early_or_finally};
use run_worker::preview::preview_on;
use run_worker::validate::validate_on;
use serde::Serialize;
use serde_json::{Value, json};
use state_machine::executions::Executions;
use vcs::host::RepositoryHosts;
use vcs::repository::Repositories;

pub(crate) struct Functions<'a> {
    pub(crate) environment: &'a FunctionEnvironment,
    pub(crate) hosts: &'a RepositoryHosts,
    pub(crate) repositories: &'a dyn Repositories,
    pub(crate) executions: &'a dyn Executions,
}

/// Whether an execution has ended.
pub(crate) fn is_last(state: &JobAnswer) -> bool {
    matches!(state, JobAnswer::Done | JobAnswer::AwaitsApproval { .. })
}

/// The end that a step's response stands for. `run` is the step's input.
fn end(run: RunReference, response: impl Serialize) -> JobAnswer {
    let (outcome, code) = match serde_json::from_value(json!(response)).unwrap() {
        Answer::Success { .. } => (Outcome::Applied, None),
        Answer::NothingToDo { .. } => (Outcome::Planned, None),
        Answer::Rejected { code, .. } => (Outcome::Rejected, Some(code)),
        Answer::Failed { code, .. } => (Outcome::Failed, Some(code)),
        other => panic!("{other:?}"),
    };
    JobAnswer::Ended { run, outcome, code }
}

impl Functions<'_> {
    /// Invokes the `report` function.
    pub(crate) async fn report(&self, mut payload: Value) -> Result<Value, StepError> {
        if payload.get("render").is_none() {
            payload["machine"] = json!("machine");
        }
        let Functions { environment, hosts, repositories, executions } = *self;
        let sdk = &SdkConfig::builder().build();
        let dispatcher =
            Dispatcher { environment, hosts, repositories, executions, sdk, api: None };
        let request = serde_json::from_value(payload).unwrap();
        let (response, failures) = on_own_stack(dispatcher.handle(request)).await?;
        assert!(failures.is_empty(), "{failures:?}");
        Ok(json!(response))
    }

    /// The first state of an execution.
    pub(crate) async fn begin(&self, run: RunReference) -> Result<JobAnswer, StepError> {
        if matches!(run.mode, Mode::Plan | Mode::Drift) {
            return Ok(JobAnswer::Fetch { run });
        }
        Ok(serde_json::from_value(self.report(json!({"begin": run})).await?).unwrap())
    }

    /// Performs a state, and returns the next.
    pub(crate) async fn step(&self, state: JobAnswer) -> Result<JobAnswer, StepError> {
        let environment = self.environment;
        let now = environment.clock.now();
        let deadline = Deadline::at(now + SignedDuration::from_hours(7 * 24));
        let runner = &Runner::new(Compute::Lambda, now, deadline);
        let call = |run: &RunReference| Invocation { run: run.clone() };
        Ok(match state {
            JobAnswer::Fetch { run } => {
                let https = self.hosts.https.clone();
                let network = ModuleNetwork { https, reach: Reach::Networks };
                let fetching = fetch(environment, self.repositories, &network, call(&run));
                match on_own_stack(fetching).await? {
                    Answer::Success { run } => JobAnswer::Plan { run },
                    Answer::Continue { run } => {
                        self.planned(run, json!({"answer": "continue"})).await?
                    }
                    answer => end(run, answer),
                }
            }
            JobAnswer::Plan { run } if run.mode == Mode::Plan => {
                let response = on_own_stack(preview_on(environment, call(&run), runner)).await?;
                let rendered = self.report(json!({"render": run, "response": response})).await?;
                end(run, rendered)
            }
            JobAnswer::Plan { run } => {
                let early = run.job.as_ref().is_some_and(|job| job.is_early);
                let invocation = PlanInvocation { run: run.clone(), early };
                let planning = plan_early_or_finally(environment, invocation, runner);
                self.planned(run, json!(on_own_stack(planning).await?)).await?
            }
            JobAnswer::Validate { run } => {
                let response = on_own_stack(validate_on(environment, call(&run), runner)).await?;
                if json!(response)["answer"] == "success" {
                    JobAnswer::Apply { run }
                } else {
                    end(run, response)
                }
            }
            JobAnswer::Apply { run } => {
                let response = on_own_stack(apply_on(environment, call(&run), runner)).await?;
                end(run, response)
            }
            JobAnswer::Ended { run, outcome, code } => {
                self.report(json!({"run": run, "outcome": outcome, "code": code})).await?;
                JobAnswer::Done
            }
            last @ (JobAnswer::AwaitsApproval { .. } | JobAnswer::Done) => last,
        })
    }

    /// Performs a state, and all after it. Returns the last.
    pub(crate) async fn finish(&self, mut state: JobAnswer) -> Result<JobAnswer, StepError> {
        while !is_last(&state) {
            state = Box::pin(self.step(state)).await?;
        }
        Ok(state)
    }

    async fn planned(&self, run: RunReference, response: Value) -> Result<JobAnswer, StepError> {
        let next = self.report(json!({"planned": run, "response": response})).await?;
        Ok(serde_json::from_value(next).unwrap())
    }
}
