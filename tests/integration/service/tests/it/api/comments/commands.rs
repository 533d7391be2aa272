//! `plumb help`, `plumb plan ESTATE` and `plumb approve`, with the replies that reach the host.

use super::comment;
use crate::api::webhooks::{delivery, gitlab_delivery, pull_request, runs, signature};
use crate::api::{ADA, DEPLOYMENT, DIGEST, GRACE, SECRET, Scene, Vault, reference, scene};
use crate::as_run;
use crate::reports::hosts::served_by;
use async_trait::async_trait;
use aws_config::SdkConfig;
use engine_model::environment::clock::{Clock, moment};
use engine_model::environment::identifiers::RunId;
use records::{Key, PutMode};
use run_api::{Api, ApiRequest, ApiResponse};
use run_control::notify::{DeliveryInvocation, Outbox, Report};
use run_model::artifact::digest;
use run_model::run::StoredRun;
use run_store::approval;
use run_store::approval::Approval;
use run_store::states::RunStates;
use run_store::stores::DeploymentStores;
use serde_json::{Value, json};
use state_machine::executions::{ExecutionError, Executions};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex};
use test_environment::Nowhere;
use test_kit::HookedStore;
use test_runs::fake_host::FakeHost;

/// A deployment whose repositories have tokens, with a state machine that only delivers replies.
struct Team {
    scene: Scene,
    host: Arc<FakeHost>,
    inputs: Mutex<Vec<Value>>,
    /// The run of each execution that the board has started.
    resumed: Mutex<BTreeMap<String, String>>,
    comments: AtomicU64,
    /// The seconds that it takes to record an approval.
    latency: i64,
}

#[async_trait]
impl Executions for Team {
    async fn start(&self, name: &str, input: &Value) -> Result<(), ExecutionError> {
        self.inputs.lock().unwrap().push(input.clone());
        if input["run"].get("job").is_some_and(Value::is_object) {
            let run = input["run"]["run"].as_str().unwrap().to_owned();
            self.resumed.lock().unwrap().insert(name.to_owned(), run);
        }
        Ok(())
    }
    async fn succeed(&self, _task_token: &str) -> Result<(), ExecutionError> {
        Ok(())
    }
    async fn fail(&self, _task_token: &str, _error: &str) -> Result<(), ExecutionError> {
        Ok(())
    }
}

async fn team() -> Team {
    let scene = scene().await;
    let project = scene.environment.project().unwrap();
    let stores = DeploymentStores {
        project: &project,
        root: scene.folder.path(),
        store_environment: &Nowhere,
    };
    let reader = "[principals.reader]\nestates = ['*']\nactions = ['read']\ngit_logins = ['rob']\n";
    let text = DEPLOYMENT.replace("webhook_secret", "token = 't'\nwebhook_secret") + reader;
    let key = Key::new("deployment.toml").unwrap();
    stores.settings().await.unwrap().put(&key, text.into(), PutMode::Overwrite).await.unwrap();
    let host = Arc::new(FakeHost::default());
    host.json(
        "/pulls",
        &json!([{"number": 7, "merged_at": "1970-01-12T00:00:00Z", "base": {"ref": "main"}}]),
    );
    host.json("/merge_requests", &json!([{"iid": 7, "state": "merged", "target_branch": "main"}]));
    Team {
        scene,
        host,
        inputs: Mutex::default(),
        resumed: Mutex::default(),
        comments: 0.into(),
        latency: 0,
    }
}

fn signed(event: &str, payload: &Value) -> ApiRequest {
    let text = payload.to_string();
    delivery(event, &text, Some(signature(SECRET, &text)))
}

fn gitlab_project() -> Value {
    json!({
        "path_with_namespace": "acme/platform/infra",
        "web_url": "https://gitlab.com/acme/platform/infra",
    })
}

impl Team {
    async fn outbox(&self) -> Outbox {
        let environment = &self.scene.environment;
        Outbox::open(environment, &served_by(&self.host, environment).await).await.unwrap()
    }

    async fn slow_states(&self) -> RunStates {
        let Scene { environment, folder, clock, .. } = &self.scene;
        let project = &environment.project().unwrap();
        let stores = DeploymentStores { project, root: folder.path(), store_environment: &Nowhere };
        let latency = self.latency;
        let slowed = clock.clone();
        let store = HookedStore::new(stores.runs().await.unwrap()).before(move |call| {
            if call.method.is_write() && call.target.contains("approval") {
                slowed.advance(latency);
            }
            async { Ok(()) }
        });
        RunStates::new(Arc::new(store), clock.clone(), environment.random.clone())
    }

    /// Sends a webhook request. Returns the response, and the comments that were posted in reply.
    async fn send(&self, request: &ApiRequest) -> (ApiResponse, String) {
        let before = self.host.comments().len();
        let environment = &self.scene.environment;
        let api = Api::with_states(environment, self.slow_states().await, self, &Vault);
        let api = api.await.unwrap();
        let response = api.handle(request).await.unwrap();
        let inputs = std::mem::take(&mut *self.inputs.lock().unwrap());
        for input in inputs {
            if let Ok(DeliveryInvocation { delivery, .. }) = serde_json::from_value(input) {
                assert!(self.outbox().await.deliver(&delivery).await.unwrap().is_none());
            }
        }
        (response, self.host.comments()[before..].concat())
    }

    /// A new comment on GitHub's pull request 7, a second from now.
    fn comment(&self, login: &str, text: &str, state: &str) -> ApiRequest {
        self.scene.clock.advance(1);
        let mut payload = comment(self.comments.fetch_add(1, Ordering::Relaxed), login, text);
        payload["issue"]["state"] = json!(state);
        payload["comment"]["created_at"] = json!(moment(self.scene.clock.seconds()));
        signed("issue_comment", &payload)
    }

    async fn reply(&self, login: &str, text: &str, state: &str) -> String {
        self.send(&self.comment(login, text, state)).await.1
    }

    /// Makes a run wait for approval, and updates its comment.
    async fn present(&self, run: &str, estate: &str) {
        self.scene.wait(run, estate).await;
        let state = self.scene.state(run, estate).await;
        let recipients =
            self.outbox().await.recipients(&SdkConfig::builder().build(), &as_run(&state)).await;
        recipients[0]
            .as_ref()
            .unwrap()
            .notify(&Report::from_run(&as_run(&state), String::new(), None))
            .await
            .unwrap();
    }

    /// Ada merges a change to these estates on GitHub.
    async fn merge(&self, digit: &str, files: &[&str]) -> Vec<String> {
        self.scene.clock.advance(1);
        runs(&self.send(&crate::api::webhooks::delivery_of_push(&digit.repeat(40), files)).await.0)
    }

    async fn approval(&self, run: &str, estate: &str) -> Option<Approval> {
        let states = self.scene.environment.run_states().await.unwrap();
        approval::find(&states, &reference(estate), &RunId::from_stored(run)).await.unwrap()
    }
}

#[tokio::test]
async fn help_and_unknown_commands_are_answered_once_and_only_for_principals() {
    let team = team().await;
    let help = team.comment("rob", "plumb help", "open");
    let reply = team.send(&help).await.1;
    assert!(reply.contains("`plumb approve ESTATE...`"), "{reply}");
    assert_eq!(team.send(&help).await.1, "", "a repeated delivery");
    assert_eq!(team.reply("rob", &reply, "open").await, "", "a reply is not a command");
    let reply = team.reply("ada", "plumb apply` @everyone", "closed").await;
    assert!(
        reply.contains("Unknown command `plumb apply' @everyone`.") && reply.contains("plumb help"),
        "{reply}"
    );
    for text in ["plumb help", "plumb apply", "plumb plan network", "plumb approve"] {
        assert_eq!(team.reply("eve", text, "open").await, "", "{text}");
    }
    assert_eq!(team.reply("ada", "Run this:\n```sh\nplumb init\n```", "open").await, "");
}

#[tokio::test]
async fn plan_takes_the_names_of_estates() {
    let team = team().await;
    team.send(&signed("pull_request", &pull_request("acme/infra"))).await;
    let (response, reply) =
        team.send(&team.comment("ada", "plumb plan network service", "open")).await;
    let [run] = &*runs(&response) else { panic!("{response:?}") };
    assert!(reply.contains(&format!("- `network`: planning again in run `{run}`")), "{reply}");
    assert!(reply.contains("- `service`: not planned. You need the `plan` permission"), "{reply}");
    let (response, reply) =
        team.send(&team.comment("ada", "plumb plan network later", "open")).await;
    assert!(runs(&response).is_empty() && reply.contains("`later` is not an estate"), "{reply}");
    assert!(team.reply("rob", "plumb plan", "open").await.contains("You may not plan"));
    assert!(team.reply("ada", "plumb plan", "closed").await.contains("not open"));
}

#[tokio::test]
async fn approve_approves_the_waiting_runs_that_the_comments_show() {
    let team = team().await;
    assert!(team.reply("grace", "plumb approve", "open").await.contains("Nothing waits"));
    let started = team.merge("a", &["network/a.tf", "service/a.tf"]).await;
    let [network, service] = &*started else { panic!() };
    team.present(network, "network").await;
    team.present(service, "service").await;
    let reply = team.reply("Grace", "Looks right.\nplumb approve service", "closed").await;
    assert!(reply.contains(&format!("- `service`: approved the plan `{DIGEST}`")), "{reply}");
    assert_eq!(team.approval(network, "network").await, None);
    let reply = team.reply("grace", "plumb approve", "closed").await;
    assert!(reply.contains("- `service`: already approved"), "{reply}");
    let approval = team.approval(network, "network").await.unwrap();
    assert_eq!(approval.principal.as_str(), GRACE);
    assert_eq!(&*approval.plan_digest, DIGEST);
    let resumed = team.resumed.lock().unwrap();
    assert_eq!(resumed.len(), 2);
    assert_eq!(BTreeSet::from_iter(resumed.values()), [service, network].into());
}

#[tokio::test]
async fn approve_replies_in_time_and_continues_if_it_is_repeated() {
    let team = Team { latency: 20, ..team().await };
    let started = team.merge("a", &["network/a.tf", "service/a.tf"]).await;
    let [network, service] = &*started else { panic!() };
    team.present(network, "network").await;
    team.present(service, "service").await;
    let reply = team.reply("grace", "plumb approve", "closed").await;
    for text in ["Repeat the command", "`network`: approved", "`service`: not approved"] {
        assert!(reply.contains(text), "{reply}");
    }
    assert_eq!(team.approval(service, "service").await, None);
    team.reply("grace", "plumb approve", "closed").await;
    assert!(team.approval(service, "service").await.is_some());
}

#[tokio::test]
async fn approve_reaches_a_plan_in_the_comment_of_an_earlier_release() {
    let team = team().await;
    let run = team.merge("a", &["network/a.tf"]).await.remove(0);
    team.scene.wait(&run, "network").await;
    let slot = json!({
        "position": {"run": run, "requested": 1_000_001, "is_final": false},
        "content": {
            "estate": "network",
            "marker": "",
            "text": "",
            "only_replaces": false,
            "waiting_plan": DIGEST,
        },
        "progress": {"shown": 1_000_001},
    });
    let key = Key::new(format!("~hosts/{}/slot", digest(b"github.com/acme/infra #7"))).unwrap();
    let states = team.scene.environment.run_states().await.unwrap();
    states.store().put_if_absent(&key, slot.to_string().into()).await.unwrap();
    team.reply("grace", "plumb approve", "closed").await;
    assert!(team.approval(&run, "network").await.is_some());
}

#[tokio::test]
async fn approve_follows_the_rules_of_any_approval() {
    let team = team().await;
    let run = team.merge("a", &["network/a.tf"]).await.remove(0);
    team.present(&run, "network").await;
    for (login, text, expected) in [
        ("ada", "plumb approve", "is an author of this change"),
        ("rob", "plumb approve", "You need the `approve` permission"),
        ("grace", "plumb approve service", "No comment here shows a plan"),
        ("grace", "plumb approve network once it is safe", "`once` is not an estate"),
        ("grace", "plumb approve -digest=0123", "Unknown command"),
    ] {
        let reply = team.reply(login, text, "closed").await;
        assert!(reply.contains(expected), "{login}, {text}: {reply}");
    }
    for text in ["> plumb approve", "```\nplumb approve\n```", "Should I plumb approve"] {
        assert_eq!(team.reply("grace", text, "closed").await, "", "{text}");
    }
    assert_eq!(team.approval(&run, "network").await, None);
}

#[tokio::test]
async fn approve_does_not_reach_a_run_that_a_person_has_submitted() {
    let team = team().await;
    let request = json!({"estate": "network", "commit": "a".repeat(40), "apply": true});
    let started = crate::api::body(&team.scene.post(ADA, "/runs", request).await);
    let run = started["run"].as_str().unwrap();
    let commit =
        json!({"repository": "github.com/acme/infra", "sha": "a".repeat(40), "branch": "main"});
    let resolve = |state: &mut StoredRun| {
        state.request_copy_mut().commit = serde_json::from_value(commit.clone()).unwrap()
    };
    let states = team.scene.environment.run_states().await.unwrap();
    states.change_run(&reference("network"), &RunId::from_stored(run), resolve).await.unwrap();
    team.present(run, "network").await;
    let reply = team.reply("grace", "plumb approve", "closed").await;
    assert!(reply.contains("did not start its run"), "{reply}");
    assert_eq!(team.approval(run, "network").await, None);
}

#[tokio::test]
async fn approve_never_stands_for_a_plan_that_was_shown_after_it_was_written() {
    let team = team().await;
    let first = team.merge("a", &["network/a.tf"]).await.remove(0);
    team.present(&first, "network").await;
    let delayed = team.comment("grace", "plumb approve", "closed");
    let second = team.merge("b", &["network/a.tf"]).await.remove(0);
    team.present(&second, "network").await;
    let reply = team.send(&delayed).await.1;
    assert!(reply.contains("did not show the current plan yet"), "{reply}");
    assert_eq!(team.approval(&first, "network").await, None);
    assert_eq!(team.approval(&second, "network").await, None);
}

#[tokio::test]
async fn gitlab_approves_with_either_time_format() {
    for written in
        ["1970-01-12 13:46:45 UTC", "1970-01-12T13:46:45.123Z", "1970-01-12 14:46:45 +0100"]
    {
        let team = team().await;
        let push = json!({"ref": "refs/heads/main", "before": "9".repeat(40), "after": "a".repeat(40),
            "user_username": "ada", "project": gitlab_project()});
        let run =
            runs(&team.send(&gitlab_delivery("Push Hook", Some(SECRET), &push)).await.0).remove(0);
        team.present(&run, "platform").await;
        let note = json!({
            "user": {"username": "grace"}, "project": gitlab_project(),
            "object_attributes": {
                "id": 1244,
                "note": "plumb approve",
                "noteable_type": "MergeRequest",
                "created_at": written,
            },
            "merge_request": {
                "iid": 7,
                "state": "merged",
                "source_project_id": 1,
                "target_project_id": 1,
            },
        });
        let reply = team.send(&gitlab_delivery("Note Hook", Some(SECRET), &note)).await.1;
        assert!(reply.contains("- `platform`: approved"), "{written}: {reply}");
        assert!(team.approval(&run, "platform").await.is_some());
    }
}
