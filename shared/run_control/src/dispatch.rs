//! Routes each request that the state machine sends to the `report` Lambda function to its handler.
//! `plumb serve` uses the same code.

use crate::build_quota::{RefusalInvocation, after_refusal};
use crate::effects::end_wait;
use crate::notify::{DeliveryInvocation, NotifyError, Outbox, OutboxResponse, listeners};
use crate::order::{
    Coordinator, OrderAction, OrderAnswer, OrderInvocation, ReconcileInvocation, StartInvocation,
    Starter,
};
use crate::render::{
    EarlyRenderInvocation, RenderInvocation, Rendered, render, render_early, wants_early_plan,
};
use crate::report::report;
use crate::sweep::report_sweep;
use crate::trial;
use crate::window::{WindowAnswer, WindowInvocation, Windows};
use aws_config::SdkConfig;
use run_model::reference::{Answer, Mode, Outcome, ReportInvocation, RunReference};
use run_model::runner::StepAnswer;
use run_model::sweep::{SweepAnswer, SweepEnd, SweepInvocation};
use run_model::trial::is_trial;
use run_step::environment::function::FunctionEnvironment;
use run_step::error::StepError;
use run_step::logging::{self, Subject};
use run_store::tally::EventKind;
use serde::{Deserialize, Serialize};
use state_machine::executions::Executions;
use vcs::host::RepositoryHosts;
use vcs::repository::Repositories;

#[derive(Debug, Deserialize)]
#[serde(
    untagged,
    expecting = "expected {announce}, {render, response}, {render_early, response}, {order, run}, {run, outcome}, {run, step, refusal}, {drift}, {delivery}, {window}, {reconcile} or {start_runs} from the state machine"
)]
pub enum Request {
    Announce(AnnounceInvocation),
    Render(RenderInvocation),
    RenderEarly(EarlyRenderInvocation),
    Order(OrderInvocation),
    Report(ReportInvocation),
    Sweep(SweepInvocation),
    Delivery(DeliveryInvocation),
    Window(WindowInvocation),
    Reconcile(ReconcileInvocation),
    StartRuns(StartInvocation),
    Refusal(RefusalInvocation),
}

/// The request to give the commit of a preview its pending status.
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct AnnounceInvocation {
    pub announce: RunReference,
    /// The ARN of the state machine.
    machine: String,
}

/// The step that compares branches with their estates every five minutes.
pub const CHECK_BRANCHES: &str = "check branches";

impl Request {
    pub fn subject(&self) -> Subject {
        match self {
            Request::Announce(request) => {
                Subject::for_run("set the pending status", &request.announce)
            }
            Request::Render(RenderInvocation { run, .. })
            | Request::RenderEarly(EarlyRenderInvocation { run, .. }) => {
                Subject::for_step("render", run)
            }
            Request::Order(OrderInvocation { order, run, .. }) => {
                let step = match order {
                    OrderAction::Check => "check upstream estates",
                    OrderAction::Wait => "wait for an upstream estate",
                    OrderAction::FollowUp => "follow up",
                };
                Subject::for_run(step, run)
            }
            Request::Report(request) => Subject::for_step("report", &request.run),
            Request::Sweep(request) => {
                Subject::for_task("report the drift scan", &request.drift.id)
            }
            Request::Delivery(request) => {
                Subject::for_task("deliver a message", &request.delivery.id)
            }
            Request::Window(WindowInvocation { window, .. }) => Subject {
                estate: Some(window.estate.0.to_string()),
                ..Subject::for_task("collect events", &window.id)
            },
            Request::Reconcile(request) => Subject::for_task(CHECK_BRANCHES, &request.reconcile.id),
            Request::StartRuns(request) => {
                Subject::for_task("start the affected estates", &request.start_runs)
            }
            Request::Refusal(request) => Subject::for_run("handle a refused build", &request.run),
        }
    }

    /// The ARN of the state machine, if the request may start or wake executions.
    pub fn machine(&self) -> Option<&str> {
        match self {
            Request::Order(OrderInvocation { machine, .. })
            | Request::Announce(AnnounceInvocation { machine, .. })
            | Request::Window(WindowInvocation { machine, .. })
            | Request::StartRuns(StartInvocation { machine, .. })
            | Request::Reconcile(ReconcileInvocation { machine, .. }) => Some(machine),
            Request::Report(ReportInvocation { machine, .. })
            | Request::Delivery(DeliveryInvocation { machine, .. }) => machine.as_deref(),
            Request::Render(_)
            | Request::RenderEarly(_)
            | Request::Sweep(_)
            | Request::Refusal(_) => None,
        }
    }
}

#[derive(Debug, Serialize)]
#[serde(untagged)]
pub enum Response {
    Step(Answer),
    /// The plan needs an approval, for which the state machine waits this long.
    AwaitApproval {
        #[serde(flatten)]
        answer: Answer,
        wait_seconds: i64,
    },
    /// The plan needs no separate validation.
    ApplyAtOnce {
        #[serde(flatten)]
        answer: Answer,
        apply_at_once: bool,
    },
    Order(OrderAnswer),
    /// The run has to wait for other estates. The flag tells the state machine to make a
    /// provisional plan meanwhile, which a person can approve in advance.
    PlanEarly {
        #[serde(flatten)]
        answer: OrderAnswer,
        plan_early: bool,
    },
    Outbox(OutboxResponse),
    Sweep(SweepAnswer),
    Window(WindowAnswer),
    Refusal(StepAnswer),
}

impl Response {
    pub fn outcome(&self) -> logging::Outcome {
        use logging::Outcome;
        match self {
            Response::Step(answer)
            | Response::AwaitApproval { answer, .. }
            | Response::ApplyAtOnce { answer, .. } => Outcome::from_answer(answer),
            Response::Outbox(response) => {
                response.answer.as_ref().map_or_else(Outcome::success, Outcome::from_answer)
            }
            Response::Order(answer) | Response::PlanEarly { answer, .. } => match answer {
                OrderAnswer::Success => Outcome::success(),
                OrderAnswer::Waiting => Outcome::new("waiting"),
                OrderAnswer::Failed { code } => Outcome::new("failed").with_code(code),
            },
            Response::Sweep(SweepAnswer { answer, estates, drifted, not_checked }) => {
                let answer = if *answer == SweepEnd::Success { "success" } else { "failed" };
                let counts =
                    format!("{estates} estates, {drifted} drifted, {not_checked} not checked");
                Outcome::new(answer).with_detail(counts)
            }
            Response::Window(WindowAnswer::Success) => Outcome::success(),
            Response::Window(WindowAnswer::Waiting { until }) => {
                Outcome::new("waiting").with_detail(format!("until {until}"))
            }
            Response::Refusal(answer) => Outcome::from_step_answer(answer),
        }
    }
}

/// Handles the state machine's requests. The fields are the services whose implementations differ
/// between AWS Lambda and `plumb serve`.
pub struct Dispatcher<'a> {
    pub environment: &'a FunctionEnvironment,
    pub hosts: &'a RepositoryHosts,
    pub repositories: &'a dyn Repositories,
    pub executions: &'a dyn Executions,
    /// The configuration for SNS.
    pub sdk: &'a SdkConfig,
    /// The address of the API, for links.
    pub api: Option<&'a str>,
}

impl Dispatcher<'_> {
    /// Handles one request. Returns the response and the notifications that failed, which do not
    /// affect the run.
    ///
    /// # Errors
    /// If the state machine has to repeat the request, or a stopped run's wait cannot be ended.
    pub async fn handle(
        &self,
        request: Request,
    ) -> Result<(Response, Vec<NotifyError>), StepError> {
        let Dispatcher { environment, hosts, sdk, api, .. } = *self;
        let mut failures = Vec::new();
        let can_start = request.machine().is_some();
        // Box the futures: they are large, and a step has a limited stack.
        let response = match request {
            Request::Announce(AnnounceInvocation { announce: run, .. }) => {
                let outbox = self.outbox(can_start).await?;
                failures.extend(Box::pin(outbox.announce_preview(&run)).await?);
                failures.extend(outbox.start_executions(self.executions).await);
                Response::Order(OrderAnswer::Success)
            }
            Request::Render(invocation) => {
                let rendering = render(environment, invocation, Some(hosts));
                let Rendered { answer, is_new_and_short } = Box::pin(rendering).await?;
                match answer {
                    answer @ Answer::Success { .. } if is_new_and_short => {
                        Response::ApplyAtOnce { answer, apply_at_once: true }
                    }
                    answer @ Answer::ApprovalRequired { .. } => {
                        let wait_seconds = hosts.deployment.plan_expiry().seconds();
                        Response::AwaitApproval { answer, wait_seconds }
                    }
                    answer => Response::Step(answer),
                }
            }
            Request::RenderEarly(invocation) => {
                Response::Step(Box::pin(render_early(environment, invocation, hosts)).await?)
            }
            Request::Order(invocation) => {
                let action = invocation.order;
                let run = invocation.run.clone();
                // A run counts as held only after its early plan, so that the batched comment
                // includes that plan.
                if matches!(action, OrderAction::Wait) {
                    let outbox = self.outbox(can_start).await?;
                    failures.extend(Box::pin(outbox.present_early_plan(environment, &run)).await?);
                    failures.extend(Box::pin(outbox.record_order(&run, EventKind::Held)).await?);
                    failures.extend(outbox.start_executions(self.executions).await);
                }
                let answer = Box::pin(self.coordinator().await?.handle(invocation)).await?;
                let plan_early = answer == OrderAnswer::Waiting
                    && wants_early_plan(&environment.run_states().await?, hosts, &run).await?;
                if let Some(kind) = event_of(action, &answer, plan_early) {
                    let outbox = self.outbox(can_start).await?;
                    failures.extend(Box::pin(outbox.record_order(&run, kind)).await?);
                    failures.extend(outbox.start_executions(self.executions).await);
                }
                if plan_early {
                    Response::PlanEarly { answer, plan_early }
                } else {
                    Response::Order(answer)
                }
            }
            Request::Reconcile(invocation) => {
                Box::pin(self.coordinator().await?.reconcile(invocation)).await?;
                Response::Order(OrderAnswer::Success)
            }
            Request::StartRuns(invocation) => {
                let states = &environment.run_states().await?;
                let deployment = &hosts.deployment;
                let starter = Starter { states, deployment, executions: self.executions };
                Box::pin(starter.compare_and_start(self.repositories, &invocation)).await?;
                Response::Order(OrderAnswer::Success)
            }
            Request::Window(WindowInvocation { window, .. }) => {
                let states = environment.run_states().await?;
                let windows = Windows::new(&states, &hosts.deployment, self.executions);
                Response::Window(windows.handle(&window).await?)
            }
            Request::Refusal(invocation) => {
                Response::Refusal(Box::pin(after_refusal(environment, invocation)).await?)
            }
            Request::Report(invocation) if is_trial(&invocation.run.estate.0) => {
                Response::Step(Box::pin(trial::report(environment, invocation)).await?)
            }
            Request::Report(invocation) => {
                let outbox = self.outbox(can_start).await?;
                if invocation.run.mode == Mode::Plan {
                    let coordinator = self.coordinator().await?;
                    for next in Box::pin(coordinator.before_report(&invocation)).await? {
                        failures
                            .extend(Box::pin(outbox.announce_preview(&next.reference())).await?);
                    }
                }
                let recipients = async |state| outbox.recipients(sdk, &state).await;
                let task_token = invocation.task_token.clone();
                let waiting =
                    (invocation.outcome == Outcome::Waiting).then(|| invocation.run.clone());
                let reporting = Box::pin(report(environment, invocation, api, recipients));
                let reported = match reporting.await {
                    Ok(reported) => reported,
                    Err(error) => {
                        end_wait(self.executions, task_token.as_deref(), error).await?;
                        return Ok((Response::Outbox(outbox.response(None)), failures));
                    }
                };
                failures.extend(reported.failures);
                failures.extend(outbox.start_executions(self.executions).await);
                if let Some(run) = waiting
                    && can_start
                    && let Err(error) = Box::pin(self.coordinator().await?.after_plan(&run)).await
                {
                    tracing::warn!(%error, run = %run.run, "cannot update the order after a plan");
                }
                Response::Outbox(outbox.response(Some(reported.answer)))
            }
            Request::Delivery(invocation) => {
                let outbox = self.outbox(can_start).await?;
                failures.extend(Box::pin(outbox.deliver(&invocation.delivery)).await?);
                failures.extend(outbox.start_executions(self.executions).await);
                Response::Outbox(outbox.response(None))
            }
            Request::Sweep(invocation) => {
                let listeners = listeners(hosts, hosts.https.clone(), sdk).await;
                let reported =
                    Box::pin(report_sweep(environment, invocation, api, listeners)).await?;
                failures = reported.failures;
                Response::Sweep(reported.answer)
            }
        };
        Ok((response, failures))
    }

    /// Opens the sender of notifications. Batching the notifications of several estates needs a
    /// timer, which is an execution of the state machine, so it is turned on only if this request
    /// can start executions (`can_start`).
    async fn outbox(&self, can_start: bool) -> Result<Outbox, StepError> {
        let outbox = Outbox::open(self.environment, self.hosts).await?.linking_to(self.api);
        Ok(if can_start { outbox.batching() } else { outbox })
    }

    async fn coordinator(&self) -> Result<Coordinator<'_>, StepError> {
        let coordinator = Coordinator::open(self.environment, self.executions).await?;
        Ok(coordinator.with_repositories(self.repositories))
    }
}

/// The event to record about a run after a check of its upstream estates or after its follow-up, if
/// any. The pull request comment and the commit status for all estates are derived from these
/// events.
fn event_of(action: OrderAction, answer: &OrderAnswer, plans_early: bool) -> Option<EventKind> {
    match (action, answer) {
        (OrderAction::Check, OrderAnswer::Waiting) if plans_early => Some(EventKind::Joined),
        (OrderAction::Check, OrderAnswer::Success) => Some(EventKind::Admitted),
        (OrderAction::FollowUp, _) => Some(EventKind::Closed),
        _ => None,
    }
}
