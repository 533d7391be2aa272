//! Every path through the definition ends with a report.

use super::{
    Behaviour, ENDS, LATER, Script, answers, definition, fast_forward_clock, input, process,
};
use super::{stopped_clock, store, sweeps, token};
use serde_json::{Value, json};
use state_machine::executions::{ExecutionError, Executions};
use std::collections::BTreeSet;
use std::sync::Arc;

/// A user's response to a run that waits for approval.
#[derive(Clone, Copy)]
enum Person {
    IsNotAsked,
    Approves,
    Ends(&'static str),
    IsAway,
}

/// Drives a run to its end. Returns the states that were entered, and its outcome.
async fn run_to_end(mode: &str, script: &Arc<Script>, person: Person) -> (Vec<String>, Value) {
    let store = store();
    let clock = match person {
        // Stop the clock, so that the approval does not time out.
        Person::Approves | Person::Ends(_) => stopped_clock(),
        Person::IsNotAsked | Person::IsAway => fast_forward_clock(),
    };
    let process = process(&store, script, clock);
    process.executions.start("r1", &input(mode)).await.unwrap();
    if let Person::Approves | Person::Ends(_) = person {
        process.visited.reached(&["WaitForApproval"]).await;
        script.invocation_signal.notified().await;
        while script.times("ReportFunction") == 0 {
            script.invocation_signal.notified().await;
        }
        let token = token(script);
        match person {
            Person::Ends(error) => process.executions.fail(&token, error).await.unwrap(),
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

fn needs_approval() -> Behaviour {
    answers("approval_required")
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
        Person,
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
            Person::IsNotAsked,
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
            Person::IsNotAsked,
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
            Person::IsNotAsked,
            "failed",
            Some("stopped"),
        ),
        (
            "deploy",
            vec![
                ("FetchFunction", vec![fine()]),
                ("order check", vec![answers("waiting"), fine()]),
                ("order wait", vec![fine()]),
                ("PlanFunction", vec![answers("continue"), answers("nothing_to_do")]),
                ("ReportFunction", vec![undelivered()]),
                ("delivery", vec![undelivered(), fine()]),
            ],
            Person::IsNotAsked,
            "planned",
            None,
        ),
        // A failure of the preview plan that is made while a run waits for others never ends the
        // run.
        (
            "deploy",
            vec![
                ("FetchFunction", vec![fine()]),
                (
                    "order check",
                    vec![
                        Behaviour::Answers(json!({"answer": "waiting", "plan_early": true})),
                        fine(),
                    ],
                ),
                ("plan early", vec![Behaviour::Panics]),
                ("render early", vec![Behaviour::Fails("Unavailable")]),
                ("order wait", vec![fine()]),
                ("PlanFunction", vec![answers("nothing_to_do")]),
                ("ReportFunction", vec![fine()]),
            ],
            Person::IsNotAsked,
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
            Person::IsNotAsked,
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
            Person::IsNotAsked,
            "applied",
            None,
        ),
        (
            "deploy",
            vec![
                ("FetchFunction", vec![with_code("failed", "source")]),
                ("ReportFunction", vec![with_code("failed", "source")]),
            ],
            Person::IsNotAsked,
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
            Person::IsNotAsked,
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
            Person::IsNotAsked,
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
            Person::IsNotAsked,
            "applied",
            None,
        ),
        (
            "deploy",
            vec![
                ("FetchFunction", vec![fine()]),
                ("PlanFunction", vec![needs_approval()]),
                ("ValidateFunction", vec![no_longer_busy(), with_code("rejected", "stale")]),
                ("ReportFunction", vec![fine(), with_code("failed", "stale")]),
            ],
            Person::Approves,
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
            Person::IsNotAsked,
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
            Person::IsNotAsked,
            "failed",
            Some("apply"),
        ),
        (
            "drift",
            vec![
                ("FetchFunction", vec![answers("continue")]),
                ("ReportFunction", vec![with_code("failed", "unexpected_answer")]),
            ],
            Person::IsNotAsked,
            "failed",
            Some("unexpected_answer"),
        ),
        (
            "plan",
            vec![
                ("FetchFunction", vec![Behaviour::Panics]),
                ("ReportFunction", vec![Behaviour::Fails("Unavailable")]),
            ],
            Person::IsNotAsked,
            "failed",
            Some("Panicked"),
        ),
        (
            "deploy",
            vec![
                ("FetchFunction", vec![fine()]),
                ("PlanFunction", vec![needs_approval()]),
                (
                    "ReportFunction",
                    vec![Behaviour::Fails("Cancelled"), with_code("failed", "cancelled")],
                ),
            ],
            Person::IsNotAsked,
            "cancelled",
            None,
        ),
        (
            "deploy",
            vec![
                ("FetchFunction", vec![fine()]),
                ("PlanFunction", vec![needs_approval()]),
                ("ReportFunction", vec![fine(), with_code("failed", "timed_out")]),
            ],
            Person::IsAway,
            "timed_out",
            None,
        ),
    ];
    let decided =
        [("Declined", "declined"), ("Superseded", "superseded"), ("Cancelled", "cancelled")];
    let decided = decided.into_iter().map(|(error, outcome)| {
        let does = vec![
            ("FetchFunction", vec![fine()]),
            ("PlanFunction", vec![needs_approval()]),
            ("ReportFunction", vec![fine(), with_code("failed", "decided")]),
        ];
        ("deploy", does, Person::Ends(error), outcome, None)
    });
    let mut visited = BTreeSet::new();
    for (mode, does, person, outcome, code) in cases.into_iter().chain(decided) {
        let does: Vec<_> = does.iter().map(|(name, does)| (*name, does.as_slice())).collect();
        let script = Script::new(&does);
        let (states, report) = run_to_end(mode, &script, person).await;
        assert_eq!(report["outcome"], outcome, "{states:?}");
        assert_eq!(report["run"], input(mode)["run"], "{states:?}");
        assert_eq!(report["code"].as_str(), code, "{states:?}");
        assert_eq!(script.announced.lock().unwrap().len(), 1, "{states:?}");
        assert!(ENDS.contains(&states.last().unwrap().as_str()), "{states:?}");
        visited.extend(states);
    }
    let script = Script::new(&[
        ("ValidateFunction", &[fine()]),
        ("ApplyFunction", &[fine()]),
        ("ReportFunction", &[with_code("failed", "overtaken")]),
    ]);
    visited.extend(run_to_end("apply", &script, Person::IsNotAsked).await.0);
    let event = script.announced.lock().unwrap()[0][0]["Detail"].clone();
    assert!(event["outcome"] == "failed" && event["code"] == "overtaken", "{event}");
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
