//! The records in which releases 5fbe3a42 and a992cdf4 kept each kind of hold. Their estates are
//! renamed to `network`, and their commits to one repeated digit. The head of the branch is `b` for
//! 5fbe3a42, and `d` for a992cdf4.

use super::rig::{FILES, Rig, rig_with, rig_with_repository};
use crate::reports::hosts::served_by;
use crate::steps::success;
use async_trait::async_trait;
use records::Key;
use run_control::order::Coordinator;
use run_model::reference::{Outcome, RunReference};
use run_store::approval;
use serde_json::{Value, json};
use state_machine::executions::{ExecutionError, Executions};
use test_runs::fake_host::{GITHUB, sha};

/// Each story of a992cdf4, the kind of its hold, and the authors of its unapplied commits.
const STORIES: &[(&str, Option<&str>, &[&str])] = &[
    ("quiet", None, &[]),
    ("failed", None, &["ada", "bob"]),
    ("waiting", None, &["ada"]),
    ("waiting_rollback", None, &[]),
    ("declined", Some("declined"), &["ada"]),
    ("stopped", Some("stopped"), &["ada"]),
    // The host named no author for the undone commit, so the release stored none.
    ("rolled_back", Some("rolled_back"), &[]),
    ("force_pushed", Some("force_pushed"), &["bob"]),
    ("destroyed", Some("destroyed"), &["ada"]),
    ("renamed", Some("renamed"), &["ada", "bob"]),
    ("unconfirmed", Some("unconfirmed"), &["ada", "bob"]),
];

/// Fails the named story if an execution is started or woken.
pub(super) struct NoExecutions(pub(super) &'static str);

#[async_trait]
impl Executions for NoExecutions {
    async fn start(&self, _name: &str, input: &Value) -> Result<(), ExecutionError> {
        panic!("{}: {input} was started", self.0);
    }
    async fn succeed(&self, token: &str) -> Result<(), ExecutionError> {
        panic!("{}: {token} was woken", self.0);
    }
    async fn fail(&self, token: &str, _error: &str) -> Result<(), ExecutionError> {
        self.succeed(token).await
    }
}

pub(super) async fn restore(rig: &Rig, records: &Value) {
    let store = rig.scene.runs_store().await;
    for (key, body) in records.as_object().unwrap() {
        let key = Key::new(key.clone()).unwrap();
        store.put_if_absent(&key, body.to_string().into()).await.unwrap();
    }
}

async fn automatic_run(rig: &Rig, digit: char) -> RunReference {
    let cause =
        json!({"reason": "outputs_changed", "estate": "service", "run": "r", "rollout": "r"});
    rig.submit(digit, serde_json::from_value(cause).unwrap()).await
}

/// A deployment that follows its branch, with the records of one story of a992cdf4.
async fn upgraded(story: &str) -> Rig {
    let fixture: Value = serde_json::from_str(include_str!("holds-a992cdf4.json")).unwrap();
    let approvals = "[approvals]\nrequired = false";
    let rig = rig_with_repository(GITHUB, "webhook_secret = 'hook'\n", approvals).await;
    restore(&rig, &fixture[story]).await;
    rig.head('d');
    rig
}

/// Runs the scheduled check of the branch, which must start nothing.
pub(super) async fn check_branch(rig: &Rig, story: &'static str) {
    let environment = &rig.scene.environment;
    let executions = NoExecutions(story);
    let hosts = served_by(&rig.host, environment).await;
    let coordinator = Coordinator::open(environment, &executions).await.unwrap();
    let coordinator = coordinator.with_repositories(&hosts);
    let invocation = json!({"reconcile": {"id": "check", "branch": null}, "machine": ""});
    Box::pin(coordinator.reconcile(serde_json::from_value(invocation).unwrap())).await.unwrap();
}

#[tokio::test]
async fn each_hold_of_a_release_makes_an_automatic_run_wait_and_say_why() {
    let fixture: Value = serde_json::from_str(include_str!("holds-5fbe3a42.json")).unwrap();
    for (kind, reason) in [
        ("stopped", "was stopped"),
        ("rolled_back", "was rolled back"),
        ("destroyed", "was destroyed"),
        // A person has rejected this one.
        ("unconfirmed", "was rejected"),
        ("force_pushed", "no longer contains"),
    ] {
        let rig = rig_with(GITHUB, "[approvals]\nrequired = false").await;
        restore(&rig, &fixture[kind]).await;
        rig.follows('a', 'b', &[("network/main.tf", "network/main.tf")]);
        rig.head('b');
        rig.archive('b', &[FILES[0], ("network/main.tf", "resource \"terraform_data\" \"a\" {}")]);
        let run = automatic_run(&rig, 'b').await;
        let planned = rig.scene.plan(&success(rig.fetch(&run).await.unwrap())).await;
        let text = rig.scene.report(planned.run(), Outcome::Waiting, None).await.text;
        assert!(text.contains("needs an approval") && text.contains(reason), "{kind}: {text}");
    }
}

#[tokio::test]
async fn ledgers_of_format_2_keep_their_holds_and_authors() {
    for &(story, kind, authors) in STORIES {
        let rig = upgraded(story).await;
        let states = rig.scene.environment.run_states().await.unwrap();
        let run = automatic_run(&rig, 'd').await;
        let run = states.read_run(&run.estate, &run.run).await.unwrap();
        for form in ["as released", "as rewritten"] {
            let ledger = states.ledger(&run).await.unwrap();
            assert_eq!(ledger.position(), Some(sha('d').as_str()), "{story}, {form}");
            let hold = serde_json::to_value(ledger.hold_on(&run.facts())).unwrap();
            let reasons = hold.as_array().unwrap().iter();
            let kinds: Vec<&str> = reasons.map(|reason| reason["kind"].as_str().unwrap()).collect();
            assert_eq!(kinds, kind.as_slice(), "{story}, {form}");
            let recorded_authors = approval::authors(&states, &run).await.unwrap().logins;
            let author_names: Vec<&str> = recorded_authors.iter().map(String::as_str).collect();
            assert_eq!(author_names, authors, "{story}, {form}");
            states.renew_ledgers().await.unwrap();
        }
    }
}

#[tokio::test]
async fn checks_of_the_branch_start_no_run_after_an_upgrade_from_format_2() {
    for &(story, ..) in STORIES {
        let rig = upgraded(story).await;
        // The second check reads the ledger and the log that the first has written.
        check_branch(&rig, story).await;
        check_branch(&rig, story).await;
        assert!(rig.host.count("git/ref/heads/main") >= 2, "{story}: the branch was not checked");
        assert_eq!(rig.host.count("compare/"), 0, "{story}: old commits were compared again");
    }
}
