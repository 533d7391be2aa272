//! Runs the state machine's tasks in this process, in place of Lambda functions and CodeBuild.

use super::log::Log;
use super::slots::{Slot, Slots};
use async_trait::async_trait;
use aws_config::SdkConfig;
use backends::StoreEnvironment;
use engine_model::environment::clock::Clock;
use engine_model::environment::stop::Deadline;
use providers::https::Https;
use records::Key;
use run_control::dispatch::{Dispatcher, Request, Response};
use run_model::reference::{Answer, Invocation, Outcome};
use run_model::runner::{Compute, Runner};
use run_step::environment::function::FunctionEnvironment;
use run_step::environment::local::SecretFiles;
use run_step::error::StepError;
use run_store::states::RunStateError;
use run_worker::early_plan::plan_early_or_finally;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};
use state_machine::{LocalExecutions, Resources, TaskError, TaskRequest};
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
/// The label for log lines about delivering a stored message to a repository host.
const MESSAGE: &str = "message";
/// The label for log lines about comparing branches with their estates.
const BRANCHES: &str = "branches";
/// The label for log lines about starting the runs of a webhook.
const WEBHOOK: &str = "webhook";
/// The stack size of a step's thread in bytes, the same as that of a Lambda function's process.
const STACK: usize = 8 << 20;

/// The local equivalent of a deployment's Lambda functions.
pub(crate) struct LocalFunctions {
    pub(crate) slots: Arc<Slots>,
    pub(crate) log: Arc<Log>,
    pub(crate) steps: Arc<Steps>,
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
                let (estate, run) = named(&payload);
                let slot = self.slots.take().await.ok_or_else(TaskError::not_begun)?;
                let step = match payload["order"].as_str() {
                    Some("check") => "check upstream estates",
                    Some("wait") => "wait for an upstream estate",
                    Some(_) => "follow up",
                    None if payload.get("announce").is_some() => "set the pending status",
                    None if is_render(&payload) => "render",
                    None if payload["early"] == true => "plan early",
                    None if is_window(&payload) => "collect events",
                    None if is_webhook(&payload) => "start the affected estates",
                    None => word(&function),
                };
                // Branches are checked every five minutes, so only failures of that are logged.
                if !is_reconcile(&payload) {
                    self.log.for_run(&estate, &run, step);
                }
                let answer =
                    tokio::time::timeout(time, self.invoked(slot, function, payload)).await;
                match answer.map_err(|_| TaskError::late())?? {
                    Ok(Some(answer)) => Ok(answer),
                    Ok(None) => Err(TaskError("Lambda.ResourceNotFoundException".to_owned())),
                    Err(error @ StepError::Cancelled { .. }) => {
                        self.log.for_run(&estate, &run, &error.to_string());
                        Err(TaskError("Cancelled".to_owned()))
                    }
                    Err(error @ StepError::Superseded { .. }) => {
                        self.log.for_run(&estate, &run, &error.to_string());
                        Err(TaskError("Superseded".to_owned()))
                    }
                    Err(error) => {
                        self.log.for_run(&estate, &run, &format!("will be retried: {error}"));
                        Err(TaskError("Unavailable".to_owned()))
                    }
                }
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
        function: String,
        payload: Value,
    ) -> Result<Result<Option<Value>, StepError>, TaskError> {
        let steps = self.steps.clone();
        let runtime = Handle::current();
        let (done, answer) = oneshot::channel();
        let (_waiting, nobody_waits) = oneshot::channel::<()>();
        let work = move || {
            let answer = runtime.block_on(async {
                tokio::select! {
                    answer = steps.invoke(&slot.environment, &function, payload) => Some(answer),
                    _ = nobody_waits => None,
                }
            });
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
    async fn invoke(
        &self,
        environment: &FunctionEnvironment,
        function: &str,
        payload: Value,
    ) -> Result<Option<Value>, StepError> {
        let runner = self.runner(function);
        Ok(Some(match function {
            "ReportFunction" => {
                let Some(executions) = self.executions.get() else { return Ok(None) };
                json!(self.report(environment, executions, payload).await?)
            }
            "FetchFunction" => json!(self.fetch(environment, parse_payload(payload)?).await?),
            "PlanFunction" | "PlanLongRunner" => {
                json!(plan_early_or_finally(environment, parse_payload(payload)?, &runner).await?)
            }
            "PreviewFunction" | "PreviewLongRunner" => {
                json!(
                    run_worker::preview::preview_on(environment, parse_payload(payload)?, &runner)
                        .await?
                )
            }
            "ValidateFunction" | "ValidateLongRunner" => {
                json!(
                    run_worker::validate::validate_on(
                        environment,
                        parse_payload(payload)?,
                        &runner
                    )
                    .await?
                )
            }
            "ApplyFunction" | "ApplyLongRunner" => {
                json!(
                    run_worker::apply::apply_on(environment, parse_payload(payload)?, &runner)
                        .await?
                )
            }
            _ => return Ok(None),
        }))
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
        payload: Value,
    ) -> Result<Response, StepError> {
        let (estate, run) = named(&payload);
        let request = parse_payload(payload)?;
        let waits = matches!(
            &request,
            Request::Report(report) if report.invocation.outcome == Outcome::Waiting
        );
        let hosts = &self.hosts(environment).await?;
        let repositories = &clones(environment, hosts);
        let sdk = &self.sdk(hosts).await;
        let api = Some(&*self.api);
        let dispatcher = Dispatcher { environment, hosts, repositories, executions, sdk, api };
        let (response, failures) = dispatcher.handle(request).await?;
        for failure in failures {
            self.log.for_run(&estate, &run, &failure.to_string());
        }
        if waits {
            let directory = self.directories.get(&estate).map(|path| path.display());
            let chdir = directory.map(|path| format!(" -chdir={path}")).unwrap_or_default();
            let advice = format!(
                "waiting for approval: plumb{chdir} -estate={estate} approve -remote={} {run}",
                self.api
            );
            self.log.for_run(&estate, &run, &advice);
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

/// The estate and run ID to log a payload under, or a label and ID if it is not about a run.
fn named(payload: &Value) -> (String, String) {
    if let Some(message) = payload["delivery"]["id"].as_str() {
        return (MESSAGE.to_owned(), message.to_owned());
    }
    if let Some(id) = payload["reconcile"]["id"].as_str() {
        return (BRANCHES.to_owned(), id.to_owned());
    }
    if let Some(id) = payload["start_runs"].as_str() {
        return (WEBHOOK.to_owned(), id.to_owned());
    }
    if let Some(sweep) = payload["drift"]["id"].as_str() {
        return (DRIFT.to_owned(), sweep.to_owned());
    }
    if let Some(window) = payload["window"]["id"].as_str() {
        let estate = payload["window"]["estate"].as_str().unwrap_or_default();
        return (estate.to_owned(), window.to_owned());
    }
    let run = ["render", "render_early", "announce"]
        .into_iter()
        .find_map(|key| payload.get(key))
        .unwrap_or(&payload["run"]);
    let text = |name: &str| run[name].as_str().unwrap_or_default().to_owned();
    (text("estate"), text("run"))
}

/// Whether the report function is invoked to render a plan.
fn is_render(payload: &Value) -> bool {
    payload.get("render").or(payload.get("render_early")).is_some()
}

/// Whether the report function is invoked for a window of events.
fn is_window(payload: &Value) -> bool {
    payload.get("window").is_some()
}

/// Whether the report function is invoked to compare branches with their estates.
fn is_reconcile(payload: &Value) -> bool {
    payload.get("reconcile").is_some()
}

/// Whether the report function is invoked to start the runs of a webhook.
fn is_webhook(payload: &Value) -> bool {
    payload.get("start_runs").is_some()
}

/// The name of a function's step, for the log.
fn word(function: &str) -> &str {
    match function {
        "FetchFunction" => "fetch",
        "PlanFunction" => "plan",
        "PreviewFunction" => "preview",
        "PreviewLongRunner" => "preview, on the long runner",
        "ValidateFunction" => "validate",
        "ApplyFunction" => "apply",
        "PlanLongRunner" => "plan, on the long runner",
        "ValidateLongRunner" => "validate, on the long runner",
        "ApplyLongRunner" => "apply, on the long runner",
        "ReportFunction" => "report",
        other => other,
    }
}

fn parse_payload<T: DeserializeOwned>(payload: Value) -> Result<T, StepError> {
    serde_json::from_value(payload).map_err(|_| StepError::MissingReference { what: "run" })
}
