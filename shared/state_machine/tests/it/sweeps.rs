//! Drift scans: many drift checks, a few at a time, and one report.

use super::{
    BEGIN, Behaviour, KillableRuntime, Process, Script, TIMEOUT, Visited, answers, definition,
    fast_forward_clock, process, store,
};
use async_trait::async_trait;
use records::RecordStore;
use serde_json::{Value, json};
use state_machine::executions::Executions;
use state_machine::{Definition, LocalExecutions, Resources, TaskError, TaskRequest};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex};
use std::time::Duration;
use test_environment::{Counter, SetClock};
use tokio::sync::Notify;

/// How many runs the definition allows at once.
const AT_ONCE: usize = 10;
/// The scenarios: the number of runs, or `None` for an unreadable list, and whether the report
/// succeeds.
pub(super) const ENDS: [(Option<usize>, bool); 3] =
    [(Some(2), true), (None, true), (Some(0), false)];

fn list(runs: usize) -> Value {
    let run = |number| json!({"run": format!("r{number}"), "estate": "network", "mode": "drift"});
    (0..runs).map(run).collect()
}

fn sweep() -> Value {
    json!({"drift": {"id": "s1", "runs": "runs/~drift/s1"}})
}

fn scan_report() -> Behaviour {
    Behaviour::Answers(json!({"answer": "success", "estates": 2, "drifted": 1, "not_checked": 0}))
}

/// Runs a drift scan, and returns the states that were entered.
pub(super) async fn run_to_end(runs: Option<usize>, reported: bool) -> Vec<String> {
    let reports = if reported { scan_report() } else { Behaviour::Fails("Unavailable") };
    let script = Script::new(&[
        ("FetchFunction", &[answers("success")]),
        ("PlanFunction", &[answers("nothing_to_do")]),
        ("ReportFunction", &[reports]),
    ]);
    *script.list.lock().unwrap() = runs.map(list);
    let process = process(&store(), &script, fast_forward_clock());
    process.executions.start("s1", &sweep()).await.unwrap();
    let end = process.visited.ended("s1").await;
    process.executions.stop().await;
    assert_eq!(end, if reported { "Done" } else { "NotTold" });
    let last = script.announced.lock().unwrap().last().cloned().unwrap();
    assert_eq!(last[0]["Detail"]["drift"], "s1", "{last}");
    // An unreadable list is retried, and the scan is still reported.
    let reads = script.times("read runs/~drift/s1");
    assert_eq!(reads, if runs.is_none() { 4 } else { 1 });
    assert_eq!(script.times("FetchFunction"), runs.unwrap_or_default());
    assert_eq!(script.last("ReportFunction"), sweep());
    process.visited.all()
}

/// Slow functions that count how many run at once.
#[derive(Default)]
struct Fleet {
    runs: usize,
    /// Runs whose plan always fails.
    broken: BTreeSet<String>,
    /// A run whose plan never returns.
    hangs: Mutex<Option<String>>,
    running: Mutex<usize>,
    most: Mutex<usize>,
    invoked: Mutex<BTreeMap<(String, String), usize>>,
    hung: Notify,
}

#[async_trait]
impl Resources for Fleet {
    async fn perform(&self, request: TaskRequest, _time: Duration) -> Result<Value, TaskError> {
        let (function, payload) = match request {
            TaskRequest::Announce { .. } => return Ok(json!({})),
            TaskRequest::Read { .. } => return Ok(list(self.runs)),
            TaskRequest::Invoke { function, payload } => (function, payload),
        };
        let function = super::job(function, &payload);
        let run = payload["run"]["run"].as_str().unwrap_or("sweep").to_owned();
        *self.invoked.lock().unwrap().entry((function.clone(), run.clone())).or_default() += 1;
        if function != "PlanFunction" {
            let answer = json!({
                "answer": "success",
                "run": payload["run"],
                "estates": self.runs,
                "drifted": 0,
                "not_checked": 0,
            });
            return Ok(answer);
        }
        if self.hangs.lock().unwrap().as_ref() == Some(&run) {
            self.hung.notify_one();
            return std::future::pending().await;
        }
        {
            let mut running = self.running.lock().unwrap();
            *running += 1;
            let mut most = self.most.lock().unwrap();
            *most = (*most).max(*running);
        }
        // Let the other runs proceed.
        for _ in 0..100 {
            tokio::task::yield_now().await;
        }
        *self.running.lock().unwrap() -= 1;
        if self.broken.contains(&run) {
            Ok(json!({"answer": "failed", "code": "plan", "run": payload["run"]}))
        } else {
            Ok(json!({"answer": "nothing_to_do", "run": payload["run"]}))
        }
    }

    fn may_be_left(&self, _request: &TaskRequest) -> bool {
        true
    }
}

impl Fleet {
    fn times(&self, function: &str, run: &str) -> usize {
        let key = (function.to_owned(), run.to_owned());
        self.invoked.lock().unwrap().get(&key).copied().unwrap_or_default()
    }
}

fn started(store: &Arc<dyn RecordStore>, fleet: &Arc<Fleet>, first: u64) -> Process {
    started_as(definition(), store, fleet, first)
}

fn started_as(
    definition: Definition,
    store: &Arc<dyn RecordStore>,
    fleet: &Arc<Fleet>,
    first: u64,
) -> Process {
    let visited = Arc::new(Visited::default());
    let random = Arc::new(Counter::from(first));
    let clock = Arc::new(SetClock::at(BEGIN));
    let executions = LocalExecutions::new(
        definition,
        store.clone(),
        fleet.clone(),
        visited.clone(),
        clock,
        random,
    );
    Process { executions, visited }
}

#[tokio::test]
async fn a_few_runs_work_at_once_and_one_that_fails_keeps_no_other_from_working() {
    let broken = (0..25).step_by(3).map(|number| format!("r{number}")).collect();
    let fleet = Arc::new(Fleet { runs: 25, broken, ..Fleet::default() });
    let process = started(&store(), &fleet, 1);
    process.executions.start("s1", &sweep()).await.unwrap();
    assert_eq!(process.visited.ended("s1").await, "Done");
    process.executions.stop().await;
    assert_eq!(*fleet.most.lock().unwrap(), AT_ONCE);
    for number in 0..25 {
        let run = format!("r{number}");
        for function in ["FetchFunction", "PlanFunction", "ReportFunction"] {
            assert_eq!(fleet.times(function, &run), 1, "{function} of {run}");
        }
        // Each run is an execution with its own name.
        let end = process.visited.ended(&run).await;
        assert_eq!(end, "Done");
    }
    assert_eq!(fleet.times("ReportFunction", "sweep"), 1);
}

/// The deployed definition with this percentage of tolerated failures, changed so that every run
/// fails.
fn intolerant(percentage: u64) -> Definition {
    let path = concat!(env!("CARGO_MANIFEST_DIR"), "/../../functions/run.asl.json");
    let text = std::fs::read_to_string(path).unwrap();
    let mut definition: Value = serde_json::from_str(&text).unwrap();
    let map = &mut definition["States"]["LookForDrift"];
    map["ToleratedFailurePercentage"] = json!(percentage);
    definition["States"]["Done"] = json!({"Type": "Fail", "Error": "NotDone"});
    Definition::parse(&definition.to_string()).unwrap()
}

#[tokio::test]
async fn more_failures_than_are_tolerated_end_a_map() {
    for (tolerated, begun) in [(19, 2), (20, 3), (100, 10)] {
        let fleet = Arc::new(Fleet { runs: 10, ..Fleet::default() });
        let process = started_as(intolerant(tolerated), &store(), &fleet, 1);
        let one_at_a_time = json!({"drift": sweep()["drift"], "concurrency": 1});
        process.executions.start("s1", &one_at_a_time).await.unwrap();
        process.visited.ended("s1").await;
        process.executions.stop().await;
        let planned = (0..10).filter(|n| fleet.times("PlanFunction", &format!("r{n}")) > 0);
        assert_eq!(planned.count(), begun, "of which {tolerated} in a hundred may fail");
        assert_eq!(fleet.times("ReportFunction", "sweep"), 1, "it is reported all the same");
    }
}

#[test]
fn a_sweep_is_gone_on_with_by_the_next_process_and_no_run_is_begun_twice() {
    let store = store();
    let fleet = Arc::new(Fleet { runs: 15, ..Fleet::default() });
    *fleet.hangs.lock().unwrap() = Some("r12".to_owned());
    let first = KillableRuntime::new();
    first.run(async {
        let process = started(&store, &fleet, 1);
        process.executions.start("s1", &sweep()).await.unwrap();
        tokio::time::timeout(TIMEOUT, fleet.hung.notified()).await.unwrap();
        for run in ["r0", "r5"] {
            process.visited.ended(run).await;
        }
    });
    first.kill();
    *fleet.hangs.lock().unwrap() = None;
    let second = KillableRuntime::new();
    second.run(async {
        let process = started(&store, &fleet, 1 << 20);
        assert_eq!(
            process.executions.resume().await.unwrap(),
            1,
            "the sweep, and with it its runs"
        );
        assert_eq!(process.visited.ended("s1").await, "Done");
        process.executions.stop().await;
    });
    for number in 0..15 {
        let run = format!("r{number}");
        // An interrupted task is repeated, like a function that crashed.
        assert!(fleet.times("PlanFunction", &run) <= 2, "{run}");
        assert!(fleet.times("ReportFunction", &run) >= 1, "{run}");
    }
    for run in ["r0", "r5"] {
        assert_eq!(fleet.times("FetchFunction", run), 1, "{run} was over");
    }
    assert_eq!(fleet.times("ReportFunction", "sweep"), 1);
}

#[tokio::test]
async fn a_process_that_stops_leaves_a_sweep_to_the_next_one() {
    let store = store();
    let fleet = Arc::new(Fleet { runs: 3, ..Fleet::default() });
    *fleet.hangs.lock().unwrap() = Some("r1".to_owned());
    let first = started(&store, &fleet, 1);
    first.executions.start("s1", &sweep()).await.unwrap();
    tokio::time::timeout(TIMEOUT, fleet.hung.notified()).await.unwrap();
    tokio::time::timeout(TIMEOUT, first.executions.stop()).await.unwrap();
    *fleet.hangs.lock().unwrap() = None;
    let second = started(&store, &fleet, 1 << 20);
    assert_eq!(second.executions.resume().await.unwrap(), 1);
    // Starting the same scan again does nothing.
    second.executions.start("s1", &sweep()).await.unwrap();
    assert_eq!(second.visited.ended("s1").await, "Done");
    second.executions.stop().await;
    assert_eq!(fleet.times("ReportFunction", "sweep"), 1);
}
