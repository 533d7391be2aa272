//! A deployed stack: the real state machine and handlers, with Lambda's concurrency and timeouts.

use super::bucket::Bucket;
use super::github::GitHub;
use super::meter::{Meter, Unit};
use super::repository::{Repository, SECRET};
use super::size::Size;
use crate::reports::access::AppKey;
use crate::steps::{Scene, scene};
use async_trait::async_trait;
use aws_config::SdkConfig;
use engine_model::environment::clock::Clock;
use engine_model::environment::stop::Deadline;
use modules::Reach;
use project_settings::secrets::{Secret, SecretError, Secrets};
use records::{Key, MemoryStore, StoreError};
use run_api::{Api, ApiError};
use run_control::dispatch::Dispatcher;
use run_control::fetch::fetch;
use run_control::fetch::module_installation::ModuleNetwork;
use run_model::codes::SUPERSEDED;
use run_model::runner::{Compute, Runner};
use run_step::environment::function::FunctionEnvironment;
use run_step::environment::invocation_cache;
use run_step::error::StepError;
use run_worker::apply::apply_on;
use run_worker::early_plan::plan_early_or_finally;
use run_worker::preview::preview_on;
use run_worker::validate::validate_on;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};
use state_machine::executions::{ExecutionError, Executions};
use state_machine::{
    Definition, ExecutionObserver, LocalExecutions, Resources, TaskError, TaskRequest,
};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, Weak};
use std::time::Duration;
use test_environment::time::Time;
use tokio::sync::Semaphore;
use vcs::host::{AppTokens, RepositoryHosts};

const DEFINITION: &str = include_str!("../../../../../../functions/run.asl.json");
/// The part of an account's 1 000 concurrent invocations that `plumb doctor` reserves for `api`.
const RESERVED: usize = run_model::trial::API_RESERVATION as usize;
/// The assumed time of a request to Step Functions.
const LATENCY: Duration = Duration::from_millis(50);

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Function {
    Api,
    Fetch,
    Preview,
    Plan,
    Validate,
    Apply,
    Report,
}

impl Function {
    fn named(name: &str) -> Function {
        use Function::{Apply, Fetch, Plan, Preview, Report, Validate};
        [Fetch, Preview, Plan, Validate, Apply, Report]
            .into_iter()
            .find(|function| format!("{function:?}Function") == name)
            .unwrap()
    }

    /// The assumed time of an invocation, apart from its requests.
    fn work(self) -> Duration {
        match self {
            Function::Api | Function::Report => Duration::from_millis(100),
            Function::Fetch => Duration::from_secs(2),
            Function::Validate => Duration::from_secs(10),
            Function::Preview | Function::Plan => Duration::from_secs(15),
            Function::Apply => Duration::from_mins(1),
        }
    }

    /// As in `template.yaml`.
    pub(super) fn timeout(self) -> Duration {
        match self {
            Function::Api => Duration::from_secs(29),
            Function::Report => Duration::from_mins(2),
            Function::Fetch => Duration::from_mins(10),
            _ => Duration::from_mins(15),
        }
    }
}

pub(super) struct Stack {
    pub(super) time: Time,
    pub(super) meter: Meter,
    pub(super) github: GitHub,
    /// The events of the runs that have failed.
    pub(super) failed: Mutex<Vec<Value>>,
    /// The events of the runs that a newer one has superseded.
    pub(super) superseded: Mutex<Vec<Value>>,
    bucket: Bucket,
    scene: Scene,
    executions: LocalExecutions,
    machine: Arc<Machine>,
    /// The memory of each function's idle processes.
    warm: Mutex<BTreeMap<Function, Vec<AppTokens>>>,
    reserved: Semaphore,
    unreserved: Semaphore,
}

/// The stack as the state machine sees it.
struct Machine {
    stack: Weak<Stack>,
    meter: Meter,
    definition: Value,
    running: Mutex<BTreeSet<String>>,
}

impl Stack {
    pub(super) async fn deploy(
        time: Time,
        size: Size,
        settings: &str,
        repository: Repository,
    ) -> Arc<Stack> {
        let meter = Meter::default();
        let mut scene = scene(settings);
        let bucket = Bucket::new(time.clone(), meter.clone());
        scene.environment.clock = Arc::new(time.clone());
        scene.environment.store_environment = Arc::new(bucket.used_by("Machine"));
        scene.settle_in().await;
        Arc::new_cyclic(|stack| {
            let machine = Arc::new(Machine {
                stack: stack.clone(),
                meter: meter.clone(),
                definition: serde_json::from_str(DEFINITION).unwrap(),
                running: Mutex::default(),
            });
            let executions = LocalExecutions::new(
                Definition::parse(DEFINITION).unwrap(),
                Arc::new(MemoryStore::new()),
                machine.clone(),
                machine.clone(),
                scene.environment.clock.clone(),
                scene.environment.random.clone(),
            );
            Stack {
                github: GitHub::new(repository, time.clone(), meter.clone(), size),
                failed: Mutex::default(),
                superseded: Mutex::default(),
                warm: Mutex::default(),
                reserved: Semaphore::new(size.share(RESERVED)),
                // Even the smallest team has more estates than it can plan at once.
                unreserved: Semaphore::new(size.estates * (1_000 - RESERVED) / 1_000),
                time,
                meter,
                bucket,
                scene,
                executions,
                machine,
            }
        })
    }

    pub(super) fn is_idle(&self) -> bool {
        self.machine.running.lock().unwrap().is_empty()
    }

    /// Invokes `api`. Any failure is a problem, because GitHub does not repeat a webhook.
    pub(super) async fn api<T>(
        &self,
        purpose: &str,
        call: impl AsyncFnOnce(&Api<'_>) -> Result<T, ApiError>,
    ) -> Option<T> {
        let step = format!("Api {purpose}");
        let environment = self.environment(&step);
        let handler = Box::pin(async {
            let api = Api::open(&environment, self, &self.meter).await?;
            call(&api).await
        });
        let problem = match self.invoke(Function::Api, &step, handler).await {
            Ok(Ok(response)) => return Some(response),
            Ok(Err(error)) => error.to_string(),
            Err(TaskError(error)) => error,
        };
        self.meter.problem(format!("{step}: {problem}"));
        None
    }

    fn environment(&self, step: &str) -> FunctionEnvironment {
        let store_environment = Arc::new(self.bucket.used_by(step));
        FunctionEnvironment { store_environment, ..self.scene.environment.clone() }
    }

    async fn invoke<T>(
        &self,
        function: Function,
        step: &str,
        handler: impl Future<Output = T>,
    ) -> Result<T, TaskError> {
        let pool = if function == Function::Api { &self.reserved } else { &self.unreserved };
        let Ok(_permit) = pool.try_acquire() else {
            self.meter.add(Unit::Throttles, step, 1);
            return Err(TaskError("Lambda.TooManyRequestsException".to_owned()));
        };
        let start = self.time.elapsed();
        self.time.sleep(function.work()).await;
        let result = tokio::select! {
            biased;
            output = invocation_cache::scope(handler) => Ok(output),
            () = self.time.sleep(function.timeout() - function.work()) => {
                self.meter.problem(format!("{step} times out"));
                Err(TaskError("Sandbox.Timedout".to_owned()))
            }
        };
        let milliseconds = usize::try_from((self.time.elapsed() - start).as_millis()).unwrap();
        self.meter.add(Unit::Invocations, step, 1);
        self.meter.add(Unit::Milliseconds, step, milliseconds);
        self.meter.peak(Unit::PeakMilliseconds, step, milliseconds);
        result
    }

    async fn step(&self, function: Function, payload: Value) -> Result<Value, TaskError> {
        let step = step_name(function, &payload);
        let handler = Box::pin(async {
            let process = self.warm.lock().unwrap().entry(function).or_default().pop();
            let process = process.unwrap_or_default();
            let result = Box::pin(self.handle(function, &step, &process, payload)).await;
            self.warm.lock().unwrap().entry(function).or_default().push(process);
            result
        });
        self.invoke(function, &step, handler).await?.map_err(|error| {
            if matches!(error, StepError::Superseded { .. }) {
                return TaskError("Superseded".to_owned());
            }
            self.meter.problem(format!("{step}: {error}"));
            TaskError("Unavailable".to_owned())
        })
    }

    async fn handle(
        &self,
        function: Function,
        step: &str,
        tokens: &AppTokens,
        payload: Value,
    ) -> Result<Value, StepError> {
        let folder = crate::store_folder();
        let scratch = folder.path().join("scratch");
        let environment = &FunctionEnvironment { scratch, ..self.environment(step) };
        let now = self.time.now();
        let runner = &Runner::new(Compute::Lambda, now, Deadline::at(now + function.timeout()));
        Ok(match function {
            Function::Api => unreachable!("the state machine does not invoke it"),
            Function::Preview => json!(preview_on(environment, parsed(payload), runner).await?),
            Function::Validate => json!(validate_on(environment, parsed(payload), runner).await?),
            Function::Apply => json!(apply_on(environment, parsed(payload), runner).await?),
            Function::Plan => {
                json!(plan_early_or_finally(environment, parsed(payload), runner).await?)
            }
            Function::Fetch => {
                let hosts = self.hosts(environment, step, tokens).await?;
                let network = ModuleNetwork { https: hosts.https.clone(), reach: Reach::Networks };
                json!(fetch(environment, &hosts, &network, parsed(payload)).await?)
            }
            Function::Report => {
                let hosts = &self.hosts(environment, step, tokens).await?;
                let executions = self;
                let sdk = &SdkConfig::builder().build();
                let dispatcher = Dispatcher {
                    environment,
                    hosts,
                    repositories: hosts,
                    executions,
                    sdk,
                    api: None,
                };
                let (response, failures) = dispatcher.handle(parsed(payload)).await?;
                for failure in failures {
                    self.meter.problem(format!("{step}: {failure}"));
                }
                json!(response)
            }
        })
    }

    async fn hosts(
        &self,
        environment: &FunctionEnvironment,
        step: &str,
        tokens: &AppTokens,
    ) -> Result<RepositoryHosts, StepError> {
        Ok(RepositoryHosts {
            app_tokens: tokens.clone(),
            deployment: environment.deployment().await?,
            secrets: Arc::new(self.meter.clone()),
            https: Arc::new(self.github.used_by(step)),
            clock: environment.clock.clone(),
        })
    }

    /// Handles the event with which a run or a drift scan ends.
    fn ended(&self, event: &Value) {
        let Some(outcome) = event["outcome"].as_str() else {
            if event["not_checked"] != 0 {
                self.meter.problem(format!("the drift scan is incomplete: {event}"));
            }
            return;
        };
        self.meter.add(Unit::Runs, &format!("{} {outcome}", event["mode"].as_str().unwrap()), 1);
        if outcome == "superseded" || event["code"] == SUPERSEDED {
            self.superseded.lock().unwrap().push(event.clone());
        } else if !matches!(outcome, "applied" | "planned") {
            self.meter.problem(format!("a run ends as {outcome}: {}", event["code"]));
            self.failed.lock().unwrap().push(event.clone());
        }
    }
}

fn parsed<T: DeserializeOwned>(payload: Value) -> T {
    serde_json::from_value(payload).unwrap()
}

/// The function and its kind of request, such as `Report render`.
fn step_name(function: Function, payload: &Value) -> String {
    let kind = payload
        .as_object()
        .unwrap()
        .keys()
        .map(String::as_str)
        .find(|field| !["run", "machine", "code", "response", "task_token"].contains(field));
    let kind = payload["order"].as_str().or(kind).or(payload["run"]["mode"].as_str());
    format!("{function:?} {}", kind.unwrap())
}

#[async_trait]
impl Executions for Stack {
    async fn start(&self, name: &str, input: &Value) -> Result<(), ExecutionError> {
        self.time.sleep(LATENCY).await;
        self.executions.start(name, input).await
    }

    async fn succeed(&self, token: &str) -> Result<(), ExecutionError> {
        self.time.sleep(LATENCY).await;
        self.executions.succeed(token).await
    }

    async fn fail(&self, token: &str, error: &str) -> Result<(), ExecutionError> {
        self.time.sleep(LATENCY).await;
        self.executions.fail(token, error).await
    }
}

#[async_trait]
impl Resources for Machine {
    async fn perform(&self, request: TaskRequest, _: Duration) -> Result<Value, TaskError> {
        let stack = self.stack.upgrade().unwrap();
        match request {
            TaskRequest::Announce { entries } => {
                stack.ended(&entries[0]["Detail"]);
                Ok(json!({}))
            }
            TaskRequest::Read { key } => {
                let states = stack.scene.environment.run_states().await.unwrap();
                let key = Key::new(key).unwrap();
                Ok(json!(states.listed_runs(&key).await.unwrap()))
            }
            TaskRequest::Invoke { function, payload } => {
                spawn_step(stack, Function::named(&function), payload).await.unwrap_or_else(|_| {
                    self.meter.problem(format!("{function} panics"));
                    Err(TaskError::panicked())
                })
            }
        }
    }

    fn may_be_left(&self, _: &TaskRequest) -> bool {
        true
    }
}

/// A step gets its own task, because its future is not `Send`.
fn spawn_step(
    stack: Arc<Stack>,
    function: Function,
    payload: Value,
) -> tokio::task::JoinHandle<Result<Value, TaskError>> {
    tokio::task::spawn_local(async move { stack.step(function, payload).await })
}

impl ExecutionObserver for Machine {
    fn entered(&self, execution: &str, state: &str) {
        let mut running = self.running.lock().unwrap();
        self.meter.add(Unit::Executions, state, running.insert(execution.to_owned()).into());
        self.meter.add(Unit::Transitions, "all", 1);
        let states = &self.definition["States"];
        let in_map = &states["LookForDrift"]["ItemProcessor"]["States"][state];
        let kind = &states.get(state).unwrap_or(in_map)["Type"];
        if kind == "Succeed" || kind == "Fail" {
            running.remove(execution);
        }
        if kind == "Fail" {
            self.meter.problem(format!("an execution fails in {state}"));
        }
    }

    fn troubled(&self, execution: &str, error: &StoreError) {
        self.meter.problem(format!("{execution}: {error}"));
    }
}

#[async_trait]
impl Secrets for Meter {
    async fn read(&self, name: &str) -> Result<Secret, SecretError> {
        self.add(Unit::SecretReads, name, 1);
        if name == "app" { AppKey.read(name).await } else { Ok(Secret::new(SECRET)) }
    }
}
