//! Callbacks that arrive early or reach a process that dies, and writes whose response is lost.

use super::{
    BEGIN, Behaviour, KillableRuntime, Process, Script, TIMEOUT, Visited, answers, definition,
    input, process, stopped_clock, store, token,
};
use async_trait::async_trait;
use engine_model::environment::clock::Clock;
use jiff::Timestamp;
use records::testing::{Answer, ObservedStore, Write};
use records::{Key, MemoryStore, RecordStore, StoreError};
use serde_json::{Value, json};
use state_machine::executions::{ExecutionError, Executions};
use state_machine::{
    Definition, ExecutionObserver, LocalExecutions, Resources, TaskError, TaskRequest,
};
use std::future::Future;
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;
use test_environment::Counter;
use tokio::sync::Notify;

/// The number of store writes in a run that is approved and applied: its start, the start and end
/// of seven tasks, and storing and consuming the callback.
const WRITES: u64 = 17;

/// A clock that never advances, even during a sleep.
struct FrozenClock;

impl Clock for FrozenClock {
    fn now(&self) -> Timestamp {
        Timestamp::from_second(BEGIN).unwrap()
    }
    fn elapsed(&self) -> Duration {
        Duration::ZERO
    }
    fn sleep(&self, _duration: Duration) -> Pin<Box<dyn Future<Output = ()> + Send>> {
        Box::pin(tokio::task::yield_now())
    }
}

/// An observer that ignores store errors.
struct IgnoreErrors;

impl ExecutionObserver for IgnoreErrors {
    fn entered(&self, _execution: &str, _state: &str) {}
    fn troubled(&self, _execution: &str, _error: &StoreError) {}
}

fn executions(store: &Arc<dyn RecordStore>, script: &Arc<Script>, first: u64) -> LocalExecutions {
    let random = Arc::new(Counter::from(first));
    let clock = Arc::new(FrozenClock);
    let store = store.clone();
    let script = script.clone();
    let observer = Arc::new(IgnoreErrors);
    LocalExecutions::new(definition(), store, script, observer, clock, random)
}

/// Waits until the only execution of a store is over.
async fn over(store: &Arc<dyn RecordStore>) {
    let ended = || async {
        let records = store.get_all("").await.unwrap();
        String::from_utf8_lossy(&records[0].1.body).contains("\"ended\"")
    };
    let ends = async {
        while !ended().await {
            tokio::time::sleep(Duration::from_millis(5)).await;
        }
    };
    tokio::time::timeout(TIMEOUT, ends).await.unwrap();
}

/// Waits for the first invocation of `report`, and returns its task token.
async fn asked(script: &Script) -> String {
    loop {
        let first = {
            let invoked = script.invoked.lock().unwrap();
            let mut of = invoked.iter().filter(|(name, _)| name == "ReportFunction");
            of.next().map(|(_, payload)| payload["task_token"].as_str().unwrap().to_owned())
        };
        match first {
            Some(token) => return token,
            None => script.invocation_signal.notified().await,
        }
    }
}

/// Asserts that no function was skipped or repeated.
fn done_once(script: &Script, lost: u64) {
    for (function, times) in
        [("FetchFunction", 1), ("order check", 2), ("PreviewFunction", 1), ("ReportFunction", 2)]
    {
        assert_eq!(script.times(function), times, "{function}, at the write {lost}");
    }
    assert_eq!(script.last("ReportFunction")["outcome"], "planned", "at the write {lost}");
    assert_eq!(script.announced.lock().unwrap().len(), 1, "at the write {lost}");
}

/// Sends the callback for the first task token, and retries once if its response is lost.
async fn answered(executions: &LocalExecutions, script: &Script) {
    let token = asked(script).await;
    for _ in 0..2 {
        match executions.succeed(&token).await {
            Ok(()) | Err(ExecutionError::NotWaiting) => return,
            Err(_) => {}
        }
    }
    panic!("no answer is taken");
}

#[tokio::test]
async fn a_write_of_which_nobody_hears_is_neither_lost_nor_repeated() {
    for lost in 1..=WRITES {
        let answer =
            move |write: &Write| if write.number == lost { Answer::Lose } else { Answer::Deliver };
        let store: Arc<dyn RecordStore> = Arc::new(ObservedStore::new(MemoryStore::new(), answer));
        let script = asking(answers("success"));
        let executions = executions(&store, &script, 1);
        if executions.start("r1", &input("plan")).await.is_err() {
            // Retry, as a repository host does if a webhook gets no response.
            executions.start("r1", &input("plan")).await.unwrap();
        }
        answered(&executions, &script).await;
        over(&store).await;
        executions.stop().await;
        done_once(&script, lost);
    }
}

#[test]
fn a_process_that_is_killed_at_any_write_is_gone_on_with() {
    for lost in 1..=WRITES {
        let kept = Arc::new(MemoryStore::new());
        let dies = Arc::new(Notify::new());
        let at = dies.clone();
        let answer = move |write: &Write| {
            if write.number == lost {
                at.notify_one();
                Answer::Withhold
            } else {
                Answer::Deliver
            }
        };
        let observed: Arc<dyn RecordStore> = Arc::new(ObservedStore::new(kept.clone(), answer));
        let kept: Arc<dyn RecordStore> = kept;
        let script = asking(answers("success"));
        let first = KillableRuntime::new();
        first.run(async {
            let executions = executions(&observed, &script, 1);
            let work = async {
                executions.start("r1", &input("plan")).await.unwrap();
                answered(&executions, &script).await;
                over(&observed).await;
            };
            tokio::select! {
                () = work => {}
                () = dies.notified() => {}
            }
        });
        first.kill();
        let second = KillableRuntime::new();
        second.run(async {
            let executions = executions(&kept, &script, 1 << 20);
            executions.resume().await.unwrap();
            answered(&executions, &script).await;
            over(&kept).await;
            executions.stop().await;
        });
        done_once(&script, lost);
    }
}

#[test]
fn a_task_that_the_definition_no_longer_has_is_the_end() {
    let store = store();
    let script = Script::new(&[("FetchFunction", &[Behaviour::Hangs])]);
    let first = KillableRuntime::new();
    first.run(async {
        let process = process(&store, &script, stopped_clock());
        process.executions.start("r1", &input("plan")).await.unwrap();
        script.invocation_signal.notified().await;
    });
    first.kill();
    let definition = json!({"StartAt": "Done", "States": {"Done": {"Type": "Succeed"}}});
    let definition = Definition::parse(&definition.to_string()).unwrap();
    let second = KillableRuntime::new();
    second.run(async {
        let observer = Arc::new(IgnoreErrors);
        let random = Arc::new(Counter::from(1 << 20));
        let kept = store.clone();
        let resources = script.clone();
        let executions =
            LocalExecutions::new(definition, kept, resources, observer, stopped_clock(), random);
        assert_eq!(executions.resume().await.unwrap(), 1);
        over(&store).await;
        executions.stop().await;
    });
    assert_eq!(script.times("FetchFunction"), 1);
}

/// A preview whose wake-up arrives before the invocation that requests it has returned.
async fn answered_early(store: &Arc<dyn RecordStore>, script: &Arc<Script>) -> Process {
    let process = process(store, script, stopped_clock());
    process.executions.start("r1", &input("plan")).await.unwrap();
    while script.times("ReportFunction") == 0 {
        let _ =
            tokio::time::timeout(Duration::from_millis(50), script.invocation_signal.notified())
                .await;
    }
    process.executions.succeed(&token(script)).await.unwrap();
    process
}

fn asking(asks: Behaviour) -> Arc<Script> {
    Script::new(&[
        ("FetchFunction", &[answers("success")]),
        ("order check", &[answers("waiting"), answers("success")]),
        ("PreviewFunction", &[answers("nothing_to_do")]),
        ("ReportFunction", &[asks, answers("success")]),
    ])
}

#[tokio::test]
async fn an_answer_counts_where_not_everybody_could_be_asked() {
    let store = store();
    let fail_now = Arc::new(Notify::new());
    let script = asking(Behaviour::FailsThen(fail_now.clone()));
    let process = answered_early(&store, &script).await;
    fail_now.notify_one();
    process.visited.reached(&["Done"]).await;
    process.executions.stop().await;
    assert_eq!(script.times("ReportFunction"), 2, "nobody was asked again");
}

#[tokio::test]
async fn an_answer_counts_where_the_process_stops_while_it_asks() {
    let store = store();
    let script = asking(Behaviour::Hangs);
    let first = answered_early(&store, &script).await;
    tokio::time::timeout(TIMEOUT, first.executions.stop()).await.unwrap();
    let second = process(&store, &script, stopped_clock());
    assert_eq!(second.executions.resume().await.unwrap(), 1);
    second.visited.reached(&["Done"]).await;
    second.executions.stop().await;
    assert_eq!(script.times("ReportFunction"), 2, "nobody was asked again");
}

/// A function that waits for capacity for longer than its own time limit.
struct Queued;

#[async_trait]
impl Resources for Queued {
    async fn perform(&self, _request: TaskRequest, time: Duration) -> Result<Value, TaskError> {
        tokio::time::sleep(time + Duration::from_millis(100)).await;
        Ok(json!({}))
    }

    fn may_be_left(&self, _request: &TaskRequest) -> bool {
        true
    }
}

/// One task with a timeout of one second and no retries.
fn one_task() -> Definition {
    let definition = json!({"StartAt": "A", "States": {
        "A": {
            "Type": "Task", "Resource": "arn:aws:states:::lambda:invoke", "Parameters": {},
            "TimeoutSeconds": 1, "Next": "Done",
        },
        "Done": {"Type": "Succeed"},
    }});
    Definition::parse(&definition.to_string()).unwrap()
}

/// Resources that keep the first task waiting for capacity until the process stops.
#[derive(Default)]
struct NoCapacity {
    times: AtomicUsize,
    asked: Notify,
    stops: Notify,
}

#[async_trait]
impl Resources for NoCapacity {
    async fn perform(&self, _request: TaskRequest, _time: Duration) -> Result<Value, TaskError> {
        if self.times.fetch_add(1, Ordering::SeqCst) == 0 {
            self.asked.notify_one();
            self.stops.notified().await;
            return Err(TaskError::not_begun());
        }
        Ok(json!({}))
    }

    fn may_be_left(&self, _request: &TaskRequest) -> bool {
        false
    }
}

#[tokio::test]
async fn what_waits_for_room_when_the_process_stops_is_not_tried_in_vain() {
    let store = store();
    let full = Arc::new(NoCapacity::default());
    let visited = Arc::new(Visited::default());
    let process = |first: u64| {
        let store = store.clone();
        let full = full.clone();
        let visited = visited.clone();
        let random = Arc::new(Counter::from(first));
        LocalExecutions::new(one_task(), store, full, visited, stopped_clock(), random)
    };
    let first = process(1);
    first.start("r1", &input("plan")).await.unwrap();
    full.asked.notified().await;
    tokio::join!(first.stop(), async { full.stops.notify_one() });
    let second = process(1 << 20);
    assert_eq!(second.resume().await.unwrap(), 1);
    visited.reached(&["Done"]).await;
    second.stop().await;
}

#[tokio::test]
async fn waiting_for_room_is_no_part_of_the_time_of_a_task() {
    let visited = Arc::new(Visited::default());
    let random = Arc::new(Counter::default());
    let resources = Arc::new(Queued);
    let observer = visited.clone();
    let executions =
        LocalExecutions::new(one_task(), store(), resources, observer, stopped_clock(), random);
    executions.start("r1", &input("plan")).await.unwrap();
    visited.reached(&["Done"]).await;
    executions.stop().await;
}

#[tokio::test]
async fn an_execution_that_cannot_be_read_keeps_all_from_being_begun() {
    let store = store();
    let script = asking(answers("success"));
    let first = process(&store, &script, stopped_clock());
    first.executions.stop().await;
    first.executions.start("r1", &input("plan")).await.unwrap();
    store.put_if_absent(&Key::new("r2").unwrap(), "{}".into()).await.unwrap();
    let second = process(&store, &script, stopped_clock());
    let error = second.executions.resume().await.unwrap_err().to_string();
    assert!(error.contains("execution r2"), "{error}");
    for _ in 0..100 {
        tokio::task::yield_now().await;
    }
    second.executions.stop().await;
    assert_eq!(script.times("FetchFunction"), 0);
}
