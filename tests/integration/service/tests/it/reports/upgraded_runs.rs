//! The runs of a release without ledgers, and the executions that go on in its state machine.

use super::upgraded::Upgraded;
use crate::steps::success;
use run_control::render::{RenderInvocation, render};
use run_model::origin::Admission;
use run_model::reference::{Outcome, RunReference};
use run_model::run::lifecycle::Event;
use run_model::status::Status;
use serde_json::{Value, json};

/// `network` has applied `b`, and has planned `c`. Returns that run.
async fn planned() -> (Upgraded, RunReference) {
    let upgraded = Upgraded::new("", &json!({}), 'a').await;
    assert_eq!(upgraded.check().await, []);
    for run in upgraded.push("network", 'a', 'b').await {
        upgraded.rig.scene.report(&run, Outcome::Applied, None).await;
    }
    let [run] = &upgraded.push("network", 'b', 'c').await[..] else { panic!() };
    let run = RunReference { job: None, ..run.clone() };
    upgraded.name_execution_after(&run).await;
    (upgraded, run)
}

/// Leaves only what such a release has stored.
async fn downgrade(upgraded: &Upgraded) {
    let store = upgraded.rig.scene.runs_store().await;
    for (key, record) in store.get_all("~").await.unwrap() {
        if key.as_str().starts_with("~origins/") {
            let mut origin: Value = serde_json::from_slice(&record.body).unwrap();
            origin.as_object_mut().unwrap().remove("admission").unwrap();
            store.put_if_version(&key, origin.to_string().into(), &record.version).await.unwrap();
        } else if key.as_str().starts_with("~board/") || key.as_str().starts_with("~ledger/") {
            store.delete(&key, &record.version).await.unwrap();
        }
    }
}

#[tokio::test]
async fn an_apply_under_way_goes_on_and_its_end_counts() {
    let (upgraded, run) = planned().await;
    let scene = &upgraded.rig.scene;
    let states = scene.environment.run_states().await.unwrap();
    states.handle(&run.estate, &run.run, &Event::ApplyBegan).await.unwrap();
    downgrade(&upgraded).await;

    assert_eq!(upgraded.check().await, []);
    assert_eq!(upgraded.standing("network").await, "at b: open_change");
    let origin = states.origin(&run.estate, &run.run).await.unwrap().unwrap();
    assert_eq!(origin.admission, Admission::Plan(run.plan.clone().unwrap().plan_digest));

    success(scene.apply(&run).await);
    upgraded.dispatch(json!({"run": run, "outcome": "applied", "code": null})).await;
    let followed = upgraded.dispatch(json!({"order": "follow_up", "run": run})).await;
    assert_eq!(followed["answer"], "success");
    assert_eq!(scene.state(&run).await.status(), Status::Applied);
    assert_eq!(upgraded.check().await, []);
    assert!(upgraded.standing("network").await.starts_with("at c"));
}

#[tokio::test]
async fn any_other_execution_ends_and_its_run_gets_a_held_successor() {
    for state in ["CheckUpstream", "WaitForUpstream", "Render", "WaitForApproval", "Apply"] {
        let (upgraded, run) = planned().await;
        let scene = &upgraded.rig.scene;
        downgrade(&upgraded).await;
        let response = match state {
            "CheckUpstream" => upgraded.dispatch(json!({"order": "check", "run": run})).await,
            "WaitForUpstream" => {
                upgraded.dispatch(json!({"order": "wait", "run": run, "task_token": "t"})).await;
                upgraded.dispatch(json!({"order": "check", "run": run})).await
            }
            "Render" => {
                let invocation = RenderInvocation { run: run.clone(), response: json!({}) };
                json!(render(&scene.environment, invocation).await.unwrap())
            }
            "WaitForApproval" => {
                let request = json!({"run": run, "outcome": "waiting", "task_token": "t"});
                assert_eq!(upgraded.dispatch(request).await["answer"], "done");
                json!({"answer": "failed", "code": "superseded"})
            }
            _ => json!(scene.apply(&run).await),
        };
        assert_eq!(response["answer"], "failed", "{state}");
        upgraded.dispatch(json!({"run": run, "outcome": "failed", "code": response["code"]})).await;

        assert_eq!(upgraded.check().await, [], "{state}");
        assert_eq!(scene.state(&run).await.status(), Status::Superseded, "{state}");
        let successor = upgraded.open_run("network").await.unwrap();
        assert_eq!(successor.status(), Status::WaitingForApproval, "{state}");
        assert_eq!(upgraded.standing("network").await, "at b: open_change", "{state}");
    }
}
