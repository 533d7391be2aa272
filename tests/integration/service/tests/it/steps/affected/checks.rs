//! The scheduled check compares the board with the settings, and with the head of each branch.

use super::repository::sha;
use super::service::{NAME, Service};
use run_model::board::View;
use run_model::hold::HoldReason;
use run_store::history::branch::Branch;
use run_store::{approval, keys};
use serde_json::json;

const PROJECT: &str = "[estates.app]\ndirectory = 'app'\n[estates.db]\ndirectory = 'db'\n";
const RESOURCE: &str = r#"resource "terraform_data" "a" {}"#;
const CHANGED: &str = r#"resource "terraform_data" "a" { input = timestamp() }"#;

/// `db` has these `paths`, or is left out.
fn settings(db: Option<&str>) -> String {
    let db = db.map(|paths| format!("[estates.db]\nrepository = '{NAME}'\npaths = {paths}\n"));
    format!(
        "[repositories.'{NAME}']\nwebhook_secret = 's'\ntoken = 't'\n[approvals]\nrequired = false\n\
         [principals.grace]\nestates = ['*']\nactions = ['approve']\ngit_logins = ['grace']\n\
         [estates.app]\nrepository = '{NAME}'\npaths = ['app']\n{}",
        db.unwrap_or_default()
    )
}

/// A deployment that has applied its estates.
async fn deployed(db: Option<&str>) -> Service {
    let mut service = Service::new(&settings(db), &[("plumb.toml", PROJECT)]).await;
    assert!(service.check().await.started.is_empty());
    service.push(&[("app/main.tf", RESOURCE), ("db/main.tf", RESOURCE)]).await;
    service
}

impl Service {
    /// Whether a run of `db` waits for this reason alone.
    async fn is_db_held_by(&self, reason: HoldReason) -> bool {
        self.waiting("db").await.is_some_and(|run| run.request.hold.iter().eq([&reason]))
    }

    async fn assert_check_plans_db_once(&mut self) {
        assert_eq!(self.check().await.planned, ["db"]);
        assert!(self.check().await.started.is_empty());
    }
}

#[tokio::test]
async fn an_added_estate_is_planned_and_waits_for_a_person() {
    let mut service = deployed(None).await;
    service.configure(&settings(Some("['db']"))).await;
    service.assert_check_plans_db_once().await;
    assert!(service.is_db_held_by(HoldReason::OpenChange).await);
    assert_eq!(service.applied_commit("db").await, None);
    service.push(&[("db/main.tf", CHANGED)]).await;
    assert!(service.is_db_held_by(HoldReason::OpenChange).await, "a push does not end the hold");
    service.approve("db", "grace").await;
    let head = sha(service.repository.lock().main);
    assert_eq!(service.applied_commit("db").await, Some(head));
}

#[tokio::test]
async fn an_estate_catches_up_on_what_its_earlier_settings_have_missed() {
    let cases = [(None, "['db']", "db/more.tf"), (Some("['db']"), "['db', 'sql']", "sql/schema")];
    for (earlier, later, file) in cases {
        let mut service = deployed(Some("['db']")).await;
        // Every plan has a change.
        service.push(&[("db/main.tf", CHANGED)]).await;
        service.configure(&settings(earlier)).await;
        assert!(service.push(&[(file, "# Words")]).await.started.is_empty());
        assert!(service.check().await.started.is_empty());
        service.configure(&settings(Some(later))).await;
        service.assert_check_plans_db_once().await;
        assert!(service.is_db_held_by(HoldReason::OpenChange).await, "{later}");
    }
}

#[tokio::test]
async fn a_branch_that_is_followed_again_applies_nothing_by_itself() {
    let mut service = deployed(Some("['db']")).await;
    service.check().await;
    let both = settings(Some("['db']"));
    let other = json!({"object": {"type": "commit", "sha": sha(service.repository.lock().main)}});
    service.repository.lock().pages.insert("git/ref/heads/other".to_owned(), other);
    service.configure(&both.replace("paths = ['db']", "branch = 'other'\npaths = ['db']")).await;
    service.check().await;
    assert!(service.push(&[("db/main.tf", CHANGED)]).await.started.is_empty());
    service.configure(&both).await;
    service.assert_check_plans_db_once().await;
    assert!(service.is_db_held_by(HoldReason::OpenChange).await);
}

#[tokio::test]
async fn a_first_run_is_applied_unattended_only_if_its_push_has_changed_the_estate() {
    let reads = r#"resource "terraform_data" "a" { input = try(file("../size"), "") }"#;
    let files = [("plumb.toml", PROJECT), ("app/main.tf", RESOURCE), ("db/main.tf", reads)];
    for (file, is_used) in [("README.md", false), ("size", true)] {
        let mut service = Service::new(&settings(Some("['db']")), &files).await;
        service.push(&[(file, "large")]).await;
        assert_eq!(service.applied_commit("db").await.is_some(), is_used, "{file}");
        assert_eq!(service.is_db_held_by(HoldReason::Unconfirmed).await, !is_used, "{file}");
    }
}

#[tokio::test]
async fn a_push_that_no_webhook_could_judge_is_planned_and_names_its_pusher() {
    let mut service = deployed(Some("['db']")).await;
    let reads = r#"resource "terraform_data" "a" { input = try(file("../size"), "") }"#;
    service.deliver_push(&[("db/main.tf", reads)]).await;
    // The first push is not fetched yet, so its estate is not known to read this file.
    service.deliver_push(&[("size", "large")]).await;
    service.configure(&settings(Some("['db']")).replace("= false", "= true")).await;
    assert_eq!(service.work().await.unwrap().planned, ["db"]);
    let size = sha(service.repository.lock().main);
    service.repository.lock().is_failing = true;
    service.start_check().await;
    service.advance(&[("README.md", "Words")]);
    assert!(service.work().await.unwrap_err().is_retryable());
    service.repository.lock().is_failing = false;
    assert!(service.check().await.started.is_empty());
    let states = service.scene.environment.run_states().await.unwrap();
    let run = service.waiting("db").await.unwrap();
    let included = service.contributions(&run).await;
    assert_eq!(included[1].commit, Some(size));
    assert!(included[1].authors.contains("ada"), "{included:?}");
    let deployment = service.scene.environment.deployment().await.unwrap();
    let board = service.scene.board().await;
    let authors = approval::authors(&states, &deployment, &View::new(&board), &run).await;
    assert!(authors.unwrap().logins.contains("ada"));
}

#[tokio::test]
async fn a_quiet_board_is_written_again_before_the_bucket_would_delete_it() {
    let without_webhooks = settings(None).replace("webhook_secret = 's'\n", "");
    for later in [settings(Some("['db']")), settings(None), without_webhooks] {
        let mut service = deployed(Some("['db']")).await;
        service.configure(&later).await;
        service.check().await;
        let key = keys::board().unwrap();
        let store = service.scene.runs_store().await;
        let board = service.scene.board().await;
        for (days, is_written) in [(0, false), (1, true), (0, false)] {
            let before = store.get(&key).await.unwrap().unwrap().version;
            service.pass_days(days);
            assert!(service.check().await.started.is_empty());
            assert_eq!(store.get(&key).await.unwrap().unwrap().version != before, is_written);
        }
        assert_eq!(service.scene.board().await, board);
    }
}

#[tokio::test]
async fn a_quiet_estate_keeps_its_position_when_the_log_is_shortened() {
    let mut service = deployed(Some("['db']")).await;
    let first = service.applied_commit("db").await.unwrap();
    let names: Vec<String> = (0..290).map(|number| format!("docs/{number}")).collect();
    for round in 0..30 {
        let text = round.to_string();
        service.advance(&Vec::from_iter(names.iter().map(|name| (&**name, &*text))));
        let work = service.check().await;
        assert_eq!(work.started.len(), 0, "{work:?}");
        assert_eq!(work.requests.len(), 2, "{work:?}");
    }
    let states = service.scene.environment.run_states().await.unwrap();
    let log = states.branch_log(&Branch { repository: NAME.into(), name: "main".into() }).await;
    assert_eq!(log.unwrap().unwrap().since(&first), None);
    let work = service.push(&[("db/main.tf", CHANGED)]).await;
    assert_eq!(
        work.requests.iter().filter(|request| request.contains("compare")).count(),
        1,
        "{work:?}"
    );
    assert_eq!(service.shown("db").await.standing.behind, 0);
}

#[tokio::test]
async fn a_commit_counts_if_a_later_one_of_its_push_begins_to_use_its_file() {
    let mut service = deployed(Some("['db']")).await;
    service.configure(&settings(Some("['db']")).replace("= false", "= true")).await;
    let reads = r#"resource "terraform_data" "a" { input = file("../size") }"#;
    let commits = [("README.md", "Words"), ("size", "large"), ("db/main.tf", reads)];
    let commits = commits.map(|change| service.advance(&[change]).1);
    service.assert_check_plans_db_once().await;
    let run = service.waiting("db").await.unwrap();
    let included = service.contributions(&run).await;
    assert_eq!(
        Vec::from_iter(included.into_iter().filter_map(|contribution| contribution.commit)),
        commits[1..]
    );
}
