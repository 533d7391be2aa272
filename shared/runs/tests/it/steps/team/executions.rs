//! Invokes the functions in the order of `run.asl.json`. A function that dies or has a transient failure is invoked again.

use super::Team;
use super::git::{position, sha};
use super::machine::{Next, Stage};
use aws_config::SdkConfig;
use engine_model::environment::clock::Clock;
use engine_model::environment::stop::Deadline;
use jiff::{SignedDuration, Timestamp};
use modules::Reach;
use run_control::dispatch::{Dispatcher, Response};
use run_control::fetch::module_installation::ModuleNetwork;
use run_control::notify::{Delivery, Outbox};
use run_control::order::{Coordinator, OrderAnswer};
use run_control::render::RenderInvocation;
use run_model::reference::{Answer, Invocation, Mode, Outcome, ReportInvocation, RunReference};
use run_model::runner::{Compute, Runner, StepAnswer};
use run_step::error::StepError;
use run_worker::early_plan::{PlanInvocation, plan_early_or_finally};
use serde_json::{Value, json};
use vcs::host::RepositoryHosts;

/// The client repeats a read three times, so an outage of this many requests reaches its caller.
const LONG_OUTAGE: usize = 4;

impl Team {
    /// Takes the next step of an execution that is ready. Returns whether there was one.
    pub(super) fn step(&mut self) -> bool {
        let mut ready = self.machine.ready();
        ready.retain(|(name, _)| self.slow.as_ref() != Some(name));
        // Time passes for a delayed message only if nothing else is left to do.
        let due = |next: &Next| match next {
            Next::Deliver(it) => it.at.parse::<Timestamp>().unwrap().as_second(),
            _ => 0,
        };
        let Some(first) = ready.iter().map(|(_, next)| due(next)).min() else { return false };
        self.clock.advance((first - self.clock.seconds()).max(0));
        ready.retain(|(_, next)| due(next) <= self.clock.seconds());
        let (name, next) = ready.swap_remove(self.pick(ready.len()));
        self.clock.advance(i64::from(self.pick(4) == 0));
        let failures = if self.fails(6) { [1, LONG_OUTAGE][self.pick(2)] } else { 0 };
        let first = self.host.lock().requests + 1 + self.pick(4);
        self.host.lock().outage = first..first + failures;
        match next {
            Next::Run(run, stage) => {
                if matches!(stage, Stage::Render(_)) && run.mode == Mode::Deploy {
                    self.oracle.rendering(&self.describe(&run));
                }
                if let Some((run, stage)) = self.run_step(*run, stage) {
                    self.machine.set(&name, Next::Run(Box::new(run), stage));
                }
            }
            Next::Reconcile(request) => self.reconcile(&name, &request),
            Next::Deliver(delivery) => self.send_stored(&name, &delivery),
            Next::Nothing => {}
        }
        if failures > 0 && self.host.lock().requests >= first {
            self.note(format!("the host has failed up to {failures} requests of {name}"));
        }
        self.oracle.check_statuses();
        true
    }

    /// `None` if the function has to be invoked again.
    fn attempt<T>(
        &self,
        name: &'static str,
        subject: &str,
        function: impl AsyncFnOnce(&RepositoryHosts) -> Result<T, StepError>,
    ) -> Option<T> {
        let environment = &self.scene.environment;
        let function = async {
            let hosts = RepositoryHosts {
                deployment: environment.deployment().await?,
                secrets: self.machine.clone(),
                https: self.host.clone(),
                clock: environment.clock.clone(),
            };
            function(&hosts).await
        };
        let result = self.invoke(name, subject, function)?;
        result
            .inspect_err(|error| assert!(error.is_retryable(), "{name} of {subject}: {error}"))
            .ok()
    }

    fn reconcile(&self, name: &str, request: &Value) {
        let payload = serde_json::from_value(json!({"reconcile": request, "machine": ""})).unwrap();
        let reconciled = self.attempt("reconcile", name, async |hosts| {
            let coordinator = Coordinator::open(&self.scene.environment, &*self.machine).await?;
            coordinator.with_repositories(hosts).reconcile(payload).await
        });
        if reconciled.is_some() {
            self.machine.set(name, Next::Nothing);
        }
    }

    fn send_stored(&self, name: &str, delivery: &Delivery) {
        let rest = self.attempt("deliver", name, async |hosts| {
            let outbox = Outbox::open(&self.scene.environment, hosts).await?.batching();
            outbox.deliver(delivery).await?;
            outbox.start_executions(&*self.machine).await;
            Ok(outbox.response(None).delivery)
        });
        if let Some(rest) = rest {
            self.machine.set(name, rest.map_or(Next::Nothing, Next::Deliver));
        }
    }

    fn order(&self, order: &'static str, run: &RunReference) -> Option<Response> {
        self.dispatch(
            order,
            run,
            json!({"order": order, "run": run, "machine": "", "task_token": run.run}),
        )
    }

    fn dispatch(&self, name: &'static str, run: &RunReference, payload: Value) -> Option<Response> {
        self.attempt(name, run.run.as_str(), async |hosts| {
            let (environment, sdk) = (&self.scene.environment, &SdkConfig::builder().build());
            let (repositories, executions) = (hosts, &*self.machine);
            let dispatcher =
                Dispatcher { environment, hosts, repositories, executions, sdk, api: None };
            Ok(dispatcher.handle(serde_json::from_value(payload).unwrap()).await?.0)
        })
    }

    /// Runs one step of a run. Returns the next stage, or `None` if the step has to be repeated or has set the next stage itself.
    fn run_step(&mut self, run: RunReference, stage: Stage) -> Option<(RunReference, Stage)> {
        let name = run.run.to_string();
        let next = match stage {
            Stage::Check => match self.order("check", &run)? {
                Response::PlanEarly { .. } => Stage::PlanEarly,
                Response::Order(OrderAnswer::Waiting) => Stage::Wait,
                Response::Order(OrderAnswer::Failed { code }) => {
                    Stage::Report(Outcome::Failed, Some(code))
                }
                _ => {
                    self.oracle.admitted(&self.describe(&run));
                    Stage::Plan
                }
            },
            Stage::PlanEarly => {
                let (invocation, runner) =
                    (PlanInvocation { run: run.clone(), early: true }, self.runner());
                let plan = plan_early_or_finally(&self.scene.environment, invocation, &runner);
                let response = json!(self.attempt("early plan", &name, async |_| plan.await)?);
                self.oracle.planned(&self.describe(&run));
                Stage::RenderEarly(response)
            }
            Stage::RenderEarly(response) => {
                self.dispatch(
                    "early render",
                    &run,
                    json!({"render_early": run, "response": response}),
                )?;
                Stage::Wait
            }
            Stage::Wait => {
                self.machine.set(&name, Next::Run(Box::new(run.clone()), Stage::WaitingForRun));
                return self.order("wait", &run).is_none().then_some((run, Stage::Wait));
            }
            Stage::Preview => {
                let (invocation, runner) = (Invocation { run: run.clone() }, self.runner());
                let preview =
                    run_worker::preview::preview_on(&self.scene.environment, invocation, &runner);
                Stage::Render(json!(self.attempt("preview", &name, async |_| preview.await)?))
            }
            Stage::Report(outcome, code) => self.report(&run, outcome, code)?,
            Stage::FollowUp => {
                if run.mode != Mode::Plan {
                    self.order("follow_up", &run)?;
                }
                self.machine.set(&name, Next::Nothing);
                return None;
            }
            stage => {
                let answer = self.answer_of(&run, &stage)?;
                return Some(self.after(&run, &stage, &answer));
            }
        };
        Some((run, next))
    }

    pub(super) fn runner(&self) -> Runner {
        let now = self.clock.now();
        Runner::new(Compute::Lambda, now, Deadline::at(now + SignedDuration::from_mins(15)))
    }

    fn answer_of(&self, run: &RunReference, stage: &Stage) -> Option<Answer> {
        let (environment, runner, name) =
            (&self.scene.environment, self.runner(), run.run.as_str());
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
                    run_control::render::render(environment, invocation, Some(hosts)).await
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
        Some(answer)
    }

    /// The stage that follows from a step's response.
    fn after(
        &mut self,
        run: &RunReference,
        stage: &Stage,
        answer: &Answer,
    ) -> (RunReference, Stage) {
        let next = match (stage, answer) {
            (Stage::Fetch, Answer::Success { .. }) if run.mode == Mode::Plan => Stage::Preview,
            (Stage::Fetch, Answer::Success { .. }) => Stage::Check,
            (Stage::Plan, Answer::Success { .. } | Answer::ApprovalRequired { .. }) => {
                self.oracle.planned(&self.describe(run));
                return (run.clone(), Stage::Render(json!(answer)));
            }
            (Stage::Plan, Answer::NothingToDo { .. }) => {
                self.oracle.unchanged(&self.describe(run));
                Stage::Report(Outcome::Planned, None)
            }
            (Stage::Render(_), Answer::Success { .. }) => Stage::Validate,
            (Stage::Validate, Answer::Success { .. }) => Stage::Apply,
            (Stage::Apply, Answer::Success { .. }) => {
                let applied = self.describe(run);
                let list = self.get("/runs", applied.estate);
                let shown = list["runs"]
                    .as_array()
                    .unwrap()
                    .iter()
                    .find(|it| it["run"] == *applied.id)
                    .unwrap();
                assert_eq!(
                    shown["commit"]["sha"],
                    sha(applied.commit),
                    "the list lacks the commit of {applied:?}"
                );
                self.oracle.applied(&applied, !shown["rollback_of"].is_null());
                Stage::Report(Outcome::Applied, None)
            }
            (_, Answer::ApprovalRequired { .. }) => {
                self.oracle.presenting(run.run.as_str(), self.clock.seconds());
                Stage::Report(Outcome::Waiting, None)
            }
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
        if *stage == Stage::Fetch {
            self.oracle.fetched(run.run.as_str());
        }
        (answer.run().clone(), next)
    }

    fn report(&self, run: &RunReference, outcome: Outcome, code: Option<String>) -> Option<Stage> {
        let (environment, name) = (&self.scene.environment, run.run.as_str());
        let commit = self.state(run).commit().map(|it| position(&it.sha));
        let (mode, estate) = (run.mode, &run.estate.0);
        self.note(format!("{name}, {mode} of {estate} at {commit:?}: {outcome:?} {code:?}"));
        let waits = outcome == Outcome::Waiting;
        let task_token = waits.then(|| name.to_owned());
        let invocation = ReportInvocation { run: run.clone(), outcome, code, task_token };
        self.attempt("report", name, async |hosts| {
            let (outbox, sdk) =
                (Outbox::open(environment, hosts).await?.batching(), SdkConfig::builder().build());
            let recipients = async |state| outbox.recipients(&sdk, &state).await;
            match run_control::report::report(environment, invocation, None, recipients).await {
                Err(StepError::Superseded { .. }) => {
                    return Ok(Stage::Report(Outcome::Superseded, None));
                }
                reported => drop(reported?),
            }
            outbox.start_executions(&*self.machine).await;
            if let Some(delivery) = outbox.response(None).delivery {
                self.machine.set(&format!("{name} delivery"), Next::Deliver(delivery));
            }
            Ok(if waits { Stage::WaitingForApproval } else { Stage::FollowUp })
        })
    }
}
