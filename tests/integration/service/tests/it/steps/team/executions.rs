//! Invokes the functions in the order of `run.asl.json`. A function that dies or has a transient
//! failure is invoked again, unless the host is down for longer than the state machine retries.

use super::git::position;
use super::host::Downtime;
use super::machine::{Next, Stage};
use super::roles::Role;
use super::service::Service;
use aws_config::SdkConfig;
use engine_model::environment::clock::Clock;
use engine_model::environment::stop::Deadline;
use jiff::{SignedDuration, Timestamp};
use modules::Reach;
use run_control::dispatch::{Dispatcher, Response};
use run_control::fetch::module_installation::ModuleNetwork;
use run_control::jobs::JobAnswer;
use run_control::notify::Delivery;
use run_control::order::OrderAnswer;
use run_model::codes::UNAVAILABLE;
use run_model::reference::{Answer, Invocation, Mode, Outcome, RunReference};
use run_model::runner::{Compute, Runner, StepAnswer};
use run_step::environment::invocation_cache;
use run_step::error::StepError;
use run_worker::early_plan::{PlanInvocation, plan_early_or_finally};
use serde_json::{Value, json};
use vcs::host::RepositoryHosts;

/// The client repeats a read three times, so an outage of this many requests reaches its caller.
const LONG_OUTAGE: usize = 4;

/// Why a function has not responded.
pub(super) enum Failure {
    /// The state machine invokes it again.
    Retried,
    /// The state machine catches this error.
    Unavailable,
}

/// The state that catches the failure of a step.
fn after_catch(next: Next) -> Next {
    let Next::Run(run, stage) = next else { return Next::Nothing };
    match stage {
        Stage::Announce => Next::Run(run, Stage::Fetch),
        Stage::PlanEarly => Next::Run(run, Stage::Planned(json!({}))),
        Stage::Report(..) => Next::Nothing,
        _ => Next::Run(run, Stage::Report(Outcome::Failed, Some(UNAVAILABLE.to_owned()))),
    }
}

fn undelivered(response: Response) -> Option<Delivery> {
    match response {
        Response::Outbox(response) => response.delivery,
        Response::Job(JobAnswer::Done) => None,
        other => panic!("{other:?}"),
    }
}

fn planning_stage(run: &RunReference) -> Stage {
    match &run.job {
        _ if run.mode == Mode::Plan => Stage::Check,
        Some(job) if job.is_early => Stage::PlanEarly,
        _ => Stage::Plan,
    }
}

/// The stage that follows from the board's next job for an execution.
fn after_job(own: RunReference, response: Response) -> (RunReference, Stage) {
    let Response::Job(answer) = response else { panic!("{response:?}") };
    match answer {
        JobAnswer::Fetch { run } => (run, Stage::Fetch),
        JobAnswer::Plan { run } => (run.clone(), planning_stage(&run)),
        JobAnswer::Validate { run } => (run, Stage::Validate),
        JobAnswer::Apply { run } => (run, Stage::Apply),
        JobAnswer::Ended { run, outcome, code } => (run, Stage::Report(outcome, code)),
        JobAnswer::AwaitsApproval { run } => (run, Stage::AwaitsApproval),
        JobAnswer::Done => (own, Stage::Left),
    }
}

impl Service {
    /// Chooses an execution that is ready. Returns its name and its next step.
    pub(super) fn choose_step(&self) -> Option<(String, Next)> {
        let mut ready = self.machine.ready();
        ready.retain(|(_, next)| {
            !matches!(next, Next::Run(run, _) if self.slow.as_deref() == Some(run.run.as_str()))
        });
        // Time passes for a delayed message only if nothing else is left to do.
        let due = |next: &Next| match next {
            Next::Deliver(delivery) => delivery.at.parse::<Timestamp>().unwrap().as_second(),
            _ => 0,
        };
        let first = ready.iter().map(|(_, next)| due(next)).min()?;
        self.clock.advance((first - self.clock.seconds()).max(0));
        ready.retain(|(_, next)| due(next) <= self.clock.seconds());
        Some(ready.swap_remove(self.pick(ready.len())))
    }

    /// Takes an execution's step, during which the host may fail. Returns the step that follows.
    pub(super) fn take_step(&self, name: &str, next: &Next) -> Result<Next, Failure> {
        self.clock.advance(i64::from(self.pick(4) == 0));
        let failures = if self.fails(6) { [1, LONG_OUTAGE][self.pick(2)] } else { 0 };
        let first = self.host.lock().requests + 1 + self.pick(4);
        self.host.lock().outage = first..first + failures;
        let result = self.take(name, next.clone());
        match &result {
            Ok(_) => {}
            Err(Failure::Unavailable) => {
                self.log_event(format!("{name} has used up its retries"));
                self.machine.set(name, after_catch(next.clone()));
            }
            Err(Failure::Retried) => self.machine.set(name, next.clone()),
        }
        if failures > 0 && self.host.lock().requests >= first {
            self.log_event(format!("the host has failed up to {failures} requests of {name}"));
        }
        result
    }

    /// Takes a step, and sets the execution's next one.
    fn take(&self, name: &str, next: Next) -> Result<Next, Failure> {
        let next = match next {
            Next::Run(run, Stage::Wait) => {
                // The function may wake the execution before it returns.
                let waiting = Next::Run(run.clone(), Stage::WaitingForRun);
                self.machine.set(name, waiting.clone());
                self.order("wait", &run)?;
                return Ok(waiting);
            }
            Next::Run(run, stage) => {
                let (run, stage) = self.run_step(*run, stage)?;
                if matches!(stage, Stage::AwaitsApproval | Stage::Left | Stage::Plan | Stage::Apply)
                {
                    self.log_event(format!("{name} of {} comes to {stage:?}", run.estate.0));
                }
                Next::Run(Box::new(run), stage)
            }
            Next::Reconcile(request) => {
                self.dispatch("reconcile", name, json!({"reconcile": request, "machine": ""}))?;
                Next::Nothing
            }
            Next::StartRuns(id) => {
                self.dispatch("start runs", name, json!({"start_runs": id, "machine": ""}))?;
                Next::Nothing
            }
            Next::Deliver(delivery) => {
                let payload = json!({"delivery": delivery, "machine": ""});
                let rest = undelivered(self.dispatch("deliver", name, payload)?);
                rest.map_or(Next::Nothing, Next::Deliver)
            }
            Next::Nothing => Next::Nothing,
        };
        self.machine.set(name, next.clone());
        Ok(next)
    }

    fn attempt<T>(
        &self,
        name: &'static str,
        subject: &str,
        function: impl AsyncFnOnce(&RepositoryHosts) -> Result<T, StepError>,
    ) -> Result<T, Failure> {
        let environment = &self.scene.environment;
        let function = async {
            let hosts = RepositoryHosts {
                app_tokens: Default::default(),
                deployment: environment.deployment().await?,
                secrets: self.machine.clone(),
                https: self.host.clone(),
                clock: environment.clock.clone(),
            };
            function(&hosts).await
        };
        let function = invocation_cache::scope(function);
        let result = self.invoke(name, subject, function).ok_or(Failure::Retried)?;
        let downtime = self.host.lock().downtime;
        result.map_err(|error| match downtime {
            Some(Downtime::BadCredentials | Downtime::NoAccess) => Failure::Unavailable,
            _ if !error.is_retryable() => panic!("{name} of {subject}: {error}"),
            Some(_) => Failure::Unavailable,
            None => Failure::Retried,
        })
    }

    fn order(&self, order: &'static str, run: &RunReference) -> Result<Response, Failure> {
        let payload = json!({"order": order, "run": run, "machine": "", "task_token": run.run});
        self.dispatch(order, run.run.as_str(), payload)
    }

    pub(super) fn dispatch(
        &self,
        name: &'static str,
        of: &str,
        payload: Value,
    ) -> Result<Response, Failure> {
        self.attempt(name, of, async |hosts| {
            let environment = &self.environment_of(Role::Report);
            let sdk = &SdkConfig::builder().build();
            let repositories = hosts;
            let executions = &*self.machine;
            let dispatcher =
                Dispatcher { environment, hosts, repositories, executions, sdk, api: None };
            Ok(dispatcher.handle(serde_json::from_value(payload).unwrap()).await?.0)
        })
    }

    /// Runs one step of a run. Returns the next stage.
    fn run_step(&self, run: RunReference, stage: Stage) -> Result<(RunReference, Stage), Failure> {
        let name = run.run.to_string();
        let next = match stage {
            Stage::Begin => {
                let response =
                    self.dispatch("begin", &name, json!({"begin": run, "machine": ""}))?;
                return Ok(after_job(run, response));
            }
            Stage::Planned(response) => {
                let payload = json!({"planned": run, "response": response, "machine": ""});
                return Ok(after_job(run, self.dispatch("planned", &name, payload)?));
            }
            Stage::Announce => {
                self.dispatch("announce", &name, json!({"announce": run, "machine": ""}))?;
                Stage::Fetch
            }
            Stage::Check => match self.order("check", &run)? {
                Response::Order(OrderAnswer::Waiting) => Stage::Wait,
                Response::Order(OrderAnswer::Failed { code }) => {
                    Stage::Report(Outcome::Failed, Some(code))
                }
                _ => Stage::Preview,
            },
            Stage::PlanEarly => {
                let invocation = PlanInvocation { run: run.clone(), early: true };
                let runner = self.runner();
                let environment = Role::Plan.restrict_for_run(&self.scene.environment, &run);
                let plan = plan_early_or_finally(&environment, invocation, &runner);
                Stage::Planned(json!(self.attempt("early plan", &name, async |_| plan.await)?))
            }
            Stage::Preview => {
                let invocation = Invocation { run: run.clone() };
                let runner = self.runner();
                let environment = Role::Preview.restrict_for_run(&self.scene.environment, &run);
                let preview = run_worker::preview::preview_on(&environment, invocation, &runner);
                Stage::Render(json!(self.attempt("preview", &name, async |_| preview.await)?))
            }
            Stage::Report(outcome, code) => self.report(&run, outcome, code)?,
            stage => {
                let answer = self.answer_of(&run, &stage)?;
                return Ok(self.after(&run, &stage, &answer));
            }
        };
        Ok((run, next))
    }

    pub(super) fn runner(&self) -> Runner {
        let now = self.clock.now();
        Runner::new(Compute::Lambda, now, Deadline::at(now + SignedDuration::from_mins(15)))
    }

    fn answer_of(&self, run: &RunReference, stage: &Stage) -> Result<Answer, Failure> {
        let role = match stage {
            Stage::Fetch => Role::Fetch,
            Stage::Plan => Role::Plan,
            Stage::Validate => Role::Validate,
            Stage::Apply => Role::Apply,
            _ => Role::Report,
        };
        let environment = &role.restrict_for_run(&self.scene.environment, run);
        let runner = self.runner();
        let name = run.run.as_str();
        let invocation = Invocation { run: run.clone() };
        let answer = match stage {
            Stage::Fetch => {
                let network = ModuleNetwork { https: self.host.clone(), reach: Reach::Networks };
                return self.attempt("fetch", name, async |hosts| {
                    run_control::fetch::fetch(environment, hosts, &network, invocation).await
                });
            }
            Stage::Render(response) => {
                let payload = json!({"render": run, "response": response});
                let response = self.dispatch("render", name, payload)?;
                let Response::Step(answer) = response else { panic!("{response:?}") };
                return Ok(answer);
            }
            Stage::Plan => self.attempt("plan", name, async |_| {
                run_worker::plan::plan_on(environment, invocation, &runner).await
            }),
            Stage::Validate => self.attempt("validate", name, async |_| {
                run_worker::validate::validate_on(environment, invocation, &runner).await
            }),
            Stage::Apply => self.attempt("apply", name, async |_| {
                run_worker::apply::apply_on(environment, invocation, &runner).await
            }),
            other => panic!("{other:?} has no answer"),
        };
        let StepAnswer::Other(answer) = answer? else { panic!("there is no long runner") };
        Ok(answer)
    }

    /// The stage that follows from a step's response.
    fn after(&self, run: &RunReference, stage: &Stage, answer: &Answer) -> (RunReference, Stage) {
        let next = match (stage, answer) {
            (Stage::Fetch, Answer::Success { run }) => planning_stage(run),
            (Stage::Fetch, Answer::Continue { .. }) => {
                Stage::Planned(json!({"answer": "continue"}))
            }
            (Stage::Plan, _) if run.mode != Mode::Drift => Stage::Planned(json!(answer)),
            (Stage::Render(_), Answer::Continue { .. }) => Stage::Check,
            (Stage::Apply, Answer::Continue { .. }) => Stage::Apply,
            (Stage::Validate, Answer::Success { .. }) => Stage::Apply,
            (Stage::Apply, Answer::Success { .. }) => Stage::Report(Outcome::Applied, None),
            (_, Answer::NothingToDo { .. }) => Stage::Report(Outcome::Planned, None),
            (_, Answer::Rejected { code, .. }) => {
                Stage::Report(Outcome::Rejected, Some(code.clone()))
            }
            (_, Answer::Failed { code, .. }) => Stage::Report(Outcome::Failed, Some(code.clone())),
            (_, Answer::Busy { until, .. }) => {
                let until = until.parse::<Timestamp>().unwrap().as_second();
                self.clock.advance((until - self.clock.seconds()).max(0));
                stage.clone()
            }
            other => panic!("{other:?}"),
        };
        // The state machine takes a reference only from functions that run no providers.
        let is_trusted = matches!(stage, Stage::Fetch | Stage::Render(_));
        (if is_trusted { answer.run() } else { run }.clone(), next)
    }

    fn report(
        &self,
        run: &RunReference,
        outcome: Outcome,
        code: Option<String>,
    ) -> Result<Stage, Failure> {
        let name = run.run.as_str();
        let commit = self.find(run).and_then(|state| Some(position(&state.commit()?.sha)));
        let mode = run.mode;
        let estate = &run.estate.0;
        self.log_event(format!("{name}, {mode} of {estate} at {commit:?}: {outcome:?} {code:?}"));
        let payload = json!({"run": run, "machine": "", "outcome": outcome, "code": code});
        if let Some(delivery) = undelivered(self.dispatch("report", name, payload)?) {
            self.machine.set(&format!("{} delivery", run.execution()), Next::Deliver(delivery));
        }
        Ok(Stage::Reported)
    }
}
