//! Every path through the definition ends with a report.

use super::{
    Behaviour, ENDS, LATER, Script, answers, definition, fast_forward_clock, input, process,
};
use super::{stopped_clock, store, sweeps, token};
use serde_json::{Value, json};
use state_machine::executions::{ExecutionError, Executions};
use std::collections::BTreeSet;
use std::sync::Arc;

/// The event that ends the wait of a preview.
#[derive(Clone, Copy)]
enum Wait {
    None,
    IsWoken,
    Ends(&'static str),
    TimesOut,
}

/// Drives a run to its end. Returns the states that were entered, and its outcome.
async fn run_to_end(mode: &str, script: &Arc<Script>, wait: Wait) -> (Vec<String>, Value) {
    let store = store();
    let clock = match wait {
        // Stop the clock, so that the wait does not time out.
        Wait::IsWoken | Wait::Ends(_) => stopped_clock(),
        Wait::None | Wait::TimesOut => fast_forward_clock(),
    };
    let process = process(&store, script, clock);
    process.executions.start("r1", &input(mode)).await.unwrap();
    if let Wait::IsWoken | Wait::Ends(_) = wait {
        process.visited.reached(&["WaitForUpstream"]).await;
        while script.times("ReportFunction") == 0 {
            script.invocation_signal.notified().await;
        }
        let token = token(script);
        match wait {
            Wait::Ends(error) => process.executions.fail(&token, error).await.unwrap(),
            _ => process.executions.succeed(&token).await.unwrap(),
        }
        let again = process.executions.succeed(&token).await;
        assert!(matches!(again, Err(ExecutionError::NotWaiting)), "{again:?}");
    }
    process.visited.reached(&ENDS).await;
    process.executions.stop().await;
    (process.visited.all(), script.last("ReportFunction"))
}

fn fine() -> Behaviour {
    answers("success")
}

fn waits_once() -> (&'static str, Vec<Behaviour>) {
    ("order check", vec![answers("waiting"), fine()])
}

fn with_code(answer: &str, code: &str) -> Behaviour {
    Behaviour::Answers(json!({"answer": answer, "code": code}))
}

fn busy() -> Behaviour {
    Behaviour::Answers(json!({"answer": "busy", "until": LATER}))
}

fn no_longer_busy() -> Behaviour {
    Behaviour::Answers(json!({"answer": "busy", "until": "2025-12-31T00:00:00Z"}))
}

fn undelivered() -> Behaviour {
    Behaviour::Answers(json!({"answer": "success", "delivery": {"at": LATER}}))
}

fn refused() -> Behaviour {
    Behaviour::Fails("CodeBuild.AccountLimitExceededException")
}

/// CodeBuild refuses three builds, and then runs one.
fn busy_account() -> Vec<Behaviour> {
    vec![refused(), refused(), refused(), fine()]
}

#[tokio::test]
async fn every_state_is_visited_and_every_end_is_reported() {
    type Case = (
        &'static str,
        Vec<(&'static str, Vec<Behaviour>)>,
        Wait,
        &'static str,
        Option<&'static str>,
    );
    let other = input("apply")["run"].clone();
    let redirects = |answer: &str| Behaviour::Answers(json!({"answer": answer, "run": other}));
    let cases: Vec<Case> = vec![
        (
            "deploy",
            vec![
                ("FetchFunction", vec![fine()]),
                ("PlanFunction", vec![answers("long_runner")]),
                ("PlanLongRunner", busy_account()),
                ("ValidateFunction", vec![answers("long_runner")]),
                ("ValidateLongRunner", busy_account()),
                ("ApplyFunction", vec![answers("long_runner")]),
                ("ApplyLongRunner", busy_account()),
                ("refusal", vec![answers("long_runner")]),
                ("ReportFunction", vec![fine()]),
            ],
            Wait::None,
            "applied",
            None,
        ),
        (
            "plan",
            vec![
                ("FetchFunction", vec![fine()]),
                ("PreviewFunction", vec![answers("long_runner")]),
                ("PreviewLongRunner", vec![refused()]),
                ("refusal", vec![answers("long_runner"), with_code("failed", "build_quota")]),
                ("ReportFunction", vec![with_code("failed", "build_quota")]),
            ],
            Wait::None,
            "failed",
            Some("build_quota"),
        ),
        (
            "apply",
            vec![
                ("ValidateFunction", vec![fine()]),
                ("ApplyFunction", vec![answers("long_runner"), with_code("failed", "stopped")]),
                ("ApplyLongRunner", vec![refused()]),
                ("refusal", vec![answers("continue")]),
                ("ReportFunction", vec![fine()]),
            ],
            Wait::None,
            "failed",
            Some("stopped"),
        ),
        (
            "deploy",
            vec![
                ("FetchFunction", vec![answers("continue")]),
                ("PlanFunction", vec![answers("continue"), answers("nothing_to_do")]),
                ("ReportFunction", vec![undelivered()]),
                ("delivery", vec![undelivered(), fine()]),
            ],
            Wait::None,
            "planned",
            None,
        ),
        (
            "drift",
            vec![
                ("FetchFunction", vec![fine()]),
                ("PlanFunction", vec![answers("nothing_to_do")]),
                ("ReportFunction", vec![fine()]),
            ],
            Wait::None,
            "planned",
            None,
        ),
        (
            "plan",
            vec![
                ("FetchFunction", vec![fine()]),
                ("PreviewFunction", vec![redirects("long_runner")]),
                ("PreviewLongRunner", vec![with_code("rejected", "policy")]),
                ("ReportFunction", vec![with_code("failed", "policy")]),
            ],
            Wait::None,
            "rejected",
            Some("policy"),
        ),
        (
            "deploy",
            vec![
                ("FetchFunction", vec![fine()]),
                ("PlanFunction", vec![redirects("success")]),
                ("ValidateFunction", vec![redirects("success")]),
                ("ApplyFunction", vec![redirects("success")]),
                ("ReportFunction", vec![fine()]),
            ],
            Wait::None,
            "applied",
            None,
        ),
        (
            "deploy",
            vec![
                ("FetchFunction", vec![with_code("failed", "source")]),
                ("ReportFunction", vec![with_code("failed", "source")]),
            ],
            Wait::None,
            "failed",
            Some("source"),
        ),
        (
            "deploy",
            vec![
                ("FetchFunction", vec![fine()]),
                ("PlanFunction", vec![answers("long_runner")]),
                ("PlanLongRunner", vec![fine()]),
                ("ValidateFunction", vec![answers("long_runner")]),
                ("ValidateLongRunner", vec![busy(), fine()]),
                ("ApplyFunction", vec![answers("continue"), answers("long_runner")]),
                (
                    "ApplyLongRunner",
                    vec![Behaviour::Fails("Unavailable"), answers("continue"), fine()],
                ),
                ("ReportFunction", vec![fine()]),
            ],
            Wait::None,
            "applied",
            None,
        ),
        (
            "apply",
            vec![
                ("ValidateFunction", vec![fine()]),
                ("ApplyFunction", vec![answers("long_runner")]),
                ("ApplyLongRunner", vec![Behaviour::Fails("States.TaskFailed")]),
                ("ReportFunction", vec![with_code("failed", "States.TaskFailed")]),
            ],
            Wait::None,
            "failed",
            Some("States.TaskFailed"),
        ),
        (
            "deploy",
            vec![
                ("FetchFunction", vec![Behaviour::Fails("Unavailable"), fine()]),
                ("PlanFunction", vec![fine()]),
                ("ValidateFunction", vec![busy(), fine()]),
                ("ApplyFunction", vec![answers("continue"), busy(), Behaviour::Panics, fine()]),
                ("ReportFunction", vec![fine()]),
            ],
            Wait::None,
            "applied",
            None,
        ),
        (
            "deploy",
            vec![
                ("FetchFunction", vec![fine()]),
                ("PlanFunction", vec![fine()]),
                ("ValidateFunction", vec![no_longer_busy(), with_code("rejected", "stale")]),
                ("ReportFunction", vec![with_code("failed", "stale")]),
            ],
            Wait::None,
            "rejected",
            Some("stale"),
        ),
        (
            "deploy",
            vec![
                ("FetchFunction", vec![fine()]),
                ("PlanFunction", vec![answers("nothing_to_do")]),
                ("ReportFunction", vec![fine()]),
            ],
            Wait::None,
            "planned",
            None,
        ),
        (
            "apply",
            vec![
                ("ValidateFunction", vec![fine()]),
                ("ApplyFunction", vec![with_code("failed", "apply")]),
                ("ReportFunction", vec![with_code("failed", "apply")]),
            ],
            Wait::None,
            "failed",
            Some("apply"),
        ),
        (
            "drift",
            vec![
                ("FetchFunction", vec![answers("busy")]),
                ("ReportFunction", vec![with_code("failed", "unexpected_answer")]),
            ],
            Wait::None,
            "failed",
            Some("unexpected_answer"),
        ),
        (
            "plan",
            vec![
                ("FetchFunction", vec![Behaviour::Panics]),
                ("ReportFunction", vec![Behaviour::Fails("Unavailable")]),
            ],
            Wait::None,
            "failed",
            Some("Panicked"),
        ),
    ];
    let waits = [
        (Wait::IsWoken, "planned"),
        (Wait::TimesOut, "planned"),
        (Wait::Ends("Superseded"), "superseded"),
        (Wait::Ends("Cancelled"), "cancelled"),
    ];
    let decided = waits.into_iter().map(|(wait, outcome)| {
        let does = vec![
            ("FetchFunction", vec![fine()]),
            waits_once(),
            ("PreviewFunction", vec![answers("nothing_to_do")]),
            ("ReportFunction", vec![fine()]),
        ];
        ("plan", does, wait, outcome, None)
    });

    let mut visited = BTreeSet::new();
    for (mode, does, wait, outcome, code) in cases.into_iter().chain(decided) {
        let does: Vec<_> = does.iter().map(|(name, does)| (*name, does.as_slice())).collect();
        let script = Script::new(&does);
        let (states, report) = run_to_end(mode, &script, wait).await;
        assert_eq!(report["outcome"], outcome, "{states:?}");
        assert_eq!(report["run"], input(mode)["run"], "{states:?}");
        assert_eq!(report["code"].as_str(), code, "{states:?}");
        assert_eq!(script.announced.lock().unwrap().len(), 1, "{states:?}");
        assert!(ENDS.contains(&states.last().unwrap().as_str()), "{states:?}");
        visited.extend(states);
    }
    // A failure of an early plan does not end its run, and a run that waits has no execution.
    let mut early = input("deploy")["run"].clone();
    early["job"] = json!({"is_early": true});
    for answer in ["done", "awaits_approval"] {
        let script = Script::new(&[
            ("begin", &[Behaviour::Answers(json!({"answer": "plan", "run": early}))]),
            ("plan early", &[Behaviour::Panics]),
            ("planned", &[answers(answer)]),
        ]);
        let waiting = process(&store(), &script, fast_forward_clock());
        waiting.executions.start("r1", &input("deploy")).await.unwrap();
        assert_eq!(waiting.visited.ended("r1").await, "Done");
        assert_eq!(script.last("planned")["response"], json!({}));
        assert!(script.announced.lock().unwrap().is_empty());
        waiting.executions.stop().await;
        visited.extend(waiting.visited.all());
    }
    for (list, reports) in sweeps::ENDS {
        visited.extend(sweeps::run_to_end(list, reports).await);
    }
    let script = Script::new(&[("delivery", &[fine()])]);
    let reply = process(&store(), &script, fast_forward_clock());
    reply.executions.start("c1", &json!({"delivery": {"at": LATER}})).await.unwrap();
    assert_eq!(reply.visited.ended("c1").await.as_str(), "Done");
    assert_eq!(script.times("delivery"), 1);
    reply.executions.stop().await;
    visited.extend(reply.visited.all());
    let waiting = Behaviour::Answers(json!({"answer": "waiting", "until": LATER}));
    for (last, end) in [(fine(), "Done"), (Behaviour::Fails("Unavailable"), "EventsNotChecked")] {
        let script = Script::new(&[("window", &[waiting.clone(), last])]);
        let window = process(&store(), &script, fast_forward_clock());
        let input = json!({"window": {"id": "w1", "estate": "network"}});
        window.executions.start("w1", &input).await.unwrap();
        assert_eq!(window.visited.ended("w1").await, end);
        assert_eq!(script.last("window")["window"], input["window"]);
        window.executions.stop().await;
        visited.extend(window.visited.all());
    }
    for (does, end) in [(fine(), "Done"), (Behaviour::Fails("Unavailable"), "NotReconciled")] {
        let script = Script::new(&[("reconcile", &[does])]);
        let branches = process(&store(), &script, fast_forward_clock());
        let input = json!({"reconcile": {"id": "r1", "branch": null}});
        branches.executions.start("r1", &input).await.unwrap();
        assert_eq!(branches.visited.ended("r1").await, end);
        assert_eq!(script.last("reconcile")["reconcile"], input["reconcile"]);
        branches.executions.stop().await;
        visited.extend(branches.visited.all());
    }
    for (does, end) in [(fine(), "Done"), (Behaviour::Fails("Unavailable"), "RunsNotStarted")] {
        let script = Script::new(&[("start runs", &[does])]);
        let webhook = process(&store(), &script, fast_forward_clock());
        webhook.executions.start("s1", &json!({"start_runs": "s1"})).await.unwrap();
        assert_eq!(webhook.visited.ended("s1").await, end);
        assert_eq!(script.last("start runs")["start_runs"], "s1");
        webhook.executions.stop().await;
        visited.extend(webhook.visited.all());
    }
    let definition = definition();
    // Only a stack enters the generated copies for protected estates.
    let states: BTreeSet<String> = definition
        .states()
        .into_iter()
        .filter(|name| !name.starts_with("Protected"))
        .map(str::to_owned)
        .collect();
    assert_eq!(visited, states);
}
