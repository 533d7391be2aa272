//! Who may approve a retry, and a plan that every approver has a part in.

use super::board::BoardWriter;
use super::people::started;
use super::webhooks::{delivery_of_push, github, runs};
use super::{ADA, DIGEST, GRACE, Scene, body, reference, scene};
use engine_model::environment::identifiers::RunId;
use records::{Key, PutMode};
use run_api::ApiResponse;
use run_model::status::Status;
use run_store::approval;
use run_store::stores::DeploymentStores;
use serde_json::json;
use test_environment::Nowhere;
use test_runs::forge_status;

impl Scene {
    /// The run of a push by the first of `authors`, with one commit by each.
    async fn push_by(&self, authors: &[&str]) -> String {
        let commit = |by| json!({"modified": ["network/main.tf"], "author": {"username": by}});
        let push = json!({
            "ref": "refs/heads/main", "after": "a".repeat(40), "sender": {"login": authors[0]},
            "commits": Vec::from_iter(authors.iter().map(commit)),
            "repository": {"full_name": "acme/infra"},
        });
        runs(&github(self, "push", &push).await).remove(0)
    }

    /// Fails a run, and lets Ada retry it. The retry waits for approval.
    async fn retried_by_ada(&self, run: &str) -> String {
        let states = self.environment.run_states().await.unwrap();
        let estate = reference("network");
        let id = RunId::from_stored(run);
        states.change_run(&estate, &id, |state| forge_status(state, Status::Failed)).await.unwrap();
        let path = format!("/runs/{run}/retry");
        let retry = body(&self.post(ADA, &path, json!({"estate": "network"})).await);
        let retry = retry["run"].as_str().unwrap().to_owned();
        self.wait(&retry, "network").await;
        retry
    }

    async fn approval_by(&self, user: &str, run: &str) -> ApiResponse {
        let plan = json!({"estate": "network", "plan_digest": DIGEST});
        self.post(user, &format!("/runs/{run}/approve"), plan).await
    }

    async fn recorded_approver(&self, run: &str) -> Option<String> {
        let states = self.environment.run_states().await.unwrap();
        let recorded =
            approval::find(&states, &reference("network"), &RunId::from_stored(run)).await;
        recorded.unwrap().map(|approval| approval.approver().to_string())
    }

    async fn add_approver(&self, name: &str, logins: &[&str]) {
        let project = self.environment.project().unwrap();
        let root = self.folder.path();
        let stores = DeploymentStores { project: &project, root, store_environment: &Nowhere };
        let settings = format!(
            "{}[principals.{name}]\nestates = ['*']\nactions = ['read', 'approve']\ngit_logins = {logins:?}\n",
            super::DEPLOYMENT
        );
        let store = stores.settings().await.unwrap();
        let key = Key::new("deployment.toml").unwrap();
        store.put(&key, settings.into(), PutMode::Overwrite).await.unwrap();
    }
}

#[tokio::test]
async fn retrying_a_push_makes_nobody_an_author() {
    let scene = scene().await;
    let retry = scene.retried_by_ada(&scene.push_by(&["eve"]).await).await;
    let again = scene.retried_by_ada(&retry).await;
    assert_eq!(scene.approval_by(ADA, &again).await.status, 202);
}

#[tokio::test]
async fn a_pusher_cannot_approve_the_retry_of_a_run_that_was_never_fetched() {
    let scene = scene().await;
    let retry = scene.retried_by_ada(&scene.push_by(&["ada"]).await).await;
    assert_eq!(scene.approval_by(ADA, &retry).await.status, 403);
    assert_eq!(scene.approval_by(GRACE, &retry).await.status, 202);
}

#[tokio::test]
async fn a_retry_keeps_the_requester_of_a_submitted_run_from_approving() {
    let scene = scene().await;
    let retry = scene.retried_by_ada(&started(&scene).await).await;
    assert_eq!(scene.approval_by(ADA, &retry).await.status, 403);
    assert_eq!(scene.approval_by(GRACE, &retry).await.status, 202);
}

#[tokio::test]
async fn a_retry_that_has_become_a_rollback_is_the_request_of_the_person_who_retried() {
    let scene = scene().await;
    let states = scene.environment.run_states().await.unwrap();
    let writer = BoardWriter { environment: &scene.environment, states: &states };
    let failed = scene.push_by(&["eve"]).await;
    writer.advance(&scene.state(&failed, "network").await, Status::Failed).await;
    let later = delivery_of_push(&"b".repeat(40), &["network/main.tf"]);
    let later = runs(&scene.answer(&later).await).remove(0);
    writer.advance(&scene.state(&later, "network").await, Status::Applied).await;
    let retry = scene.retried_by_ada(&failed).await;
    let origin = states.origin(&reference("network"), &RunId::from_stored(&*retry)).await;
    assert_eq!(origin.unwrap().unwrap().rollback, Some("b".repeat(40)));
    assert_eq!(scene.approval_by(ADA, &retry).await.status, 403);
}

#[tokio::test]
async fn if_every_approver_is_an_author_two_people_approve_together() {
    let scene = scene().await;
    scene.add_approver("ada-laptop", &["ada"]).await;
    let run = scene.push_by(&["ada", "grace"]).await;
    scene.wait(&run, "network").await;
    for user in [ADA, ADA, "ada-laptop"] {
        let response = scene.approval_by(user, &run).await;
        assert!(response.status == 403 && response.body.contains("recorded"), "{response:?}");
        assert_eq!(scene.recorded_approver(&run).await, None);
    }
    assert_eq!(scene.approval_by(GRACE, &run).await.status, 202);
    let approver = scene.recorded_approver(&run).await.unwrap();
    assert!(approver.contains("ada") && approver.contains(GRACE), "{approver}");
}

#[tokio::test]
async fn authors_cannot_approve_together_if_someone_else_can() {
    let scene = scene().await;
    scene.add_approver("lin", &["lin"]).await;
    let run = scene.push_by(&["ada", "grace"]).await;
    scene.wait(&run, "network").await;
    for user in [ADA, GRACE, ADA] {
        assert_eq!(scene.approval_by(user, &run).await.status, 403);
    }
    assert_eq!(scene.approval_by("lin", &run).await.status, 202);
}

#[tokio::test]
async fn an_approver_without_logins_does_not_keep_two_authors_from_finishing() {
    let scene = scene().await;
    scene.add_approver("robot", &[]).await;
    let run = scene.push_by(&["ada", "grace"]).await;
    scene.wait(&run, "network").await;
    for (user, status) in [("robot", 403), (ADA, 403), ("robot", 403), (GRACE, 202)] {
        assert_eq!(scene.approval_by(user, &run).await.status, status, "{user}");
    }
}
