//! Runs executions in this process, and stores their progress.

use super::definition::{Definition, Resource};
use super::execution::{
    Execution, FORMAT, Need, Parent, Phase, Step, TASK_FAILED, TIMEOUT, TOO_MANY_FAILED,
    TokenAnswer,
};
use crate::executions::{ExecutionError, Executions};
use async_trait::async_trait;
use engine_model::environment::clock::Clock;
use engine_model::environment::identifiers::WriteId;
use engine_model::environment::random::Random;
use engine_model::record_format::key::encode;
use futures::FutureExt;
use futures::future::BoxFuture;
use futures::stream::{StreamExt, iter};
use records::{Key, RecordStore, StoreError, Version};
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::panic::AssertUnwindSafe;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;
use tokio::sync::{Notify, watch};
use tokio::task::JoinSet;

/// How long a finished execution's name stays reserved, in seconds. It matches Step Functions.
const NAME_RETENTION_SECONDS: i64 = 90 * 24 * 60 * 60;
/// The longest sleep before the clock and the record are read again. Timers stop while a laptop is
/// suspended, and a callback may have been stored without waking us.
const MAX_SLEEP: Duration = Duration::from_secs(5);
/// How many times an update is attempted if it conflicts with other writers.
const ATTEMPTS: u32 = 16;
/// The error name for a function that panics, the same as in deployed functions.
const PANICKED: &str = "Panicked";
/// The error name for a `Map` state whose list of items cannot be read.
const NO_LIST: &str = "States.ItemReaderFailed";
/// The time limit for reading a map's list.
const LIST_READ_TIMEOUT: Duration = Duration::from_secs(60);
/// An internal error name for a task that never started. No definition uses it.
const NOT_BEGUN: &str = "NotBegun";

/// A task that the definition requests.
#[derive(Clone, Debug, PartialEq)]
pub enum TaskRequest {
    /// Invokes a function or a CodeBuild project, by its parameter name in the definition:
    /// `PlanFunction`, `PlanLongRunner`.
    Invoke {
        /// The parameter name of the function or project.
        function: String,
        /// The invocation's input.
        payload: Value,
    },
    /// Publishes events.
    Announce {
        /// The entries, in EventBridge's format.
        entries: Value,
    },
    /// Reads a map's list, a JSON array.
    Read {
        /// The list's object key in the deployment's bucket.
        key: String,
    },
}

/// A failed task, with the error name that the definition retries or catches.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TaskError(pub String);

impl TaskError {
    /// The task timed out.
    pub fn late() -> TaskError {
        TaskError(TIMEOUT.to_owned())
    }

    /// A `Map` state's list of items cannot be read.
    pub fn no_list() -> TaskError {
        TaskError(NO_LIST.to_owned())
    }

    /// The task did not start, because the process is stopping. This does not count as an attempt.
    pub fn not_begun() -> TaskError {
        TaskError(NOT_BEGUN.to_owned())
    }

    /// The task panicked.
    pub fn panicked() -> TaskError {
        TaskError(PANICKED.to_owned())
    }
}

/// Performs the tasks that a definition requests.
#[async_trait]
pub trait Resources: Send + Sync {
    /// Performs a task and returns its response. The limit `time` excludes any wait for capacity.
    ///
    /// # Errors
    /// The error name that the definition retries or catches: [`TaskError::late`] on a timeout, and
    /// [`TaskError::not_begun`] if the process stops before the task can start.
    async fn perform(&self, request: TaskRequest, time: Duration) -> Result<Value, TaskError>;

    /// Whether a task can be abandoned at any point during shutdown, and repeated by the next
    /// process.
    fn may_be_left(&self, request: &TaskRequest) -> bool;
}

/// Receives progress events from executions.
pub trait ExecutionObserver: Send + Sync {
    /// An execution has entered a state.
    fn entered(&self, execution: &str, state: &str);
    /// An execution's record could not be read or written. The operation will be retried.
    fn troubled(&self, execution: &str, error: &StoreError);
}

/// Runs the executions of one definition in this process. Their state is stored, so that they
/// survive a restart.
#[derive(Clone)]
pub struct LocalExecutions(Arc<Inner>);

struct Inner {
    definition: Definition,
    store: Arc<dyn RecordStore>,
    resources: Arc<dyn Resources>,
    observer: Arc<dyn ExecutionObserver>,
    clock: Arc<dyn Clock>,
    random: Arc<dyn Random>,
    /// The running executions, each with the signal that wakes its driver after a callback.
    running: Mutex<BTreeMap<String, Arc<Notify>>>,
    stopping: watch::Sender<bool>,
    drivers: Mutex<JoinSet<()>>,
}

impl LocalExecutions {
    /// `store` must hold only executions. Those already in it do not run until
    /// [`LocalExecutions::resume`] is called.
    pub fn new(
        definition: Definition,
        store: Arc<dyn RecordStore>,
        resources: Arc<dyn Resources>,
        observer: Arc<dyn ExecutionObserver>,
        clock: Arc<dyn Clock>,
        random: Arc<dyn Random>,
    ) -> LocalExecutions {
        LocalExecutions(Arc::new(Inner {
            definition,
            store,
            resources,
            observer,
            clock,
            random,
            running: Mutex::default(),
            stopping: watch::Sender::new(false),
            drivers: Mutex::default(),
        }))
    }

    /// Resumes the executions that an earlier process left, and returns how many. An interrupted
    /// task counts as one attempt. Only one process may do this at a time.
    ///
    /// # Errors
    /// If the records cannot be read or written.
    pub async fn resume(&self) -> Result<usize, StoreError> {
        let inner = &self.0;
        let mut unfinished = Vec::new();
        // Read all records before starting any execution, so that an error interrupts none.
        for (key, record) in inner.store.get_all("").await? {
            let execution = inner.decoded(&key, &record.body)?;
            match execution.standing {
                Phase::Ended { at, .. } if at < inner.clock.seconds() - NAME_RETENTION_SECONDS => {
                    inner.store.delete(&key, &record.version).await?;
                }
                Phase::Ended { .. } => {}
                Phase::Due { .. } | Phase::Begun { .. } | Phase::Mapping { .. } => {
                    unfinished.push((execution.name, execution.of));
                }
            }
        }
        for (name, _) in &unfinished {
            inner.change(name, |execution, step| execution.resume(step)).await?;
        }
        // A child execution is resumed by its parent.
        unfinished.retain(|(_, of)| of.is_none());
        let resumed = unfinished.len();
        for (name, _) in unfinished {
            inner.spawn(name);
        }
        Ok(resumed)
    }

    /// Starts no more tasks, abandons those that allow it, and waits for the rest.
    /// [`LocalExecutions::resume`] continues the executions later.
    pub async fn stop(&self) {
        self.0.stopping.send_replace(true);
        let mut drivers = std::mem::take(&mut *lock(&self.0.drivers));
        while drivers.join_next().await.is_some() {}
    }
}

impl Inner {
    /// Starts a driver task for the execution, unless one is running.
    fn spawn(self: &Arc<Inner>, name: String) {
        let Ok(guard) = self.take(name) else { return };
        let mut drivers = lock(&self.drivers);
        while drivers.try_join_next().is_some() {}
        drivers.spawn(self.clone().drive(guard));
    }

    /// Reserves an execution for one driver, the Tokio task that runs it. If it already has one,
    /// returns that driver's wake signal.
    fn take(self: &Arc<Inner>, name: String) -> Result<DriverGuard, Arc<Notify>> {
        match lock(&self.running).entry(name.clone()) {
            Entry::Occupied(other) => Err(other.get().clone()),
            Entry::Vacant(vacant) => {
                let wake = vacant.insert(Arc::default()).clone();
                Ok(DriverGuard { inner: self.clone(), name, wake })
            }
        }
    }

    /// Runs an execution until it ends or the process stops.
    async fn drive(self: Arc<Inner>, guard: DriverGuard) {
        let name = &*guard.name;
        let wake = &*guard.wake;
        loop {
            match self.round(name, wake).await {
                Ok(Round::Over) => break,
                Ok(Round::Further) => {}
                Err(error) => {
                    self.observer.troubled(name, &error);
                    if self.pause(MAX_SLEEP, wake).await == Pause::Stopping {
                        break;
                    }
                }
            }
        }
    }

    async fn round(self: &Arc<Inner>, name: &str, wake: &Notify) -> Result<Round, StoreError> {
        let Some((execution, _)) = self.read(name).await? else { return Ok(Round::Over) };
        let step = self.step(&|_| {});
        let stopping = *self.stopping.borrow();
        match execution.need(&step) {
            Need::Nothing => return Ok(Round::Over),
            Need::Task { .. } if stopping => {
                self.change(name, |execution, step| execution.reschedule(step)).await?;
                return Ok(Round::Over);
            }
            _ if stopping => return Ok(Round::Over),
            Need::Moment(at) => {
                let remaining = Duration::from_secs(at.abs_diff(step.now)).min(MAX_SLEEP);
                self.pause(remaining, wake).await;
            }
            Need::Begin => self.change(name, |execution, step| execution.begin(step)).await?,
            Need::EndOfWait => {
                self.change(name, |execution, step| execution.end_wait(step)).await?
            }
            Need::Items { reader } => {
                let key = reader["Key"].as_str().unwrap_or_default().to_owned();
                let read = self.resources.perform(TaskRequest::Read { key }, LIST_READ_TIMEOUT);
                let items = match AssertUnwindSafe(read).catch_unwind().await {
                    Ok(Ok(Value::Array(items))) => Ok(items),
                    Ok(Err(error)) if error == TaskError::not_begun() => return Ok(Round::Over),
                    _ => Err(NO_LIST),
                };
                self.change(name, |execution, step| {
                    execution.record_map_items(step, items.clone())
                })
                .await?;
            }
            Need::Children { map, inputs, at_once, tolerated } => {
                let input_count = u64::try_from(inputs.len()).unwrap_or(u64::MAX);
                let children: Vec<_> = inputs
                    .into_iter()
                    .enumerate()
                    .map(|(index, input)| {
                        let of = Parent { execution: name.to_owned(), map: Some(map.clone()) };
                        self.clone().child(format!("{name}~{index}"), of, input)
                    })
                    .collect();
                let mut ends = iter(children).buffer_unordered(at_once);
                let mut failed = 0_u64;
                let mut result = Ok(());
                let mut left = Ok(Round::Further);
                while let Some(end) = ends.next().await {
                    match end {
                        Ok(ChildEnd::Well) => {}
                        Ok(ChildEnd::Badly) => failed += 1,
                        // Keep waiting for the other children, which are still running.
                        Ok(ChildEnd::Stopping) => left = left.and(Ok(Round::Over)),
                        Err(error) => left = Err(error),
                    }
                    if failed.saturating_mul(100) > tolerated.saturating_mul(input_count) {
                        result = Err(TOO_MANY_FAILED);
                        break;
                    }
                }
                drop(ends);
                if result.is_ok() && !matches!(left, Ok(Round::Further)) {
                    return left;
                }
                self.change(name, |execution, step| execution.record_map_result(step, result))
                    .await?;
            }
            Need::Run { name: run, input } => {
                let of = Parent { execution: name.to_owned(), map: None };
                let result = match self.clone().child(run, of, input).await? {
                    ChildEnd::Well => Ok(Value::Null),
                    ChildEnd::Badly => Err(TASK_FAILED),
                    ChildEnd::Stopping => return Ok(Round::Over),
                };
                self.change(name, |execution, step| {
                    execution.record_task_result(step, result.clone())
                })
                .await?;
            }
            Need::Task { resource, parameters, seconds } => {
                let request = request(resource, parameters);
                let may_be_left = self.resources.may_be_left(&request);
                let time = Duration::from_secs(u64::from(seconds));
                let done = AssertUnwindSafe(self.resources.perform(request, time)).catch_unwind();
                let result = tokio::select! {
                    result = done => result,
                    () = self.stop_requested(), if may_be_left => {
                        self.change(name, |execution, step| execution.reschedule(step)).await?;
                        return Ok(Round::Over);
                    }
                };
                let result = result.unwrap_or_else(|_panic| Err(TaskError::panicked()));
                if result == Err(TaskError::not_begun()) {
                    self.change(name, |execution, step| execution.reschedule(step)).await?;
                    return Ok(Round::Further);
                }
                // Retry until the result is stored, because otherwise the task would run again.
                let note = |execution: &mut Execution, step: &Step<'_>| match &result {
                    Ok(answer) => execution.record_task_result(step, Ok(answer.clone())),
                    Err(TaskError(name)) => execution.record_task_result(step, Err(name)),
                };
                while let Err(error) = self.change(name, note).await {
                    self.observer.troubled(name, &error);
                    if self.pause(MAX_SLEEP, wake).await == Pause::Stopping {
                        return Err(error);
                    }
                }
            }
        }
        Ok(Round::Further)
    }

    /// Runs a child execution, resuming it if it already exists. Dropping the future stops the
    /// child's driver.
    fn child(
        self: Arc<Inner>,
        name: String,
        of: Parent,
        input: Value,
    ) -> BoxFuture<'static, Result<ChildEnd, StoreError>> {
        Box::pin(async move {
            if *self.stopping.borrow() {
                return Ok(ChildEnd::Stopping);
            }
            self.begin(&name, Some(of), &input).await?;
            let guard = loop {
                let other = match self.take(name.clone()) {
                    Ok(guard) => break guard,
                    Err(other) => other,
                };
                // Another driver is running an execution with this name.
                if self.pause(MAX_SLEEP, &other).await == Pause::Stopping {
                    return Ok(ChildEnd::Stopping);
                }
            };
            self.clone().drive(guard).await;
            Ok(match self.read(&name).await?.map(|(execution, _)| execution.standing) {
                Some(Phase::Ended { error: None, .. }) => ChildEnd::Well,
                Some(Phase::Ended { error: Some(_), .. }) | None => ChildEnd::Badly,
                Some(_) => ChildEnd::Stopping,
            })
        })
    }

    /// Creates a new execution's record, unless it exists.
    async fn begin(&self, name: &str, of: Option<Parent>, input: &Value) -> Result<(), StoreError> {
        let entered = Mutex::new(Vec::new());
        let execution = {
            let note = |state: &str| lock(&entered).push(state.to_owned());
            Execution::new(&self.step(&note), name, of, input.clone())
        };
        match self.store.put_if_absent(&Key::new(encode(name))?, encoded(&execution)).await {
            Ok(_) => {}
            Err(StoreError::Conflict { .. }) => return Ok(()),
            Err(error) => return Err(error),
        }
        let entered = entered.into_inner().unwrap_or_else(PoisonError::into_inner);
        for state in &entered {
            self.observer.entered(name, state);
        }
        Ok(())
    }

    fn step<'a>(&'a self, entered: &'a (dyn Fn(&str) + Sync)) -> Step<'a> {
        let definition = &self.definition;
        let now = self.clock.seconds();
        Step { definition, now, random: &*self.random, entered }
    }

    async fn pause(&self, time: Duration, wake: &Notify) -> Pause {
        tokio::select! {
            () = self.clock.sleep(time) => Pause::Over,
            () = wake.notified() => Pause::Over,
            () = self.stop_requested() => Pause::Stopping,
        }
    }

    async fn stop_requested(&self) {
        #[expect(clippy::let_underscore_must_use, reason = "`self` owns the sender")]
        let _ = self.stopping.subscribe().wait_for(|stopping| *stopping).await;
    }

    async fn read(&self, name: &str) -> Result<Option<(Execution, Version)>, StoreError> {
        let key = Key::new(encode(name))?;
        let Some(record) = self.store.get(&key).await? else { return Ok(None) };
        Ok(Some((self.decoded(&key, &record.body)?, record.version)))
    }

    fn decoded(&self, key: &Key, body: &[u8]) -> Result<Execution, StoreError> {
        let unreadable = |problem: String| StoreError::Unsuitable {
            location: format!("execution {key} in {}", self.store.location()),
            problem: format!(
                "{problem}; the file was edited or written by another version of Plumbline. \
                 Remove it so that the other executions can resume"
            ),
        };
        let execution: Execution =
            serde_json::from_slice(body).map_err(|error| unreadable(error.to_string()))?;
        match execution.format {
            FORMAT => Ok(execution),
            other => Err(unreadable(format!(
                "unsupported format {other} (this version reads format {FORMAT})"
            ))),
        }
    }

    /// Changes an execution's record. `change` may be called several times.
    async fn change(
        &self,
        name: &str,
        change: impl Fn(&mut Execution, &Step<'_>) + Send + Sync,
    ) -> Result<(), StoreError> {
        let key = Key::new(encode(name))?;
        let mut last = None;
        for _ in 0..ATTEMPTS {
            let Some((mut execution, version)) = self.read(name).await? else { return Ok(()) };
            let entered = Mutex::new(Vec::new());
            {
                let note = |state: &str| lock(&entered).push(state.to_owned());
                change(&mut execution, &self.step(&note));
            }
            execution.write_id = WriteId::new(&*self.random);
            match self.store.put_if_version(&key, encoded(&execution), &version).await {
                Ok(_) => {
                    let entered = entered.into_inner().unwrap_or_else(PoisonError::into_inner);
                    for state in &entered {
                        self.observer.entered(name, state);
                    }
                    return Ok(());
                }
                Err(error @ StoreError::Conflict { .. }) => last = Some(error),
                Err(error) => return Err(error),
            }
        }
        last.map_or(Ok(()), Err)
    }

    async fn answer(&self, token: &str, answer: TokenAnswer) -> Result<(), ExecutionError> {
        let name = token.split_once('.').map(|(name, _)| name).ok_or(ExecutionError::NotWaiting)?;
        let waits = Mutex::new(false);
        let note = |execution: &mut Execution, _: &Step<'_>| {
            *lock(&waits) = execution.answer(token, answer.clone());
        };
        self.change(name, note).await.map_err(|error| failed("resuming an execution", &error))?;
        if !waits.into_inner().unwrap_or_else(PoisonError::into_inner) {
            return Err(ExecutionError::NotWaiting);
        }
        if let Some(wake) = lock(&self.running).get(name) {
            wake.notify_one();
        }
        Ok(())
    }
}

#[async_trait]
impl Executions for LocalExecutions {
    async fn start(&self, name: &str, input: &Value) -> Result<(), ExecutionError> {
        self.0
            .begin(name, None, input)
            .await
            .map_err(|error| failed("starting an execution", &error))?;
        // Spawn even if the record existed. An earlier request may have written it and lost the
        // response, leaving it without a driver.
        self.0.spawn(name.to_owned());
        Ok(())
    }

    async fn succeed(&self, task_token: &str) -> Result<(), ExecutionError> {
        self.0.answer(task_token, TokenAnswer::Succeeded).await
    }

    async fn fail(&self, task_token: &str, error: &str) -> Result<(), ExecutionError> {
        self.0.answer(task_token, TokenAnswer::Failed { error: error.to_owned() }).await
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Round {
    Further,
    Over,
}

/// The outcome of a child execution.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum ChildEnd {
    Well,
    Badly,
    /// The process is stopping before the child has ended.
    Stopping,
}

/// Marks an execution as running, until this is dropped.
struct DriverGuard {
    inner: Arc<Inner>,
    name: String,
    /// Wakes the execution's driver.
    wake: Arc<Notify>,
}

impl Drop for DriverGuard {
    fn drop(&mut self) {
        lock(&self.inner.running).remove(&self.name);
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Pause {
    Over,
    Stopping,
}

/// Converts a task's resource and parameters to a request.
fn request(resource: Resource, mut parameters: Value) -> TaskRequest {
    match resource {
        Resource::PutEvents => TaskRequest::Announce { entries: parameters["Entries"].take() },
        Resource::Invoke | Resource::InvokeAndWait | Resource::Run => {
            let function = substitution(&parameters["FunctionName"]);
            TaskRequest::Invoke { function, payload: parameters["Payload"].take() }
        }
        Resource::Build => {
            // The definition passes one environment variable to a CodeBuild build: the run, as
            // JSON.
            let run = parameters["EnvironmentVariablesOverride"][0]["Value"].as_str();
            let run: Option<Value> = run.and_then(|run| serde_json::from_str(run).ok());
            let function = substitution(&parameters["ProjectName"]);
            TaskRequest::Invoke { function, payload: json!({"run": run}) }
        }
    }
}

/// The name in `${NAME}`.
fn substitution(parameter: &Value) -> String {
    let text = parameter.as_str().unwrap_or_default();
    text.trim_start_matches("${").trim_end_matches('}').to_owned()
}

fn failed(operation: &'static str, error: &StoreError) -> ExecutionError {
    ExecutionError::Service { operation, problem: error.to_string() }
}

fn lock<T>(mutex: &Mutex<T>) -> std::sync::MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

fn encoded(execution: &Execution) -> bytes::Bytes {
    // Serializing strings and numbers cannot fail.
    serde_json::to_vec(execution).unwrap_or_default().into()
}
