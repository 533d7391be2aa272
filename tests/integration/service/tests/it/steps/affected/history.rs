//! What pages and responses say after a failure or a rollback, and what a repair then plans.

use super::reader::{configuration, request};
use super::repository::sha;
use super::service::Service;
use run_api::ApiRequest;
use run_model::author::Author;
use run_model::hold::HoldReason;
use serde_json::{Value, json};

const MAIN: &str = "e0/main.tf";

fn submission(mut body: Value) -> ApiRequest {
    body["estate"] = json!("e0");
    body["apply"] = json!(true);
    ApiRequest { body: body.to_string().into(), ..request("POST", "/runs") }
}

async fn submit(service: &mut Service, body: Value) -> Value {
    let started = service.send(&submission(body)).await;
    service.work().await.unwrap();
    service.json_at(&address(&started)).await
}

async fn revert(service: &mut Service) -> Value {
    submit(service, json!({"targets": ["terraform_data.a"], "at_applied_commit": true})).await
}

fn address(run: &Value) -> String {
    format!("/runs/{}", run["run"].as_str().unwrap())
}

async fn newest(service: &Service, estate: &str) -> Value {
    service.json_at(&format!("/runs?estate={estate}")).await["runs"][0].take()
}

/// A deployment that was rolled back from commit 2, with the title "Break it", to commit 1.
async fn rolled_back() -> Service {
    let mut service = Service::with_applied_estates(1).await;
    let (before, after) = service.advance(&[(MAIN, &configuration("broken"))]);
    let commit = json!({"id": after, "message": "Break it", "modified": [MAIN]});
    let push = json!({
        "ref": "refs/heads/main", "before": before, "after": after,
        "commits": [commit], "head_commit": commit,
    });
    service.deliver("push", push).await;
    service.work().await.unwrap();
    submit(&mut service, json!({"commit": before})).await;
    service.approve("e0", "grace").await;
    service
}

#[tokio::test]
async fn a_rollout_keeps_the_failed_run_of_a_busy_estate() {
    let mut service = Service::with_applied_estates(2).await;
    service.push(&[(MAIN, &configuration("second")), ("e1/main.tf", "resource {")]).await;
    let failed = newest(&service, "e1").await;
    assert_eq!(failed["status"], "failed");
    for input in ["a", "b", "c", "d"] {
        service.push(&[("e1/main.tf", &configuration(input))]).await;
    }
    assert!(service.page_at("/").await.contains(&address(&failed)));
}

#[tokio::test]
async fn a_rolled_back_commit_says_so_until_it_is_applied_again() {
    let mut service = rolled_back().await;
    let runs = service.json_at("/runs?estate=e0").await["runs"].take();
    let headline = format!("Rollback from {:.7} (Break it) to {:.7}", sha(2), sha(1));
    assert_eq!(runs[0]["headline"]["what"], headline);
    assert_eq!([0, 1, 2].map(|index| runs[index]["rolled_back"] == true), [false, true, false]);
    let run = address(&runs[1]);
    let rollout = format!("/rollouts/{}", sha(2));
    let member = service.json_at(&rollout).await["estates"][0]["run"].take();
    for shown in [member, service.json_at(&run).await] {
        assert!(shown["status"] == "applied" && shown["rolled_back"] == true, "{shown}");
    }
    for page in ["/", "/estates/e0", &run, &rollout] {
        assert!(service.page_at(page).await.contains(">rolled back<"), "{page}");
    }
    submit(&mut service, json!({"ref": "main"})).await;
    assert_eq!(service.json_at(&run).await["rolled_back"], true, "a submit does not end a hold");
    service.approve("e0", "grace").await;
    assert_eq!(service.json_at(&run).await["rolled_back"], Value::Null);
}

#[tokio::test]
async fn held_and_requested_runs_name_the_rollback() {
    let mut service = rolled_back().await;
    service.push(&[(MAIN, &configuration("third"))]).await;
    let decision = format!("rolled back to commit {}", sha(1));
    let held = address(&newest(&service, "e0").await);
    for text in [service.json_at(&held).await["text"].to_string(), service.page_at(&held).await] {
        assert!(text.contains(&decision) && text.contains("needs an approval"), "{text}");
    }
    let requested = submit(&mut service, json!({"ref": "main"})).await;
    for text in [requested["text"].to_string(), service.page_at(&address(&requested)).await] {
        assert!(text.contains(&decision), "{text}");
    }
}

#[tokio::test]
async fn a_revert_plans_the_applied_commit_and_keeps_the_hold() {
    let mut service = rolled_back().await;
    let run = revert(&mut service).await;
    assert!(run["commit"]["sha"] == sha(1) && run["status"] == "nothing_to_do", "{run}");
    assert_eq!(
        service.shown("e0").await.hold,
        [HoldReason::RolledBack { to: sha(1) }].into_iter().collect()
    );
    for mut body in [json!({}), json!({"ref": "main", "targets": ["terraform_data.a"]})] {
        body["at_applied_commit"] = json!(true);
        assert_eq!(service.response_to(&submission(body)).await.status, 400);
    }
}

#[tokio::test]
async fn a_revert_plans_the_head_if_the_branch_has_no_applied_commit() {
    let mut service = Service::with_applied_estates(1).await;
    service.repository.lock().main = 0;
    let (_, head) = service.advance(&[(MAIN, &configuration("forced"))]);
    let run = revert(&mut service).await;
    assert!(run["commit"]["sha"] == head && run["status"] == "waiting_for_approval", "{run}");

    service.forget_history().await;
    let run = revert(&mut service).await;
    assert!(run["commit"]["sha"] == head && run["status"] == "waiting_for_approval", "{run}");
}

#[tokio::test]
async fn a_rollout_names_the_pusher_if_the_check_came_first() {
    let mut service = Service::with_applied_estates(2).await;
    let second = configuration("second");
    service.deliver_push(&[(MAIN, &second), ("e1/main.tf", &second)]).await;
    let runs = service.take_runs().await;
    let first = runs.iter().find(|run| run.estate.0.as_str() == "e0").unwrap();
    service.scene.change(first, |state| state.request_copy_mut().author = Author::Schedule).await;
    let head = sha(service.repository.lock().main);
    let shown = service.json_at(&format!("/rollouts/{head}")).await;
    assert_eq!(shown["estates"].as_array().unwrap().len(), 2, "{shown}");
    assert_eq!(shown["headline"]["who"], "ada", "{shown}");
}
