//! Comments on pull requests: which ones are commands, and who may request a new plan.

mod commands;
mod many_estates;

use super::webhooks::{delivery, github, gitlab_delivery, pull_request, runs, signature};
use super::{SECRET, Scene, body, scene};
use run_api::{ApiRequest, ApiResponse};
use run_model::author::Author;
use run_model::reference::Mode;
use run_model::run::StoredRun;
use run_model::source::RunSource;
use run_model::status::Status;
use serde_json::{Value, json};

fn comment(number: u64, login: &str, text: &str) -> Value {
    json!({
        "action": "created",
        "issue": {
            "number": 7,
            "state": "open",
            "pull_request": {"url": "https://api.github.com/repos/acme/infra/pulls/7"},
        },
        "comment": {"id": number, "body": text, "user": {"login": login, "type": "User"}},
        "sender": {"login": login, "type": "User"},
        "repository": {"full_name": "acme/infra", "html_url": "https://github.com/acme/infra"},
    })
}

async fn commented(scene: &Scene, payload: &Value) -> ApiResponse {
    github(scene, "issue_comment", payload).await
}

/// The webhook for a `plumb plan` comment.
pub(super) fn asking_for_plans() -> ApiRequest {
    let text = comment(1, "ada", "plumb plan").to_string();
    delivery("issue_comment", &text, Some(signature(SECRET, &text)))
}

/// A pull request that was planned. Returns the run of the estate `network`.
pub(super) async fn planned() -> (Scene, String) {
    let scene = scene().await;
    let begun = runs(&github(&scene, "pull_request", &pull_request("acme/infra")).await);
    scene.take_requests();
    scene.clock.advance(10);
    (scene, begun[0].clone())
}

fn sha(state: &StoredRun) -> &str {
    match &state.unverified_request().source {
        RunSource::Commit(commit) => &commit.sha,
        _ => panic!("no commit"),
    }
}

#[tokio::test]
async fn who_may_plan_has_a_pull_request_planned_again() {
    let (scene, first) = planned().await;
    let payload = comment(1, "ADA", "Once more, please.\r\n\r\nplumb plan \r\n");
    let begun = runs(&commented(&scene, &payload).await);
    // Ada may plan only one of the two estates that the pull request affects.
    let [run] = &*begun else { panic!("{begun:?}") };
    assert_ne!(*run, first);
    assert_eq!(scene.take_requests(), [format!("start {run}")]);
    let state = scene.state(run, "network").await;
    let before = scene.state(&first, "network").await;
    assert_eq!(state.unverified_request().mode(), Mode::Plan);
    assert_eq!(&state.unverified_request().source, &before.unverified_request().source);
    assert_eq!(state.unverified_request().author, Author::Login("ADA".into()));

    // A repeated webhook starts no second run, but another comment does.
    scene.clock.advance(10);
    assert_eq!(runs(&commented(&scene, &payload).await), begun);
    assert_eq!(scene.take_requests(), [format!("start {run}")], "one name: one execution");
    let other = runs(&commented(&scene, &comment(2, "ada", "plumb plan")).await);
    assert_eq!(other.len(), 1);
    assert_ne!(other, begun);
}

#[tokio::test]
async fn it_is_planned_at_the_head_that_was_last_told_of() {
    let (scene, first) = planned().await;
    let original = sha(&scene.state(&first, "network").await).to_owned();
    let mut pushed = pull_request("acme/infra");
    pushed["before"] = json!(original);
    pushed["pull_request"]["head"]["sha"] = json!("d".repeat(40));
    github(&scene, "pull_request", &pushed).await;
    scene.clock.advance(10);
    let run = runs(&commented(&scene, &comment(1, "ada", "plumb plan")).await).remove(0);
    assert_eq!(sha(&scene.state(&run, "network").await), "d".repeat(40));

    // A force push back to the first commit gets a new run.
    scene.clock.advance(10);
    let mut back = pull_request("acme/infra");
    back["before"] = json!("d".repeat(40));
    let third = runs(&github(&scene, "pull_request", &back).await);
    assert_ne!(third[0], first);
    assert_eq!(runs(&github(&scene, "pull_request", &back).await), third);
    scene.clock.advance(10);
    let run = runs(&commented(&scene, &comment(2, "ada", "plumb plan")).await).remove(0);
    assert_eq!(sha(&scene.state(&run, "network").await), original);
}

#[tokio::test]
async fn a_command_ignores_letter_case() {
    for text in ["Plumb plan", "PLUMB PLAN", "plumb Plan Network"] {
        let (scene, _) = planned().await;
        let response = commented(&scene, &comment(1, "ada", text)).await;
        assert_eq!(response.status, 202, "{text}: {response:?}");
    }
}

#[tokio::test]
async fn no_other_comment_starts_a_run() {
    let (scene, _) = planned().await;
    let comment_with = |path: &str, value: Value| {
        let mut payload = comment(1, "ada", "plumb plan");
        *payload.pointer_mut(path).unwrap() = value;
        payload
    };
    let says = |text: &str| comment(1, "ada", text);
    for payload in [
        // An unknown login, and a user who may approve but not plan.
        comment(1, "eve", "plumb plan"),
        comment(1, "grace", "plumb plan"),
        comment(1, "", "plumb plan"),
        says("plumb plan please"),
        says("> plumb plan"),
        says(" plumb plan"),
        says("plumb  plan"),
        says("plumb apply"),
        says("plumb approve"),
        says("/plumb plan"),
        says(""),
        // Plumbline's own comment, which quotes a configuration.
        says("<!-- plumbline estate=network -->\nplumb plan\n"),
        comment_with("/comment/user/type", json!("Bot")),
        comment_with("/comment/body", Value::Null),
        comment_with("/comment/user", Value::Null),
        comment_with("/action", json!("edited")),
        comment_with("/action", json!("deleted")),
        comment_with("/issue/state", json!("closed")),
        comment_with("/issue/pull_request", Value::Null),
    ] {
        let response = commented(&scene, &payload).await;
        assert_eq!(response.status, 200, "{payload}: {response:?}");
        assert!(runs(&response).is_empty() && body(&response)["reason"].is_string());
    }
    assert!(scene.take_requests().is_empty());
}

#[tokio::test]
async fn a_forks_pull_request_is_planned_by_no_comment() {
    let scene = scene().await;
    github(&scene, "pull_request", &pull_request("eve/infra")).await;
    let response = commented(&scene, &comment(1, "ada", "plumb plan")).await;
    assert!(runs(&response).is_empty(), "{response:?}");
    assert_eq!(scene.take_requests().len(), 1, "only the pull request is looked up");
}

#[tokio::test]
async fn a_comment_is_believed_as_any_delivery_is() {
    let (scene, _) = planned().await;
    let text = comment(1, "ada", "plumb plan").to_string();
    for (text, signature) in [
        (&text, None),
        (&text, Some(signature("another", &text))),
        (&text.replace("plan", "plan "), Some(signature(SECRET, &text))),
    ] {
        let response = scene.answer(&delivery("issue_comment", text, signature)).await;
        assert_eq!(response.status, 401, "{response:?}");
    }
    let mut other = comment(1, "ada", "plumb plan");
    other["repository"] =
        json!({"full_name": "evil/infra", "html_url": "https://github.com/evil/infra"});
    assert_eq!(commented(&scene, &other).await.status, 403);
    // A pull request with the same number in another repository is unrelated.
    other["repository"] =
        json!({"full_name": "acme/open", "html_url": "https://github.com/acme/open"});
    assert_eq!(commented(&scene, &other).await.status, 401, "it has no secret");
    assert!(scene.take_requests().is_empty());
}

#[tokio::test]
async fn what_waits_for_an_approval_goes_on_waiting() {
    let (scene, _) = planned().await;
    let push = super::webhooks::delivery_of_push(&"a".repeat(40), &["network/a.tf"]);
    let waiting = runs(&scene.answer(&push).await).remove(0);
    scene.wait(&waiting, "network").await;
    scene.take_requests();
    scene.clock.advance(10);
    let run = runs(&commented(&scene, &comment(1, "ada", "plumb plan")).await).remove(0);
    assert_eq!(scene.take_requests(), [format!("start {run}")]);
    let state = scene.state(&waiting, "network").await;
    assert_eq!(state.status(), Status::WaitingForApproval);
    assert_eq!(state.superseded_by(), None);
}

#[tokio::test]
async fn gitlab_likewise() {
    let scene = scene().await;
    let project = json!({
        "path_with_namespace": "acme/platform/infra",
        "web_url": "https://gitlab.com/acme/platform/infra",
    });
    let request = json!({
        "user": {"username": "ada"}, "project": project,
        "object_attributes": {
            "iid": 3, "action": "open", "source_project_id": 1, "target_project_id": 1,
            "target_branch": "main", "last_commit": {"id": "c".repeat(40)},
        },
    });
    let opened = gitlab_delivery("Merge Request Hook", Some(SECRET), &request);
    let first = runs(&scene.answer(&opened).await).remove(0);
    scene.take_requests();
    let note = json!({
        "object_kind": "note", "user": {"username": "ada"}, "project": project,
        "object_attributes": {
            "id": 1244,
            "note": "plumb plan",
            "noteable_type": "MergeRequest",
            "system": false,
            "action": "create",
        },
        "merge_request": {"iid": 3, "state": "opened", "source_project_id": 1, "target_project_id": 1},
    });
    let answer = async |note: &Value, token: &str| {
        scene.answer(&gitlab_delivery("Note Hook", Some(token), note)).await
    };
    assert_eq!(answer(&note, "another").await.status, 401);
    let begun = runs(&answer(&note, SECRET).await);
    let [run] = &*begun else { panic!("{begun:?}") };
    assert_ne!(*run, first);
    assert_eq!(scene.take_requests(), [format!("start {run}")]);
    let state = scene.state(run, "platform").await;
    assert_eq!(state.unverified_request().mode(), Mode::Plan);
    assert_eq!(sha(&state), &*"c".repeat(40));
    assert_eq!(runs(&answer(&note, SECRET).await), begun);
    scene.take_requests();
    for (path, value) in [
        ("/user/username", json!("eve")),
        ("/object_attributes/note", json!("plumb plan!")),
        ("/object_attributes/noteable_type", json!("Issue")),
        ("/object_attributes/system", json!(true)),
        ("/object_attributes/action", json!("update")),
        ("/merge_request", Value::Null),
        ("/merge_request/state", json!("merged")),
        ("/merge_request/source_project_id", json!(2)),
        ("/merge_request/source_project_id", Value::Null),
    ] {
        let mut other = note.clone();
        *other.pointer_mut(path).unwrap() = value;
        let response = answer(&other, SECRET).await;
        assert!(runs(&response).is_empty(), "{path}: {response:?}");
    }
    assert!(scene.take_requests().is_empty());
}

#[tokio::test]
async fn a_form_encoded_webhook_is_told_which_setting_to_change() {
    let text = "payload=%7B%22zen%22%3A%22%22%7D";
    let response =
        scene().await.answer(&delivery("ping", text, Some(signature(SECRET, text)))).await;
    assert_eq!(response.status, 400);
    assert!(response.body.contains("Content type") && response.body.contains("application/json"));
}
