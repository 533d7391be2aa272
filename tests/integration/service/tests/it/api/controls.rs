//! Stop, Cancel and Retry, in the API and on a run's page, and the progress on that page.

use super::people::started;
use super::webhooks::{delivery_of_push, runs};
use super::{ADA, GRACE, READER, Scene, body, reference, scene};
use engine_model::environment::identifiers::RunId;
use run_api::ApiResponse;
use run_model::progress::ProgressLog;
use run_model::run::StoredRun;
use run_model::runner::StepName;
use run_model::source::{RevisionName, RunSource};
use run_model::status::Status;
use serde_json::json;
use test_runs::forge_status;

impl Scene {
    pub(super) async fn edit(&self, run: &str, change: impl Fn(&mut StoredRun) + Send + Sync) {
        let states = self.environment.run_states().await.unwrap();
        states.change_run(&reference("network"), &RunId::from_stored(run), change).await.unwrap();
    }

    async fn control(&self, user: &str, run: &str, verb: &str) -> ApiResponse {
        self.post(user, &format!("/runs/{run}/{verb}"), json!({"estate": "network"})).await
    }

    /// The verbs of the buttons on a run's page.
    async fn buttons(&self, user: &str, run: &str) -> Vec<&'static str> {
        let page = self.page(user, &format!("/runs/{run}"), Some("network")).await.body;
        let has = |verb: &&str| page.contains(&format!("action=\"../runs/{run}/{verb}\""));
        let buttons: Vec<_> = ["cancel", "stop", "retry"].into_iter().filter(has).collect();
        assert!(buttons.is_empty() || page.contains("form-action 'self'"));
        buttons
    }
}

#[tokio::test]
async fn a_stop_marks_an_apply_and_cancels_any_other_run() {
    let scene = scene().await;
    let run = started(&scene).await;
    assert_eq!(scene.buttons(ADA, &run).await, ["cancel"]);
    scene.edit(&run, |state| forge_status(state, Status::Applying)).await;
    assert_eq!(scene.buttons(ADA, &run).await, ["stop"]);
    for user in [GRACE, READER] {
        assert!(scene.buttons(user, &run).await.is_empty());
        assert_eq!(scene.control(user, &run, "stop").await.status, 403);
    }
    for _ in 0..2 {
        assert_eq!(body(&scene.control(ADA, &run, "stop").await)["decision"], "stopping");
    }
    let shown = body(&scene.get(Some(READER), &format!("/runs/{run}"), Some("network")).await);
    assert_eq!(&shown["status"], &json!("applying"));
    assert_eq!(&shown["stopped_by"], &json!(ADA));
    assert!(scene.buttons(ADA, &run).await.is_empty() && scene.take_requests().is_empty());

    let run = started(&scene).await;
    scene.wait(&run, "network").await;
    assert_eq!(body(&scene.control(ADA, &run, "stop").await)["decision"], "cancelled");
    assert_eq!(scene.take_tasks().await, [format!("report {run} Declined")]);
}

#[tokio::test]
async fn a_retry_submits_the_same_commit_once() {
    let scene = scene().await;
    let sha = "a".repeat(40);
    let run = runs(&scene.answer(&delivery_of_push(&sha, &["network/a.tf"])).await).remove(0);
    assert_eq!(scene.control(ADA, &run, "retry").await.status, 409, "it has not ended");
    scene.edit(&run, |state| forge_status(state, Status::Failed)).await;
    assert_eq!(scene.buttons(ADA, &run).await, ["retry"]);
    assert!(scene.buttons(GRACE, &run).await.is_empty());
    assert_eq!(scene.control(GRACE, &run, "retry").await.status, 403);
    let retry =
        async || body(&scene.control(ADA, &run, "retry").await)["run"].as_str().unwrap().to_owned();
    let first = retry().await;
    assert_eq!(retry().await, first);
    let state = scene.state(&first, "network").await;
    assert_eq!(state.unverified_request().author.principal().as_str(), ADA);
    let RunSource::Revision(revision) = &state.unverified_request().source else {
        panic!("no revision")
    };
    assert_eq!(revision.name, RevisionName::Hash(sha));
    scene.edit(&first, |state| forge_status(state, Status::Cancelled)).await;
    let second = retry().await;
    assert_ne!(second, first);
    scene.edit(&second, |state| forge_status(state, Status::Superseded)).await;
    assert_eq!(scene.control(ADA, &second, "retry").await.status, 409);
}

#[tokio::test]
async fn a_retry_needs_the_permissions_of_the_options_in_the_origin() {
    let scene = scene().await;
    let states = scene.environment.run_states().await.unwrap();
    let earlier = RunId::from_stored(started(&scene).await);
    let mut origin = states.origin(&reference("network"), &earlier).await.unwrap().unwrap();
    origin.run = RunId::from_stored("destroy");
    origin.options.destroy = true;
    states.begin_run(origin).await.unwrap();
    scene
        .edit("destroy", |state| {
            forge_status(state, Status::Failed);
            state.request_copy_mut().options.destroy = false;
        })
        .await;
    let refused = scene.control(ADA, "destroy", "retry").await;
    assert!(refused.status == 403 && refused.body.contains("destroy"), "{refused:?}");
    assert!(scene.buttons(ADA, "destroy").await.is_empty());
}

#[tokio::test]
async fn a_page_shows_the_failures_and_the_last_lines_as_text() {
    let scene = scene().await;
    let run = started(&scene).await;
    let mut log = ProgressLog::new(StepName::Apply, 0);
    log.tail = format!("first line\n{}<img src=x>\u{202e}\n", "é middle\n".repeat(10_000));
    log.failures.push("<b>a.b</b>: Creation errored".to_owned());
    scene
        .edit(&run, |state| {
            forge_status(state, Status::Applying);
            state.progress.logs = vec![log.clone()];
        })
        .await;
    let page = scene.page(READER, &format!("/runs/{run}"), Some("network")).await.body;
    for shown in
        ["&lt;img src=x&gt;⟨U+202E⟩", "&lt;b&gt;a.b&lt;/b&gt;: Creation errored", "<pre>é middle"]
    {
        assert!(page.contains(shown), "{shown}");
    }
    assert!(!page.contains("first line") && page.contains("These are the last lines"));
}
