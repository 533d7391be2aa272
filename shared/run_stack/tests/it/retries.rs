//! The errors of Lambda that the state machine retries.

use serde_json::Value;
use std::cmp::Reverse;
use std::collections::BinaryHeap;
use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher};

/// Seconds that a task waits in total before it gives up on an error, with the language's defaults.
fn seconds_of_retries(task: &Value, error: &str) -> f64 {
    let names =
        |retrier: &&Value| retrier["ErrorEquals"].as_array().unwrap().contains(&error.into());
    let Some(retrier) = task["Retry"].as_array().unwrap().iter().find(names) else { return 0.0 };
    let number = |name: &str, default: f64| retrier[name].as_f64().unwrap_or(default);
    let waits = std::iter::successors(Some(number("IntervalSeconds", 1.0)), |wait| {
        Some((wait * number("BackoffRate", 2.0)).min(number("MaxDelaySeconds", f64::MAX)))
    });
    let attempts = usize::try_from(retrier["MaxAttempts"].as_u64().unwrap_or(3)).unwrap();
    waits.take(attempts).sum()
}

#[test]
fn every_function_is_retried_if_lambda_fails_or_has_to_reactivate_it() {
    let definition = include_str!("../../../../functions/run.asl.json");
    let definition: Value = serde_json::from_str(definition).unwrap();
    let states = definition["States"].as_object().unwrap().iter();
    let invokes =
        |task: &Value| task["Resource"].as_str().is_some_and(|arn| arn.contains(":lambda:"));
    let tasks: Vec<_> = states.filter(|(_, task)| invokes(task)).collect();
    assert!(tasks.len() >= 7);
    for (name, task) in tasks {
        for error in [
            "Lambda.ClientExecutionTimeoutException",
            "Lambda.ServiceException",
            "Lambda.TooManyRequestsException",
            "Runtime.OutOfMemory",
        ] {
            assert!(seconds_of_retries(task, error) > 0.0, "{name} does not retry {error}");
        }
        // Lambda needs several minutes to create the network interface of an inactive function
        // again.
        for error in ["Lambda.ResourceNotReadyException", "Lambda.CodeArtifactUserPendingException"]
        {
            assert!(seconds_of_retries(task, error) >= 300.0, "{name} gives up on {error} early");
        }
    }
}

/// The steps of a run, with the seconds for which each occupies one concurrent execution.
const STEPS: [(&str, u64); 10] = [
    ("BeginJob", 1),
    ("Fetch", 5),
    ("PlanEarly", 120),
    ("Planned", 1),
    ("Plan", 120),
    ("Planned", 1),
    ("BeginJob", 1),
    ("Validate", 60),
    ("Apply", 180),
    ("Report", 1),
];

#[derive(Clone, Default)]
struct Progress {
    step: usize,
    retries: u32,
    attempts: u32,
}

/// A model of Lambda's quota and of Step Functions' retries, which shares no code with the
/// interpreter.
#[test]
fn a_thousand_runs_that_start_at_once_get_through_a_quota_of_ten() {
    let path = concat!(env!("CARGO_MANIFEST_DIR"), "/../../functions/run.asl.json");
    let definition: Value = serde_json::from_slice(&std::fs::read(path).unwrap()).unwrap();
    let retriers = STEPS.map(|(state, _)| {
        let retrier = &definition["States"][state]["Retry"][0];
        assert_eq!(retrier["ErrorEquals"][0], "Lambda.TooManyRequestsException");
        assert_eq!(retrier["JitterStrategy"], "FULL");
        ["IntervalSeconds", "BackoffRate", "MaxDelaySeconds", "MaxAttempts"]
            .map(|name| retrier[name].as_f64().unwrap())
    });
    let mut runs = vec![Progress::default(); 1_000];
    let mut busy_until = [0_u64; 10];
    let mut due: BinaryHeap<_> = (0..runs.len()).map(|run| Reverse((0_u64, run))).collect();
    while let Some(Reverse((now, number))) = due.pop() {
        let run = &mut runs[number];
        let Some((state, seconds)) = STEPS.get(run.step) else { continue };
        run.attempts += 1;
        assert!(3 * run.attempts < 25_000, "the history of run {number} is full");
        assert!(now < 24 * 60 * 60, "run {number} is late, or its plan may have expired");
        if let Some(slot) = busy_until.iter_mut().find(|until| **until <= now) {
            *slot = now + seconds;
            run.step += 1;
            run.retries = 0;
            due.push(Reverse((*slot, number)));
            continue;
        }
        let [interval, rate, longest, most] = retriers[run.step];
        assert!(f64::from(run.retries) < most, "{state} of run {number} gives up after {now} s");
        let pause = (interval * rate.powf(f64::from(run.retries))).min(longest) as u64;
        let random =
            BuildHasherDefault::<DefaultHasher>::default().hash_one((number, run.attempts));
        run.retries += 1;
        due.push(Reverse((now + random % (pause + 1), number)));
    }
}
