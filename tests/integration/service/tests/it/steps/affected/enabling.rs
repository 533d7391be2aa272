//! Adds and retires the estate `dev` in every order, while colleagues work on `live` in a later
//! stage. After each step, their pull request must pass and their push must be applied.

use super::repository::{DELETED, sha};
use super::service::{NAME, Service};
use engine_model::environment::identifiers::Principal;
use run_api::ApiRequest;
use serde_json::{Value, json};

const DEV: &str = "envs/dev/main.tf";
const LIVE: &str = "envs/live/main.tf";
const OBJECT: &str = "resource \"terraform_data\" \"a\" {}\n";

#[derive(Clone, Copy, Debug, Default)]
struct Variant {
    /// Whether `deployment.toml` is edited before the repository.
    deployment_first: bool,
    /// Whether `plumb.toml` finds the estates by their directories.
    is_discovered: bool,
    has_paths: bool,
    /// Whether the webhooks of the pushes that add and remove `dev` are lost.
    loses_webhooks: bool,
    is_combined: bool,
    has_workspace: bool,
}

impl Variant {
    fn settings(self, estates: &[&str]) -> String {
        let mut text = format!(
            "[repositories.'{NAME}']\nwebhook_secret = 's'\ntoken = 't'\ncombined_status = {}\n\
             [approvals]\nrequired = false\n[principals.ada]\nestates = ['*']\nactions = ['approver']\n\
             [principals.grace]\nestates = ['*']\nactions = ['approve']\ngit_logins = ['grace']\n",
            self.is_combined
        );
        for name in estates {
            let paths = if self.has_paths { format!("'envs/{name}'") } else { String::new() };
            text += &format!(
                "[estates.{name}]\nrepository = '{NAME}'\npaths = [{paths}]\n\
                 [[stages]]\nname = '{name}'\nestates = ['{name}']\n"
            );
        }
        text
    }

    fn project(self, estates: &[&str]) -> String {
        let workspace = if self.has_workspace { "workspace = 'blue'\n" } else { "" };
        let table =
            |name: &&str| format!("[estates.'{name}']\ndirectory = 'envs/{name}'\n{workspace}");
        if self.is_discovered { table(&"{env}") } else { estates.iter().map(table).collect() }
    }
}

struct Story {
    service: Service,
    variant: Variant,
}

impl Story {
    async fn new(variant: Variant) -> Story {
        let files = [("plumb.toml", &*variant.project(&["live"]))];
        let mut service = Service::new(&variant.settings(&["live"]), &files).await;
        service.push(&[(LIVE, OBJECT)]).await;
        service.check().await;
        Story { service, variant }
    }

    async fn settle(&mut self) {
        self.service.work().await.unwrap();
    }

    async fn check(&mut self) {
        self.service.start_check().await;
        Box::pin(self.settle()).await;
    }

    async fn push(&mut self, changes: &[(&str, &str)]) {
        self.service.deliver_push(changes).await;
        Box::pin(self.settle()).await;
    }

    async fn request(&self, method: &str, path: &str, body: Value) -> Value {
        let request = ApiRequest {
            method: method.into(),
            path: path.into(),
            body: body.to_string().into(),
            principal: Some(Principal::from_stored("ada")),
            ..ApiRequest::default()
        };
        self.service.send(&request).await
    }

    /// Applies the branch on request, and returns the run.
    async fn submit(&mut self, estate: &str) -> Value {
        let body = json!({"estate": estate, "apply": true, "ref": "main"});
        let started = self.request("POST", "/runs", body).await;
        Box::pin(self.settle()).await;
        self.request("GET", &format!("/runs/{}", started["run"].as_str().unwrap()), json!({})).await
    }

    async fn passes(&mut self, changes: &[(&str, &str)]) -> bool {
        Box::pin(self.service.propose(changes)).await;
        let statuses = self.service.statuses();
        !statuses.is_empty() && statuses.iter().all(|status| status == "success")
    }

    /// Merges a pull request that gives the repository these estates. Returns its comment.
    async fn merge(&mut self, estates: &[&str], dev: &str) -> String {
        let variant = self.variant;
        let project = self.variant.project(estates);
        let changes = [(DEV, dev), ("plumb.toml", &*project)];
        let changes = &changes[..if variant.is_discovered { 1 } else { 2 }];
        assert!(self.passes(changes).await, "{variant:?}: {}", self.service.comment());
        if variant.loses_webhooks {
            self.service.advance(changes);
            self.check().await;
        } else {
            self.push(changes).await;
        }
        self.service.comment()
    }

    async fn deploy(&self, estates: &[&str]) {
        self.service.configure(&self.variant.settings(estates)).await;
    }

    async fn has_applied_head(&self, estate: &str) -> bool {
        let head = sha(self.service.repository.lock().main);
        self.service.applied_commit(estate).await == Some(head)
    }

    async fn colleagues_work(&mut self, when: &str) {
        let context = format!("{when}: {:?}", self.variant);
        let edit = format!("output \"when\" {{ value = {when:?} }}");
        assert!(self.passes(&[(LIVE, &edit)]).await, "{context}: {}", self.service.comment());
        assert!(!self.service.comment().contains("[estates.dev]"), "{context}");
        self.push(&[(LIVE, &edit)]).await;
        assert!(self.has_applied_head("live").await, "{context}");
        assert!(Box::pin(self.service.check()).await.started.is_empty(), "{context}");
        let content = self.service.repository.lock();
        let mut statuses =
            content.statuses.iter().filter(|((commit, _), _)| *commit == content.main);
        assert!(statuses.all(|(_, state)| state == "success"), "{context}: {:?}", content.statuses);
    }

    async fn add(&mut self) {
        let variant = self.variant;
        if variant.deployment_first {
            self.deploy(&["dev", "live"]).await;
            self.colleagues_work("deployed").await;
            assert_eq!(self.service.shown("dev").await.standing.behind, 0, "{variant:?}");
            assert!(self.merge(&["dev", "live"], OBJECT).await.contains("1 to add"), "{variant:?}");
        } else {
            let comment = self.merge(&["dev", "live"], OBJECT).await;
            assert!(
                comment.contains("[estates.dev]") && comment.contains("envs/dev"),
                "{variant:?}"
            );
            self.colleagues_work("declared").await;
            self.deploy(&["dev", "live"]).await;
            self.check().await;
            self.service.approve("dev", "grace").await;
        }
        assert!(self.has_applied_head("dev").await, "{variant:?}");
    }

    async fn retire(&mut self) {
        let variant = self.variant;
        let project = self.variant.project(&["live"]);
        assert!(!self.passes(&[(DEV, DELETED), ("plumb.toml", &project)]).await, "{variant:?}");
        assert!(self.service.comment().contains("-destroy -apply"), "{variant:?}");
        self.push(&[(DEV, "")]).await;
        if variant.deployment_first {
            self.deploy(&["live"]).await;
        }
        self.merge(&["live"], DELETED).await;
        self.colleagues_work("removed").await;
    }
}

#[tokio::test]
async fn an_estate_is_added_and_retired_in_any_order() {
    let is_soak = std::env::var_os("PLUMB_TEST_SOAK").is_some();
    let numbers: Vec<u8> = if is_soak { (0..64).collect() } else { vec![0b01_0101, 0b10_0110] };
    for number in numbers {
        let has = |bit: u8| (number >> bit) & 1 == 1;
        let variant = Variant {
            deployment_first: has(0),
            is_discovered: has(1),
            has_paths: has(2),
            loses_webhooks: has(3),
            is_combined: has(4),
            has_workspace: has(5),
        };
        let mut story = Box::pin(Story::new(variant)).await;
        Box::pin(story.add()).await;
        Box::pin(story.retire()).await;
    }
}

#[tokio::test]
async fn a_request_fails_without_the_estate_and_records_are_never_skipped() {
    let mut story = Box::pin(Story::new(Variant { has_paths: true, ..Variant::default() })).await;
    story.deploy(&["dev", "live"]).await;
    let run = story.submit("dev").await;
    assert_eq!(&run["status"], &json!("failed"));
    assert_eq!(&run["code"], &json!("not_enabled"));
    assert!(story.service.shown("dev").await.is_not_enabled);

    story.merge(&["dev", "live"], OBJECT).await;
    for leftover in [DELETED, "Words"] {
        assert!(!story.passes(&[(DEV, DELETED), ("envs/dev/README.md", leftover)]).await);
        assert!(story.service.comment().contains("To retire the estate"));
    }
    let project = story.variant.project(&["live"]);
    story.push(&[("plumb.toml", &project)]).await;
    let shown = story.service.shown("dev").await;
    assert!(!shown.is_not_enabled && shown.standing.behind > 0, "{shown:?}");
    assert!(story.passes(&[(LIVE, "")]).await);
    assert!(story.service.comment().contains("Failing, but"));
}

#[tokio::test]
async fn the_first_request_to_a_deployment_passes_a_stage_that_is_not_enabled() {
    let variant = Variant { has_paths: true, ..Variant::default() };
    let files = [("plumb.toml", &*variant.project(&["live"])), (LIVE, OBJECT)];
    let service = Service::new(&variant.settings(&["dev", "live"]), &files).await;
    assert_eq!(Story { service, variant }.submit("live").await["status"], "applied");
}
