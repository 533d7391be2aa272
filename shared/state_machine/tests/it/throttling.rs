//! Throttles each invocation of the definition in turn, for hours of virtual time. The execution
//! must then do exactly what it does without throttling.

use super::{BEGIN, LATER, Visited, definition, input, store};
use async_trait::async_trait;
use engine_model::environment::clock::Clock;
use jiff::Timestamp;
use records::RecordStore;
use serde_json::{Value, json};
use state_machine::executions::Executions;
use state_machine::{Definition, LocalExecutions, Resources, TaskError, TaskRequest};
use std::collections::BTreeSet;
use std::pin::Pin;
use std::sync::{Arc, Mutex, OnceLock};
use std::time::Duration;
use test_environment::{Counter, SetClock};

/// A clock whose sleep lasts until the only stored execution is due.
struct SkippingClock {
    time: Arc<SetClock>,
    store: Arc<dyn RecordStore>,
}

impl Clock for SkippingClock {
    fn now(&self) -> Timestamp {
        self.time.now()
    }
    fn elapsed(&self) -> Duration {
        self.time.elapsed()
    }
    fn sleep(&self, _: Duration) -> Pin<Box<dyn Future<Output = ()> + Send>> {
        let time = self.time.clone();
        let store = self.store.clone();
        Box::pin(async move {
            let records = store.get_all("").await.unwrap();
            let execution: Value = serde_json::from_slice(&records[0].1.body).unwrap();
            time.advance(execution["standing"]["due"]["at"].as_i64().unwrap() - time.seconds());
        })
    }
}

struct Story {
    input: Value,
    is_protected: bool,
    /// The first responses of states. `error` fails the task. All later responses are successes.
    responses: Vec<(String, Value)>,
}

struct Lambda {
    is_protected: bool,
    responses: Mutex<Vec<(String, Value)>>,
    /// The state whose invocations are throttled, from its first one on.
    throttled: Option<String>,
    throttled_until: OnceLock<i64>,
    time: Arc<SetClock>,
    visited: Arc<Visited>,
    executions: OnceLock<LocalExecutions>,
    /// The states whose functions have run, with their payloads.
    invoked: Mutex<Vec<(String, Value)>>,
}

impl Lambda {
    fn throttles(&self, state: &str) -> bool {
        let hours = if std::env::var_os("PLUMB_TEST_SOAK").is_some() { 24 } else { 4 };
        let now = self.time.seconds();
        self.throttled.as_deref() == Some(state)
            && now < *self.throttled_until.get_or_init(|| now + hours * 60 * 60)
    }

    fn response(&self, state: &str) -> Value {
        let mut responses = self.responses.lock().unwrap();
        let usual = match state {
            "BeginJob" => "fetch",
            "Planned" => "validate",
            "Render" => "nothing_to_do",
            _ => "success",
        };
        responses
            .iter()
            .position(|(name, _)| name == state.trim_start_matches("Protected"))
            .map_or(json!({"answer": usual}), |position| responses.remove(position).1)
    }
}

#[async_trait]
impl Resources for Lambda {
    async fn perform(&self, request: TaskRequest, _time: Duration) -> Result<Value, TaskError> {
        let TaskRequest::Invoke { mut payload, .. } = request else { return Ok(json!([])) };
        let state = self.visited.states.lock().unwrap().last().unwrap().1.clone();
        if self.throttles(&state) {
            return Err(TaskError("Lambda.TooManyRequestsException".to_owned()));
        }
        let mut response = self.response(&state);
        let token = payload["task_token"].take();
        if response.get("run").is_none() {
            response["run"] = crate::run_of(&payload);
        }
        if self.is_protected {
            response["protected"] = json!(true);
        }
        self.invoked.lock().unwrap().push((state, payload));
        if let Some(error) = response["error"].as_str() {
            return Err(TaskError(error.to_owned()));
        }
        if let Some(token) = token.as_str() {
            self.executions.get().unwrap().succeed(token).await.unwrap();
        }
        Ok(response)
    }

    fn may_be_left(&self, _: &TaskRequest) -> bool {
        true
    }
}

#[derive(Debug, PartialEq)]
struct Trace {
    invoked: Vec<(String, Value)>,
    end: String,
}

impl Story {
    fn new(input: Value, responses: &[(&str, Value)]) -> Story {
        let responses =
            responses.iter().map(|(state, response)| ((*state).to_owned(), response.clone()));
        Story { input, is_protected: false, responses: responses.collect() }
    }

    /// Makes these steps move to the long runner, whose first builds are refused.
    fn with_refused_builds(mut self, steps: &[&str]) -> Story {
        let refused = json!({"error": "CodeBuild.AccountLimitExceededException"});
        for step in steps {
            self.responses.extend(vec![(format!("{step}OnLongRunner"), refused.clone()); 3]);
            for state in [(*step).to_owned(), format!("{step}BuildRefused")] {
                self.responses.push((state, json!({"answer": "long_runner"})));
            }
        }
        self
    }

    async fn run(&self, definition: &Definition, throttled: Option<&str>) -> Trace {
        let store = store();
        let time = Arc::new(SetClock::at(BEGIN));
        let lambda = Arc::new(Lambda {
            is_protected: self.is_protected,
            responses: Mutex::new(self.responses.clone()),
            throttled: throttled.map(str::to_owned),
            throttled_until: OnceLock::new(),
            time: time.clone(),
            visited: Arc::default(),
            executions: OnceLock::new(),
            invoked: Mutex::default(),
        });
        let executions = LocalExecutions::new(
            definition.clone(),
            store.clone(),
            lambda.clone(),
            lambda.visited.clone(),
            Arc::new(SkippingClock { time, store }),
            Arc::new(Counter::default()),
        );
        lambda.executions.get_or_init(|| executions).start("r1", &self.input).await.unwrap();
        let end = lambda.visited.ended("r1").await;
        let invoked = lambda.invoked.lock().unwrap().clone();
        Trace { invoked, end }
    }
}

fn stories() -> Vec<Story> {
    let mut early = input("deploy")["run"].clone();
    early["job"] = json!({"is_early": true});
    let waits = [
        ("BeginJob", json!({"answer": "fetch", "run": early})),
        ("Planned", json!({"answer": "plan", "run": input("deploy")["run"]})),
        ("Report", json!({"answer": "success", "delivery": {"at": LATER}})),
    ];
    let scanned = json!({"answer": "success", "estates": 0, "drifted": 0, "not_checked": 0});
    vec![
        Story::new(input("apply"), &[("BeginJob", json!({"answer": "validate"}))])
            .with_refused_builds(&["Validate", "Apply"]),
        Story::new(input("deploy"), &waits).with_refused_builds(&["Plan"]),
        Story::new(input("plan"), &[("CheckUpstream", json!({"answer": "waiting"}))])
            .with_refused_builds(&["Preview"]),
        Story::new(json!({"drift": {"id": "s1", "runs": "list"}}), &[("ReportDrift", scanned)]),
        Story::new(json!({"window": {}}), &[]),
        Story::new(json!({"reconcile": {}}), &[]),
        Story::new(json!({"start_runs": "s1"}), &[]),
    ]
}

fn states_that_invoke_functions() -> BTreeSet<String> {
    let text = include_str!("../../../../functions/run.asl.json");
    let definition: Value = serde_json::from_str(text).unwrap();
    let invoking = definition["States"]
        .as_object()
        .unwrap()
        .iter()
        .filter(|(_, state)| state["Parameters"]["FunctionName"].is_string());
    invoking.map(|(name, _)| name.clone()).collect()
}

#[tokio::test]
async fn a_throttled_invocation_only_delays_its_execution() {
    let definition = definition();
    let mut untried = states_that_invoke_functions();
    let protected = stories().into_iter().map(|story| Story { is_protected: true, ..story });
    let mut harmed = Vec::new();
    for story in stories().into_iter().chain(protected) {
        let expected = story.run(&definition, None).await;
        assert_eq!(expected.end, "Done", "{expected:?}");
        for (state, _) in &expected.invoked {
            if untried.remove(state) && story.run(&definition, Some(state)).await != expected {
                harmed.push(state.clone());
            }
        }
    }
    assert!(harmed.is_empty(), "throttling these states changes the result: {harmed:?}");
    assert!(untried.is_empty(), "no story reaches {untried:?}");
}

/// The stack's alarm counts the executions that end in any state other than `Done`.
#[tokio::test]
async fn an_execution_fails_only_if_its_run_needs_attention() {
    let error = |name: &str| json!({"error": name});
    let failed = |code: &str| json!({"answer": "failed", "code": code});
    let ended = |outcome: &str, code: Option<&str>| json!({"answer": "ended", "outcome": outcome, "code": code});
    let mut cases = vec![
        ("BeginJob", ended("declined", None), "Done"),
        ("BeginJob", ended("superseded", None), "Done"),
        ("BeginJob", ended("timed_out", None), "NotDone"),
        ("Planned", ended("failed", Some("cancelled")), "Done"),
        ("Planned", ended("failed", Some("plan")), "NotDone"),
        ("Validate", json!({"answer": "rejected", "code": "drifted"}), "NotDone"),
        ("Apply", failed("stopped"), "NotDone"),
    ];
    cases.extend(["Superseded", "Cancelled"].map(|name| ("WaitForUpstream", error(name), "Done")));
    for state in ["Fetch", "CheckUpstream", "Render", "Validate", "Apply"] {
        cases.extend(["superseded", "cancelled"].map(|code| (state, failed(code), "Done")));
        cases.push((state, failed("store"), "NotDone"));
    }
    let definition = definition();
    for (state, response, end) in cases {
        let responses = [
            (state, response.clone()),
            ("CheckUpstream", json!({"answer": "waiting"})),
            ("Report", json!({"answer": "failed", "delivery": {"at": LATER}})),
        ];
        let is_preview = ["WaitForUpstream", "CheckUpstream", "Render"].contains(&state);
        let mode = if is_preview { "plan" } else { "deploy" };
        for is_protected in [false, true] {
            let story = Story { is_protected, ..Story::new(input(mode), &responses) };
            let trace = story.run(&definition, None).await;
            assert_eq!(trace.end, end, "{state}: {response}");
            assert_eq!(trace.invoked.last().unwrap().0, "Deliver", "{state}: {response}");
        }
    }
}
