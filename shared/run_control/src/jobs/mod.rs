//! Leads an execution through the jobs that the board has for it. It ends when there is none.

mod ending;
mod planning;

use crate::notify::NotifyError;
use crate::notify::Outbox;
use crate::order::admitting::admit;
use crate::order::client::{BoardClient, job_reference, planning_sender};
use crate::order::describing::describe;
use crate::render::{RenderInvocation, planned, render, signed};
use crate::shared_refs::SharedRefs;
use crate::warming::Warmer;
use crate::{report, usage};
use aws_config::SdkConfig;
use run_model::board::{Board, Job, News, PlanDigest, Task, Tick, View};
use run_model::hold::HoldReason;
use run_model::kind::RunKind;
use run_model::origin::{Admission, Origin};
use run_model::placement::Placement;
use run_model::reference::{Answer, Invocation, Outcome, RunReference};
use run_model::run::lifecycle::{Event, Turn};
use run_model::runner::StepName;
use run_model::status::Status;
use run_step::environment::function::FunctionEnvironment;
use run_step::error::StepError;
use run_step::step::step;
use run_store::rendering::Rendering;
use run_store::states::{RunStateError, RunStates};
use run_store::tally::EventKind;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use state_machine::executions::Executions;
use vcs::host::RepositoryHosts;
use vcs::repository::Repositories;

/// Asks what an execution of a run that may apply does first.
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct BeginInvocation {
    pub begin: RunReference,
    /// The ARN of the state machine.
    pub machine: String,
}

/// Asks what it does after a plan.
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct PlannedInvocation {
    pub planned: RunReference,
    /// The response of the `plan` function, which is untrusted.
    pub response: Value,
    pub machine: String,
}

/// The next state of an execution.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "answer", rename_all = "snake_case")]
pub enum JobAnswer {
    Fetch {
        run: RunReference,
    },
    Plan {
        run: RunReference,
    },
    Validate {
        run: RunReference,
    },
    /// The plan has just been made, and in one invocation. The checks of `apply` then fit into one
    /// too, so a separate validation would only repeat them.
    Apply {
        run: RunReference,
    },
    /// The run is to be reported.
    Ended {
        run: RunReference,
        outcome: Outcome,
        code: Option<String>,
    },
    /// The execution ends, because the run waits for a person.
    AwaitsApproval {
        run: RunReference,
    },
    /// The run waits for other runs, or another execution has it.
    Done,
}

impl JobAnswer {
    /// `None` if the step has succeeded.
    fn unless_success(answer: Answer) -> Option<JobAnswer> {
        let (run, outcome, code) = match answer {
            Answer::NothingToDo { run } => (run, Outcome::Planned, None),
            Answer::Rejected { run, code } => (run, Outcome::Rejected, Some(code)),
            Answer::Failed { run, code } => (run, Outcome::Failed, Some(code)),
            _ => return None,
        };
        Some(JobAnswer::Ended { run, outcome, code })
    }
}

/// See [`Dispatcher`](crate::dispatch::Dispatcher).
#[derive(Clone, Copy)]
pub(crate) struct Services<'a> {
    pub(crate) environment: &'a FunctionEnvironment,
    pub(crate) hosts: &'a RepositoryHosts,
    pub(crate) repositories: &'a dyn Repositories,
    pub(crate) executions: &'a dyn Executions,
    pub(crate) sdk: &'a SdkConfig,
    pub(crate) api: Option<&'a str>,
}

/// One invocation of `report` for a run that may apply.
pub(crate) struct Jobs<'a> {
    pub(crate) services: Services<'a>,
    pub(crate) states: &'a RunStates,
    pub(crate) outbox: &'a Outbox,
    /// The notifications that have failed, which do not affect the run.
    pub(crate) failures: Vec<NotifyError>,
}

impl<'a> Jobs<'a> {
    fn client(&self, run: &RunReference, sender: String) -> BoardClient<'a> {
        let Services { environment, hosts, executions, .. } = self.services;
        BoardClient::new(environment, self.states, &hosts.deployment, executions, sender)
            .as_execution(run.execution())
    }

    pub(crate) async fn begin(&mut self, run: RunReference) -> Result<JobAnswer, StepError> {
        let environment = self.services.environment;
        let client = &self.client(&run, format!("{} begin", run.execution()));
        let call = Invocation { run: run.clone() };
        let mut board = match client.open_for(Some(&run.estate)).await.map_err(StepError::from) {
            Ok(board) => board,
            Err(error) => {
                let answer = step(environment, call, async |_| Err(error)).await?;
                return Ok(JobAnswer::unless_success(answer).unwrap_or(JobAnswer::Done));
            }
        };
        if !board.has_run(&run.estate, &run.run) {
            if run.job.is_some() {
                return Ok(JobAnswer::Done);
            }
            let repositories = self.services.repositories;
            let repositories = &SharedRefs { repositories, states: self.states.clone() };
            let admitting = step(environment, call, async |step| {
                Box::pin(admit(client, repositories, step, &mut board)).await
            });
            if let Some(end) = JobAnswer::unless_success(Box::pin(admitting).await?) {
                return Ok(end);
            }
            if !board.has_run(&run.estate, &run.run) {
                return self.begin_without_board(run).await;
            }
        }
        Box::pin(self.follow(client, board, run, None)).await
    }

    /// A run of a `read_only` estate only plans.
    async fn begin_without_board(&mut self, run: RunReference) -> Result<JobAnswer, StepError> {
        let settings = self.services.hosts.deployment.estate(&run.estate.0);
        if !settings.is_ok_and(|settings| settings.read_only) {
            return Ok(JobAnswer::Done);
        }
        self.failures.extend(Box::pin(self.outbox.record_order(&run, EventKind::Admitted)).await?);
        Ok(JobAnswer::Fetch { run })
    }

    pub(crate) async fn planned(
        &mut self,
        run: RunReference,
        response: &Value,
    ) -> Result<JobAnswer, StepError> {
        let Services { environment, hosts, .. } = self.services;
        let call = Invocation { run: run.clone() };
        let Some(own) = &run.job else { return self.planned_without_board(call, response).await };
        let client = &self.client(&run, planning_sender(&run));
        let mut board = client.open().await?;
        let job = board.job_of(run.execution());
        let mut new_plan = None;
        if let Some(job) = job.filter(|job| u64::from(job.id.number) == own.number) {
            let mut news = Vec::new();
            let rendering = step(environment, call, async |step| {
                news = Box::pin(planned::news(step, hosts, &board, &job.id, response)).await?;
                if !step.state.progress.ran_on.iter().any(|place| place.compute.is_long()) {
                    new_plan = Some(job.id.number);
                }
                Ok(Answer::Success { run: step.run.clone() })
            });
            if let Some(end) = JobAnswer::unless_success(Box::pin(rendering).await?) {
                return Ok(end);
            }
            board = client.submit(&news).await?;
        }
        Box::pin(self.follow(client, board, run, new_plan)).await
    }

    async fn planned_without_board(
        &self,
        call: Invocation,
        response: &Value,
    ) -> Result<JobAnswer, StepError> {
        let concluding = step(self.services.environment, call, async |step| {
            usage::after_plan(step, Tick::default()).await?;
            let run = step.run.clone();
            let code = step.state.progress.code.clone().unwrap_or_default();
            Ok(match response["answer"].as_str() {
                Some("nothing_to_do") => Answer::NothingToDo { run },
                Some("rejected") => Answer::Rejected { run, code },
                Some("failed") => Answer::Failed { run, code },
                // The estate is no longer `read_only`, and the board gives it another run.
                _ => Answer::Failed { run, code: run_model::codes::SUPERSEDED.to_owned() },
            })
        });
        Ok(JobAnswer::unless_success(Box::pin(concluding).await?).unwrap_or(JobAnswer::Done))
    }

    /// Begins the execution's job. `new_plan` is the job whose plan it has just made, if that took
    /// one invocation.
    async fn follow(
        &mut self,
        client: &BoardClient<'_>,
        mut board: Board,
        run: RunReference,
        new_plan: Option<Tick>,
    ) -> Result<JobAnswer, StepError> {
        loop {
            let Some(job) = board.job_of(run.execution()) else {
                return Box::pin(self.leave(client, &board, &run)).await;
            };
            let news = match &job.task {
                Task::Plan { is_early, .. } => {
                    match Box::pin(self.begin_plan(client, &board, &job, *is_early)).await? {
                        planning::Start::Step(answer) => return Ok(*answer),
                        planning::Start::Needless(news) => news,
                    }
                }
                Task::Apply { digest, .. } => {
                    return Box::pin(self.begin_apply(&job, digest, new_plan)).await;
                }
                Task::Report(outcome) => match client.find(&run.estate, &run.run).await? {
                    Some(state) => {
                        let (outcome, code) = ending::reported(*outcome, &state);
                        let job = Some(job_reference(&job));
                        let run = RunReference { job, ..state.reference() };
                        return Ok(JobAnswer::Ended { run, outcome, code });
                    }
                    // No person has heard of this run.
                    None => vec![News::Reported { run: run.run.clone() }],
                },
            };
            board = client.submit(&news).await?;
        }
    }

    /// The rendering of a run's signed plan. A run that applies an earlier plan gets its own here.
    async fn rendering(&self, run: &RunReference) -> Result<Result<Rendering, Answer>, StepError> {
        if let Some(rendering) = self.states.recall_rendering(&run.estate, &run.run).await? {
            return Ok(Ok(rendering));
        }
        let invocation = RenderInvocation { run: run.clone(), response: Value::Null };
        let answer = Box::pin(render(self.services.environment, invocation)).await?;
        Ok(self.states.recall_rendering(&run.estate, &run.run).await?.ok_or(answer))
    }

    /// Copies the admission into the run's origin, where `apply` requires it.
    async fn begin_apply(
        &mut self,
        job: &Job,
        digest: &PlanDigest,
        new_plan: Option<Tick>,
    ) -> Result<JobAnswer, StepError> {
        let estate = &job.id.estate;
        let id = &job.id.run;
        let state = self.states.read_run(estate, id).await?;
        let mut run = RunReference { job: Some(job_reference(job)), ..state.reference() };
        let rendering = match self.rendering(&run).await? {
            Ok(rendering) => rendering,
            Err(answer) => return Ok(JobAnswer::unless_success(answer).unwrap_or(JobAnswer::Done)),
        };
        let on_board = rendering.on_board.filter(|saved| saved.plan.digest == *digest);
        let (plan, on_board) = rendering.plan.zip(on_board).ok_or(StepError::Mismatched)?;
        let is_new = new_plan == Some(on_board.job);
        if !is_new && rendering.changes.destroy > 0 && may_lack_hold(&state.request) {
            let call = Invocation { run: run.clone() };
            let comparing = step(self.services.environment, call, async |step| {
                Box::pin(signed::compare_again(step, &plan)).await
            });
            if let Some(end) = JobAnswer::unless_success(Box::pin(comparing).await?) {
                return Ok(end);
            }
        }
        let admission = Admission::Plan(plan.plan_digest.clone());
        let admit = |origin: &mut Origin| origin.admission = admission.clone();
        run.bundle = self.states.change_origin(estate, id, admit).await?.archive;
        run.plan = Some(plan);
        if is_new {
            return Ok(JobAnswer::Apply { run });
        }
        let warmer = Warmer::new(self.services.environment, estate, rendering.lock_file);
        let placing = self.states.handle(estate, id, &Event::Placed(Turn::Admitted));
        let (placed, ()) = futures::join!(placing, warmer.warm_later(StepName::Apply));
        match placed {
            Ok(_) | Err(RunStateError::Ended { .. }) => Ok(JobAnswer::Validate { run }),
            Err(error) => Err(error.into()),
        }
    }

    /// Records what a run without a job waits for, and tells people.
    async fn leave(
        &mut self,
        client: &BoardClient<'_>,
        board: &Board,
        run: &RunReference,
    ) -> Result<JobAnswer, StepError> {
        let Services { environment, hosts, sdk, api, .. } = self.services;
        let estate = &run.estate;
        let id = &run.run;
        let view = View::new(board);
        if board.has_job(estate, id) || view.run(estate, id).is_none() {
            return Ok(JobAnswer::Done);
        }
        let Some(mut state) = client.ensure_run(&view, estate, id).await? else {
            return Ok(JobAnswer::Done);
        };
        if state.cancelled_by().is_some() {
            client.submit(&[News::Declined { estate: estate.clone(), run: id.clone() }]).await?;
            return Ok(JobAnswer::Done);
        }
        let Some(placement) = Placement::new(&view, &hosts.deployment, &state.request) else {
            return Ok(JobAnswer::Done);
        };
        if state.kind() == RunKind::SavedPlan && self.rendering(&state.reference()).await?.is_err()
        {
            client.submit(&[News::Expired { estate: estate.clone(), run: id.clone() }]).await?;
            return Ok(JobAnswer::Done);
        }
        let placed = async {
            let history = self.states.history(&hosts.deployment, estate).await?;
            describe(self.states, &hosts.deployment, history.on(&view), &mut state).await?;
            self.states.handle(estate, id, &Event::Placed(placement.turn)).await
        };
        let placed = match placed.await {
            Err(RunStateError::Ended { .. }) => return Ok(JobAnswer::Done),
            placed => placed?.state,
        };
        let outbox = self.outbox;
        let run = &placed.reference();
        if placed.status() == Status::WaitingForApproval {
            let ask = |stored: &mut Option<Rendering>| {
                stored.iter_mut().for_each(|rendering| rendering.needs_approval = true);
            };
            let rendering = self.states.change_rendering(estate, id, ask).await?;
            let state = self.states.with_rendering(placed).await?;
            let recipients = async |state| outbox.recipients(sdk, &state).await;
            let reported = Box::pin(report::notify(environment, state, api, recipients)).await?;
            self.failures.extend(reported.failures);
            if let Some(rendering) = rendering {
                let warmer = Warmer::new(environment, estate, rendering.lock_file);
                warmer.warm_later(StepName::Validate).await;
            }
            return Ok(JobAnswer::AwaitsApproval { run: run.clone() });
        }
        if let Some(other) = &placed.progress.waiting_for {
            tracing::info!(other_estate = %other.estate.0, "the run waits for another");
        }
        // A run counts as held only after its early plan, so that the batched comment has that.
        self.failures.extend(Box::pin(outbox.present_early_plan(environment, run)).await?);
        self.failures.extend(Box::pin(outbox.record_order(run, EventKind::Held)).await?);
        self.failures.extend(Box::pin(outbox.refresh_carried(&state)).await);
        Ok(JobAnswer::Done)
    }
}

/// Whether a run's own plan is not admitted yet, and was not held for destroying a shared object.
fn may_lack_hold(origin: &Origin) -> bool {
    origin.admission == Admission::Pending
        && origin.kind() != RunKind::SavedPlan
        && !origin.hold.contains(&HoldReason::DestroysShared)
}
