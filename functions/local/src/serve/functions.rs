//! Runs the state machine's tasks in this process, in place of Lambda functions and CodeBuild.

use super::call::Call;
use super::confinement::ConfinedPreview;
use super::log::Log;
use super::slots::{Slot, Slots};
use super::turn::Turn;
use async_trait::async_trait;
use aws_config::SdkConfig;
use backends::StoreEnvironment;
use engine_model::environment::clock::Clock;
use engine_model::environment::stop::Deadline;
use providers::https::Https;
use records::Key;
use run_control::dispatch::{Dispatcher, Request, Response};
use run_control::jobs::JobAnswer;
use run_model::reference::{Answer, Invocation};
use run_model::runner::{Compute, Runner, StepAnswer};
use run_step::environment::function::FunctionEnvironment;
use run_step::environment::invocation_cache;
use run_step::environment::local::SecretFiles;
use run_step::error::StepError;
use run_step::logging::{self, AwsIds};
use run_store::states::RunStateError;
use run_worker::apply::apply_on;
use run_worker::early_plan::plan_early_or_finally;
use run_worker::preview::preview_on;
use run_worker::validate::validate_on;
use serde::Serialize;
use serde_json::{Value, json};
use state_machine::{LocalExecutions, Resources, TaskError, TaskRequest};
use std::borrow::Borrow;
use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::{Arc, OnceLock};
use std::time::Duration;
use tokio::runtime::Handle;
use tokio::sync::oneshot;
use vcs::clones::Clones;
use vcs::host::{AppTokens, RepositoryHosts};

/// The time limit of an invocation, the same as in Lambda.
const INVOCATION: Duration = Duration::from_secs(15 * 60);
/// The time limit of a step on the long runner, the same as in CodeBuild.
const LONG_INVOCATION: Duration = Duration::from_secs(36 * 60 * 60);

/// The label that replaces the estate's name in log lines about a drift scan.
const DRIFT: &str = "drift";
/// The stack size of a step's thread in bytes, the same as that of a Lambda function's process.
const STACK: usize = 8 << 20;

/// The local equivalent of a deployment's Lambda functions.
pub(crate) struct LocalFunctions {
    pub(crate) slots: Arc<Slots>,
    pub(crate) log: Arc<Log>,
    pub(crate) steps: Arc<Steps>,
    /// The folder of all steps' scratch folders.
    pub(crate) scratch: PathBuf,
}

/// The clients and settings that all steps share.
pub(crate) struct Steps {
    pub(crate) secrets: SecretFiles,
    /// The client for repository hosts and notification targets.
    pub(crate) https: Arc<dyn Https>,
    pub(crate) app_tokens: AppTokens,
    pub(crate) store_environment: Arc<dyn StoreEnvironment>,
    pub(crate) clock: Arc<dyn Clock>,
    pub(crate) log: Arc<Log>,
    /// The public URL of this server.
    pub(crate) api: String,
    /// The directory of each estate's root module in this clone.
    pub(crate) directories: BTreeMap<String, PathBuf>,
    /// The state machine that calls these steps. It is set before any execution starts.
    pub(crate) executions: Arc<OnceLock<LocalExecutions>>,
}

#[async_trait]
impl Resources for LocalFunctions {
    async fn perform(&self, request: TaskRequest, time: Duration) -> Result<Value, TaskError> {
        match request {
            TaskRequest::Announce { entries } => {
                for entry in entries.as_array().into_iter().flatten() {
                    self.ended(&entry["Detail"]);
                }
                Ok(json!({}))
            }
            TaskRequest::Read { key } => {
                let slot = self.slots.take().await.ok_or_else(TaskError::not_begun)?;
                let list = async {
                    let states = slot.environment.run_states().await?;
                    let key = Key::new(key.as_str()).map_err(RunStateError::from)?;
                    Ok::<_, StepError>(states.listed_runs(&key).await?)
                };
                let list = list.await.map_err(|error| {
                    self.log.line(&format!("Failed to read the list {key}: {error}"));
                    TaskError::no_list()
                })?;
                Ok(serde_json::to_value(list).unwrap_or_default())
            }
            TaskRequest::Invoke { function, payload } => {
                let call = Call::parse(&function, payload).map_err(|error| {
                    self.log.line(&format!("Failed to invoke {function}: {error}"));
                    TaskError("Unavailable".to_owned())
                })?;
                let call = call.ok_or(TaskError("Lambda.ResourceNotFoundException".to_owned()))?;
                // A step that waits for its turn uses neither a slot nor its time.
                let turn = match call.needs_turn_of() {
                    Some(estate) => Some(Turn::take(&self.scratch, estate).await),
                    None => None,
                };
                let slot = self.slots.take().await.ok_or_else(TaskError::not_begun)?;
                let invoked = self.invoked(slot, turn, function, call);
                let answer = tokio::time::timeout(time, invoked).await;
                let error = match answer.map_err(|_| TaskError::late())?? {
                    Ok(Some(answer)) => return Ok(answer),
                    Ok(None) => "Lambda.ResourceNotFoundException",
                    Err(StepError::Cancelled { .. }) => "Cancelled",
                    Err(StepError::Superseded { .. }) => "Superseded",
                    Err(_) => "Unavailable",
                };
                Err(TaskError(error.to_owned()))
            }
        }
    }

    /// Shutdown waits for an apply, which hands over cleanly, and for a report, which must not be
    /// sent in part. The other steps change nothing and can be abandoned.
    fn may_be_left(&self, request: &TaskRequest) -> bool {
        let stays = ["ApplyFunction", "ApplyLongRunner", "ReportFunction"];
        let TaskRequest::Invoke { function, .. } = request else { return true };
        !stays.contains(&function.as_str())
    }
}

impl LocalFunctions {
    /// Runs a step in its own thread, as Lambda would in its own process. Dropping the returned
    /// future cancels the step.
    async fn invoked(
        &self,
        slot: Slot,
        turn: Option<Turn>,
        function: String,
        call: Call,
    ) -> Result<Result<Option<Value>, StepError>, TaskError> {
        let steps = self.steps.clone();
        let runtime = Handle::current();
        let (done, answer) = oneshot::channel();
        let (_waiting, nobody_waits) = oneshot::channel::<()>();
        let work = move || {
            let in_turn = turn.as_ref().map(|turn| turn.environment(&slot.environment));
            let environment = in_turn.as_ref().unwrap_or(&slot.environment);
            let answer = runtime.block_on(async {
                tokio::select! {
                    answer = steps.invoke(environment, &function, call) => Some(answer),
                    _ = nobody_waits => None,
                }
            });
            drop(turn);
            drop(slot);
            if let Some(answer) = answer {
                let _ = done.send(answer);
            }
        };
        let thread = std::thread::Builder::new().name("step".to_owned()).stack_size(STACK);
        thread.spawn(work).map_err(|_| TaskError("Lambda.ServiceException".to_owned()))?;
        answer.await.map_err(|_| TaskError::panicked())
    }

    /// Logs the event that a run or a drift scan publishes when it ends.
    fn ended(&self, detail: &Value) {
        if let Some(sweep) = detail["drift"].as_str() {
            let [estates, drifted, not_checked] = ["estates", "drifted", "not_checked"]
                .map(|name| detail[name].as_u64().map_or("?".to_owned(), |n| n.to_string()));
            return self.log.for_run(
                DRIFT,
                sweep,
                &format!("ended: {drifted} of {estates} estates have drifted, {not_checked} could not be checked"),
            );
        }
        let text = |name: &str| detail[name].as_str().unwrap_or_default();
        let code = match text("code") {
            "" => String::new(),
            code => format!(" ({code})"),
        };
        let outcome = format!("ended: {}{code}", text("outcome"));
        self.log.for_run(text("estate"), text("run"), &outcome);
    }
}

impl Steps {
    /// Runs a step and logs it. Returns `None` if the state machine does not exist yet.
    async fn invoke(
        &self,
        environment: &FunctionEnvironment,
        function: &str,
        call: Call,
    ) -> Result<Option<Value>, StepError> {
        let Some(executions) = self.executions.get() else { return Ok(None) };
        let runner = self.runner(function);
        let subject = call.subject();
        self.log.started(&subject, &runner);
        let step = async {
            let dispatching = self.dispatch(environment, executions, &runner, call);
            match invocation_cache::scope(dispatching).await {
                Ok((response, outcome)) => (Ok(Some(response)), outcome),
                Err(error) => {
                    let outcome = logging::Outcome::from_error(&error);
                    (Err(error), outcome)
                }
            }
        };
        logging::logged(&subject, AwsIds::default(), step).await.0
    }

    async fn dispatch(
        &self,
        environment: &FunctionEnvironment,
        executions: &LocalExecutions,
        runner: &Runner,
        call: Call,
    ) -> Result<(Value, logging::Outcome), StepError> {
        Ok(match call {
            Call::Report(request) => {
                let response = self.report(environment, executions, *request).await?;
                (json!(response), response.outcome())
            }
            Call::Fetch(invocation) => {
                let answer = self.fetch(environment, invocation).await?;
                (json!(answer), logging::Outcome::from_answer(&answer))
            }
            Call::Plan(invocation) => {
                encoded(&plan_early_or_finally(environment, invocation, runner).await?)
            }
            Call::Preview(invocation) => {
                let confined = ConfinedPreview::new(environment)
                    .map_err(|source| StepError::Machine { what: "a preview's folders", source })?;
                let environment = confined.as_ref().map_or(environment, |own| &own.environment);
                encoded(&preview_on(environment, invocation, runner).await?)
            }
            Call::Validate(invocation) => {
                encoded(&validate_on(environment, invocation, runner).await?)
            }
            Call::Apply(invocation) => encoded(&apply_on(environment, invocation, runner).await?),
        })
    }

    /// An invocation that starts now, with the time limit that it would have in a stack.
    fn runner(&self, function: &str) -> Runner {
        let now = self.clock.now();
        let after = |time: Duration| Deadline::at(now.saturating_add(time).unwrap_or(now));
        if function.ends_with("LongRunner") {
            Runner::new(Compute::ServeLong, now, after(LONG_INVOCATION))
        } else {
            Runner::new(Compute::Serve, now, after(INVOCATION)).with_long_runner(LONG_INVOCATION)
        }
    }

    async fn report(
        &self,
        environment: &FunctionEnvironment,
        executions: &LocalExecutions,
        request: Request,
    ) -> Result<Response, StepError> {
        let hosts = &self.hosts(environment).await?;
        let repositories = &clones(environment, hosts);
        let sdk = &self.sdk(hosts).await;
        let api = Some(&*self.api);
        let dispatcher = Dispatcher { environment, hosts, repositories, executions, sdk, api };
        let (response, failures) = dispatcher.handle(request).await?;
        for failure in failures {
            tracing::warn!("{failure}");
        }
        if let Response::Job(JobAnswer::AwaitsApproval { run: waiting }) = &response {
            let estate = waiting.estate.0.as_str();
            let run = waiting.run.as_str();
            let directory = self.directories.get(estate).map(|path| path.display());
            let chdir = directory.map(|path| format!(" -chdir={path}")).unwrap_or_default();
            let advice = format!(
                "waiting for approval: plumb{chdir} -estate={estate} approve -remote={} {run}",
                self.api
            );
            self.log.for_run(estate, run, &advice);
        }
        Ok(response)
    }

    async fn hosts(&self, environment: &FunctionEnvironment) -> Result<RepositoryHosts, StepError> {
        Ok(RepositoryHosts {
            deployment: environment.deployment().await?,
            secrets: Arc::new(self.secrets.clone()),
            https: self.https.clone(),
            clock: self.clock.clone(),
            app_tokens: self.app_tokens.clone(),
        })
    }

    async fn fetch(
        &self,
        environment: &FunctionEnvironment,
        invocation: Invocation,
    ) -> Result<Answer, StepError> {
        let hosts = self.hosts(environment).await?;
        let repositories = clones(environment, &hosts);
        let network = run_control::network::module_network(environment);
        run_control::fetch::fetch(environment, &repositories, &network, invocation).await
    }

    /// Loads the AWS configuration, but only if notifications go to SNS.
    async fn sdk(&self, hosts: &RepositoryHosts) -> SdkConfig {
        match hosts.deployment.notifications.sns_topic {
            Some(_) => self.store_environment.aws(None).await,
            None => SdkConfig::builder().build(),
        }
    }
}

fn clones<'a>(environment: &FunctionEnvironment, hosts: &'a RepositoryHosts) -> Clones<'a> {
    Clones { deployment: &hosts.deployment, environment: environment.inherited.clone(), hosts }
}

fn encoded(response: &(impl Serialize + Borrow<StepAnswer>)) -> (Value, logging::Outcome) {
    (json!(response), logging::Outcome::from_step_answer(response.borrow()))
}
