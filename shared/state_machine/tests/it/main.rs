//! Runs the deployed definition in this process, through every state and across crashes.

#![expect(clippy::unwrap_used, reason = "tests may panic")]

mod interruptions;
mod paths;
mod sweeps;
mod throttling;

use async_trait::async_trait;
use engine_model::environment::clock::Clock;
use jiff::Timestamp;
use records::{MemoryStore, RecordStore, StoreError};
use serde_json::{Value, json};
use state_machine::executions::Executions;
use state_machine::{
    Definition, ExecutionObserver, LocalExecutions, Resources, TaskError, TaskRequest,
};
use std::collections::{BTreeMap, VecDeque};
use std::future::Future;
use std::pin::Pin;
use std::sync::atomic::{AtomicI64, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;
use test_environment::{Counter, SetClock};
use tokio::runtime::Runtime;
use tokio::sync::Notify;

/// A timeout that suffices on a busy machine.
const TIMEOUT: Duration = Duration::from_secs(120);
/// The clock's start time.
const BEGIN: i64 = 1_767_225_600;
/// One minute after `BEGIN`, in the format that functions return.
const LATER: &str = "2026-01-01T00:01:00Z";
const ENDS: [&str; 6] =
    ["Done", "NotDone", "NotTold", "EventsNotChecked", "NotReconciled", "RunsNotStarted"];

fn definition() -> Definition {
    let path = concat!(env!("CARGO_MANIFEST_DIR"), "/../../functions/run.asl.json");
    Definition::parse(&std::fs::read_to_string(path).unwrap()).unwrap()
}

/// A clock that advances by the length of each sleep, without waiting.
struct FastForwardClock(AtomicI64);

impl Clock for FastForwardClock {
    fn now(&self) -> Timestamp {
        Timestamp::from_second(self.0.load(Ordering::SeqCst)).unwrap()
    }
    fn elapsed(&self) -> Duration {
        Duration::from_secs(self.0.load(Ordering::SeqCst).unsigned_abs())
    }
    fn sleep(&self, duration: Duration) -> Pin<Box<dyn Future<Output = ()> + Send>> {
        self.0.fetch_add(i64::try_from(duration.as_secs()).unwrap().max(1), Ordering::SeqCst);
        Box::pin(tokio::task::yield_now())
    }
}

/// The scripted behaviour of one invocation.
#[derive(Clone, Debug)]
enum Behaviour {
    /// Returns this response, after adding the `run` field of the request to it.
    Answers(Value),
    Fails(&'static str),
    /// Fails when it is notified.
    FailsThen(Arc<Notify>),
    Panics,
    /// Never returns.
    Hangs,
}

fn answers(answer: &str) -> Behaviour {
    Behaviour::Answers(json!({"answer": answer}))
}

/// Scripted functions. Each goes through its behaviours in order, and repeats the last.
#[derive(Default)]
struct Script {
    does: Mutex<BTreeMap<&'static str, VecDeque<Behaviour>>>,
    invoked: Mutex<Vec<(String, Value)>>,
    announced: Mutex<Vec<Value>>,
    /// The list that a map reads. `None` makes the read fail.
    list: Mutex<Option<Value>>,
    /// Notified at each invocation.
    invocation_signal: Notify,
}

impl Script {
    fn new(does: &[(&'static str, &[Behaviour])]) -> Arc<Script> {
        let script = Script::default();
        let does = does.iter().map(|(name, does)| (*name, does.iter().cloned().collect()));
        *script.does.lock().unwrap() = does.collect();
        Arc::new(script)
    }

    fn times(&self, function: &str) -> usize {
        self.invoked.lock().unwrap().iter().filter(|(name, _)| name == function).count()
    }

    /// The payload of a function's last invocation.
    fn last(&self, function: &str) -> Value {
        let invoked = self.invoked.lock().unwrap();
        let mut of = invoked.iter().filter(|(name, _)| name == function);
        of.next_back().unwrap().1.clone()
    }
}

/// The name under which an invocation is scripted and counted. One function can do several jobs,
/// which the payload distinguishes.
fn job(function: String, payload: &Value) -> String {
    match payload["order"].as_str() {
        Some("wait") => function,
        Some(order) => format!("order {order}"),
        None if payload.get("begin").is_some() => "begin".to_owned(),
        None if payload.get("planned").is_some() => "planned".to_owned(),
        None if payload.get("announce").is_some() => "announce".to_owned(),
        None if payload.get("delivery").is_some() => "delivery".to_owned(),
        None if payload.get("early").is_some() => "plan early".to_owned(),
        None if payload.get("refusal").is_some() => "refusal".to_owned(),
        None if payload.get("window").is_some() => "window".to_owned(),
        None if payload.get("reconcile").is_some() => "reconcile".to_owned(),
        None if payload.get("start_runs").is_some() => "start runs".to_owned(),
        None => function,
    }
}

fn run_of(payload: &Value) -> Value {
    let fields = ["run", "begin", "planned", "render"];
    fields.iter().find_map(|field| payload.get(field)).cloned().unwrap_or_default()
}

/// The response of `report` if nothing makes a run wait.
fn usual_response(job: &str, payload: &Value) -> Option<Value> {
    let run = run_of(payload);
    let response = &payload["response"];
    let (answer, outcome) = match (job, response["answer"].as_str()) {
        ("order check" | "announce", _) => ("success", None),
        ("begin", _) if run["mode"] == "apply" => ("validate", None),
        ("begin", _) => ("fetch", None),
        ("planned", Some("success")) => ("validate", None),
        ("planned", Some("continue")) => ("plan", None),
        ("planned", Some("nothing_to_do")) => ("ended", Some("planned")),
        ("planned", outcome) => ("ended", outcome),
        _ => return None,
    };
    Some(json!({"answer": answer, "run": run, "outcome": outcome, "code": response["code"]}))
}

#[async_trait]
impl Resources for Script {
    async fn perform(&self, request: TaskRequest, _time: Duration) -> Result<Value, TaskError> {
        let (function, payload) = match request {
            TaskRequest::Announce { entries } => {
                self.announced.lock().unwrap().push(entries);
                return Ok(json!({}));
            }
            TaskRequest::Read { key } => {
                self.invoked.lock().unwrap().push((format!("read {key}"), Value::Null));
                return self.list.lock().unwrap().clone().ok_or_else(TaskError::no_list);
            }
            TaskRequest::Invoke { function, payload } => (function, payload),
        };
        if let Some(run) = payload.get("render") {
            // Rendering returns the same result as the step before it.
            let response = &payload["response"];
            let answer = response["answer"].as_str().unwrap_or("success");
            let code = &response["code"];
            return Ok(json!({"answer": answer, "code": code, "run": run}));
        }
        let function = job(function, &payload);
        if !self.does.lock().unwrap().contains_key(&*function)
            && let Some(response) = usual_response(&function, &payload)
        {
            return Ok(response);
        }
        self.invoked.lock().unwrap().push((function.clone(), payload.clone()));
        let does = {
            let mut does = self.does.lock().unwrap();
            let does = does.get_mut(function.as_str()).unwrap_or_else(|| panic!("{function}"));
            if does.len() > 1 { does.pop_front() } else { does.front().cloned() }
        };
        self.invocation_signal.notify_one();
        match does.unwrap() {
            Behaviour::Answers(mut answer) => {
                if answer.get("run").is_none() {
                    answer["run"] = run_of(&payload);
                }
                Ok(answer)
            }
            Behaviour::Fails(name) => Err(TaskError(name.to_owned())),
            Behaviour::FailsThen(fail_now) => {
                fail_now.notified().await;
                Err(TaskError("Unavailable".to_owned()))
            }
            Behaviour::Panics => panic!("as it is meant to"),
            Behaviour::Hangs => std::future::pending().await,
        }
    }

    fn may_be_left(&self, request: &TaskRequest) -> bool {
        !matches!(request, TaskRequest::Invoke { function, .. } if function == "ApplyFunction")
    }
}

#[derive(Default)]
struct Visited {
    /// Executions with the states that they entered.
    states: Mutex<Vec<(String, String)>>,
    changed: Notify,
}

impl ExecutionObserver for Visited {
    fn entered(&self, execution: &str, state: &str) {
        self.states.lock().unwrap().push((execution.to_owned(), state.to_owned()));
        self.changed.notify_one();
    }
    fn troubled(&self, execution: &str, error: &StoreError) {
        panic!("{execution}: {error}");
    }
}

impl Visited {
    fn all(&self) -> Vec<String> {
        self.states.lock().unwrap().iter().map(|(_, state)| state.clone()).collect()
    }

    /// Waits until an execution ends, and returns its last state.
    async fn ended(&self, execution: &str) -> String {
        let last = || {
            let states = self.states.lock().unwrap();
            let mut of = states.iter().filter(|(name, _)| name == execution);
            of.next_back().map(|(_, state)| state.clone())
        };
        let ended = async {
            loop {
                match last().filter(|state| ENDS.contains(&state.as_str())) {
                    Some(state) => return state,
                    None => self.changed.notified().await,
                }
            }
        };
        let ended = tokio::time::timeout(TIMEOUT, ended).await;
        ended.unwrap_or_else(|_| panic!("{execution} does not end: {:?}", self.all()))
    }

    /// Waits until one of these states was entered.
    async fn reached(&self, states: &[&str]) {
        let reached = async {
            while !self.all().iter().any(|state| states.contains(&state.as_str())) {
                self.changed.notified().await;
            }
        };
        let reached = tokio::time::timeout(TIMEOUT, reached).await;
        reached.unwrap_or_else(|_| panic!("not {states:?}: {:?}", self.all()));
    }
}

struct Process {
    executions: LocalExecutions,
    visited: Arc<Visited>,
}

fn process(store: &Arc<dyn RecordStore>, script: &Arc<Script>, clock: Arc<dyn Clock>) -> Process {
    static RANDOM: AtomicI64 = AtomicI64::new(1);
    let random = Counter::from(RANDOM.fetch_add(1 << 20, Ordering::SeqCst).unsigned_abs());
    let visited = Arc::new(Visited::default());
    let script = script.clone();
    let observer = visited.clone();
    let random = Arc::new(random);
    let executions =
        LocalExecutions::new(definition(), store.clone(), script, observer, clock, random);
    Process { executions, visited }
}

fn store() -> Arc<dyn RecordStore> {
    Arc::new(MemoryStore::new())
}

fn stopped_clock() -> Arc<dyn Clock> {
    Arc::new(SetClock::at(BEGIN))
}

fn fast_forward_clock() -> Arc<dyn Clock> {
    Arc::new(FastForwardClock(AtomicI64::new(BEGIN)))
}

fn input(mode: &str) -> Value {
    json!({"run": {"run": "r1", "estate": "network", "mode": mode}})
}

/// The token that `report` was given when the run began to wait.
fn token(script: &Script) -> String {
    script.last("ReportFunction")["task_token"].as_str().unwrap().to_owned()
}

/// A simulated process, which is killed by shutting down its runtime.
struct KillableRuntime(Option<Runtime>);

impl KillableRuntime {
    fn new() -> KillableRuntime {
        let runtime = tokio::runtime::Builder::new_multi_thread();
        KillableRuntime(Some({ runtime }.worker_threads(1).enable_all().build().unwrap()))
    }
    fn run<T>(&self, work: impl Future<Output = T>) -> T {
        self.0.as_ref().unwrap().block_on(work)
    }
    /// Returns once all its tasks have stopped.
    fn kill(mut self) {
        self.0.take().unwrap().shutdown_timeout(TIMEOUT);
    }
}

#[test]
fn a_run_that_waits_waits_for_the_next_process_too() {
    let store = store();
    let script = Script::new(&[
        ("FetchFunction", &[answers("success")]),
        ("order check", &[answers("waiting"), answers("success")]),
        ("PreviewFunction", &[answers("nothing_to_do")]),
        ("ReportFunction", &[answers("success")]),
    ]);
    let first = KillableRuntime::new();
    first.run(async {
        let process = process(&store, &script, stopped_clock());
        process.executions.start("r1", &input("plan")).await.unwrap();
        process.visited.reached(&["WaitForUpstream"]).await;
        while script.times("ReportFunction") == 0 {
            script.invocation_signal.notified().await;
        }
        // The function's response is stored a moment later.
        let waits = async {
            let written = || async {
                let records = store.get_all("").await.unwrap();
                String::from_utf8_lossy(&records[0].1.body).contains("\"returned\":true")
            };
            while !written().await {
                tokio::time::sleep(Duration::from_millis(5)).await;
            }
        };
        tokio::time::timeout(TIMEOUT, waits).await.unwrap();
    });
    first.kill();
    let second = KillableRuntime::new();
    second.run(async {
        let process = process(&store, &script, stopped_clock());
        assert_eq!(process.executions.resume().await.unwrap(), 1);
        // Starting an execution with a used name does nothing.
        process.executions.start("r1", &input("plan")).await.unwrap();
        process.executions.succeed(&token(&script)).await.unwrap();
        process.visited.reached(&["Done"]).await;
        assert_eq!(script.times("FetchFunction"), 1);
        assert_eq!(script.times("ReportFunction"), 2, "it did not begin to wait again");
        process.executions.stop().await;
    });
    let third = KillableRuntime::new();
    third.run(async {
        let process = process(&store, &script, stopped_clock());
        assert_eq!(process.executions.resume().await.unwrap(), 0, "it is over");
    });
}

#[test]
fn a_process_that_dies_at_work_counts_as_a_function_that_does() {
    let store = store();
    let script = Script::new(&[
        ("ValidateFunction", &[answers("success")]),
        ("ApplyFunction", &[Behaviour::Hangs]),
        ("ReportFunction", &[answers("failed")]),
    ]);
    // The interrupted task is retried three times. Then the run fails, and the failure is reported.
    for attempt in 1..=5 {
        let killable = KillableRuntime::new();
        killable.run(async {
            let process = process(&store, &script, stopped_clock());
            match attempt {
                1 => process.executions.start("r1", &input("apply")).await.unwrap(),
                _ => {
                    process.executions.resume().await.unwrap();
                }
            }
            match attempt {
                5 => process.visited.reached(&["NotDone"]).await,
                attempt => {
                    while script.times("ApplyFunction") < attempt {
                        let _ = tokio::time::timeout(
                            Duration::from_millis(50),
                            script.invocation_signal.notified(),
                        )
                        .await;
                    }
                }
            }
        });
        killable.kill();
    }
    assert_eq!(script.times("ApplyFunction"), 4);
    assert_eq!(script.last("ReportFunction")["code"], "Runtime.ExitError");
}

#[tokio::test]
async fn a_process_that_stops_leaves_what_changes_nothing_and_waits_for_the_rest() {
    let store = store();
    let script = Script::new(&[
        ("FetchFunction", &[Behaviour::Hangs, answers("success")]),
        ("PreviewFunction", &[answers("nothing_to_do")]),
        ("ReportFunction", &[answers("success")]),
    ]);
    let first = process(&store, &script, stopped_clock());
    first.executions.start("r1", &input("plan")).await.unwrap();
    script.invocation_signal.notified().await;
    tokio::time::timeout(TIMEOUT, first.executions.stop()).await.unwrap();
    // An execution that starts after the stop is left for the next process too.
    let other = json!({"run": {"run": "r2", "estate": "network", "mode": "plan"}});
    first.executions.start("r2", &other).await.unwrap();
    let second = process(&store, &script, stopped_clock());
    assert_eq!(second.executions.resume().await.unwrap(), 2);
    let both_done = async {
        while second.visited.all().iter().filter(|state| *state == "Done").count() < 2 {
            second.visited.changed.notified().await;
        }
    };
    tokio::time::timeout(TIMEOUT, both_done).await.unwrap();
    // A graceful stop does not count as a crash.
    assert_eq!(script.times("FetchFunction"), 3);
}

#[test]
fn what_the_interpreter_does_not_know_is_refused_when_it_is_read() {
    let with_state = |state: Value| json!({"StartAt": "A", "States": {"A": state}}).to_string();
    for (text, says) in [
        (with_state(json!({"Type": "Parallel"})), "unsupported state type \"Parallel\""),
        (with_state(json!({"Type": "Map", "Next": "A"})), "missing field"),
        (with_state(json!({"Type": "Succeed", "Output": {}})), "unknown field `Output`"),
        (with_state(json!({"Type": "Pass", "Parameters": {}, "Next": "B"})), "not defined"),
        (
            with_state(json!({"Type": "Pass", "Parameters": {"a.$": "$.b[0]"}, "Next": "A"})),
            "invalid path",
        ),
        (
            with_state(json!({
                "Type": "Task", "Resource": "arn:aws:states:::sqs:sendMessage", "Parameters": {},
                "TimeoutSeconds": 1, "Next": "A",
            })),
            "unsupported resource",
        ),
        (json!({"StartAt": "A", "States": {}, "TimeoutSeconds": 1}).to_string(), "unknown field"),
    ] {
        let error = Definition::parse(&text).unwrap_err().to_string();
        assert!(error.contains(says), "{error}");
    }
}
