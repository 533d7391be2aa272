//! Invokes the functions in the order of `run.asl.json`. A function that dies or has a transient
//! failure is invoked again, unless the host is down for longer than the state machine retries.

use super::git::position;
use super::host::Downtime;
use super::machine::{Next, Stage};
use super::service::Service;
use aws_config::SdkConfig;
use engine_model::environment::clock::Clock;
use engine_model::environment::stop::Deadline;
use jiff::{SignedDuration, Timestamp};
use modules::Reach;
use run_control::dispatch::{Dispatcher, Response};
use run_control::fetch::module_installation::ModuleNetwork;
use run_control::notify::Delivery;
use run_control::order::OrderAnswer;
use run_control::render::RenderInvocation;
use run_model::reference::{Answer, Invocation, Mode, Outcome, RunReference};
use run_model::runner::{Compute, Runner, StepAnswer};
use run_step::error::StepError;
use run_worker::early_plan::{PlanInvocation, plan_early_or_finally};
use serde_json::{Value, json};
use vcs::host::RepositoryHosts;

/// The client repeats a read three times, so an outage of this many requests reaches its caller.
const LONG_OUTAGE: usize = 4;
/// The error of a function whose transient failure has outlasted its retries.
const UNAVAILABLE: &str = "Unavailable";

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
        Stage::PlanEarly | Stage::RenderEarly(_) => Next::Run(run, Stage::Wait),
        Stage::Report(outcome, _) if outcome != Outcome::Waiting => Next::Nothing,
        Stage::FollowUp => Next::Nothing,
        _ => Next::Run(run, Stage::Report(Outcome::Failed, Some(UNAVAILABLE.to_owned()))),
    }
}

fn undelivered(response: Response) -> Option<Delivery> {
    let Response::Outbox(response) = response else { panic!("{response:?}") };
    response.delivery
}

impl Service {
    /// Chooses an execution that is ready. Returns its name and its next step.
    pub(super) fn choose_step(&self) -> Option<(String, Next)> {
        let mut ready = self.machine.ready();
        ready.retain(|(name, _)| self.slow.as_ref() != Some(name));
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
            Next::Run(run, Stage::FollowUp) => {
                if run.mode != Mode::Plan {
                    self.order("follow_up", &run)?;
                }
                Next::Nothing
            }
            Next::Run(run, stage) => {
                let (run, stage) = self.run_step(*run, stage)?;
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
        let result = self.invoke(name, subject, function).ok_or(Failure::Retried)?;
        let downtime = self.host.lock().downtime;
        result.map_err(|error| match downtime {
            Some(Downtime::BadCredentials) => Failure::Unavailable,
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
            let environment = &self.scene.environment;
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
            Stage::Check => match self.order("check", &run)? {
                Response::PlanEarly { .. } => Stage::PlanEarly,
                Response::Order(OrderAnswer::Waiting) => Stage::Wait,
                Response::Order(OrderAnswer::Failed { code }) => {
                    Stage::Report(Outcome::Failed, Some(code))
                }
                _ if run.mode == Mode::Plan => Stage::Preview,
                _ => Stage::Plan,
            },
            Stage::PlanEarly => {
                let invocation = PlanInvocation { run: run.clone(), early: true };
                let runner = self.runner();
                let plan = plan_early_or_finally(&self.scene.environment, invocation, &runner);
                let response = json!(self.attempt("early plan", &name, async |_| plan.await)?);
                Stage::RenderEarly(response)
            }
            Stage::RenderEarly(response) => {
                let payload = json!({"render_early": run, "response": response});
                self.dispatch("early render", &name, payload)?;
                Stage::Wait
            }
            Stage::Preview => {
                let invocation = Invocation { run: run.clone() };
                let runner = self.runner();
                let preview =
                    run_worker::preview::preview_on(&self.scene.environment, invocation, &runner);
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
        let environment = &self.scene.environment;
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
                let invocation = RenderInvocation { run: run.clone(), response: response.clone() };
                return self.attempt("render", name, async |hosts| {
                    let rendered =
                        run_control::render::render(environment, invocation, Some(hosts));
                    Ok(rendered.await?.answer)
                });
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
            (Stage::Fetch, Answer::Success { .. }) => Stage::Check,
            (Stage::Plan, Answer::Success { .. } | Answer::ApprovalRequired { .. }) => {
                return (run.clone(), Stage::Render(json!(answer)));
            }
            (Stage::Plan | Stage::Render(_), Answer::Continue { .. }) => Stage::Check,
            (Stage::Apply, Answer::Continue { .. }) => Stage::Apply,
            (Stage::Render(_), Answer::Success { .. }) => Stage::Validate,
            (Stage::Validate, Answer::Success { .. }) => Stage::Apply,
            (Stage::Apply, Answer::Success { .. }) => Stage::Report(Outcome::Applied, None),
            (_, Answer::ApprovalRequired { .. }) => Stage::Report(Outcome::Waiting, None),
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
        (answer.run().clone(), next)
    }

    fn report(
        &self,
        run: &RunReference,
        outcome: Outcome,
        code: Option<String>,
    ) -> Result<Stage, Failure> {
        let name = run.run.as_str();
        let commit = self.state(run).commit().map(|commit| position(&commit.sha));
        let mode = run.mode;
        let estate = &run.estate.0;
        self.log_event(format!("{name}, {mode} of {estate} at {commit:?}: {outcome:?} {code:?}"));
        let waits = outcome == Outcome::Waiting;
        let payload = json!({
            "run": run, "machine": "", "outcome": outcome, "code": code,
            "task_token": waits.then_some(name),
        });
        if let Some(delivery) = undelivered(self.dispatch("report", name, payload)?) {
            self.machine.set(&format!("{name} delivery"), Next::Deliver(delivery));
        }
        // The function ends the wait of a stopped run through its task token.
        if let Some(stopped) =
            self.machine.outcome(name).filter(|stopped| waits && *stopped != outcome)
        {
            return Ok(Stage::Report(stopped, None));
        }
        Ok(if waits { Stage::WaitingForApproval } else { Stage::FollowUp })
    }
}
