//! Trusted steps ask workers to unpack providers before their turn.

use super::Registered;
use crate::steps::{CONFIGURATION, PLUMB, success};
use run_model::protection::ESTATES_VARIABLE;
use run_model::reference::{Answer, Mode, RunReference, WarmInvocation};
use serde_json::json;
use std::sync::Arc;
use test_environment::AwsAt;
use test_servers::{Page, Site};

const FUNCTIONS: &str = "/2015-03-31/functions/";
const NO_APPROVALS: &str = "[approvals]\nrequired = false\n";

struct Stack {
    registered: Registered,
    lambda: Site,
}

impl Stack {
    fn new(unreserved: u64, settings: &str) -> Stack {
        let mut registered = Registered::new();
        registered.allow("acme/*", settings);
        let lambda = Site::start_plain();
        let limits = json!({"AccountLimit": {"UnreservedConcurrentExecutions": unreserved}});
        lambda.put("/2016-08-19/account-settings", Page::json(limits.to_string()));
        lambda.put(FUNCTIONS, Page::json("null"));
        let environment = &mut registered.scene.environment;
        environment.store_environment = Arc::new(AwsAt(lambda.url("")));
        for worker in ["PLAN", "VALIDATE", "APPLY", "PROTECTED_PLAN", "PROTECTED_APPLY"] {
            environment.variables.insert(format!("PLUMB_WARM_{worker}"), worker.to_lowercase());
        }
        Stack { registered, lambda }
    }

    async fn fetch(&self, mode: Mode, configuration: &str) -> Answer {
        let scene = &self.registered.scene;
        let lock = self.registered.true_lock();
        // Only this step can reach the registry, so it fills the mirror.
        self.registered.fetched("drift", Mode::Drift, Some(&lock)).await;
        let files = [
            ("plumb.toml", PLUMB),
            ("network/main.tf", configuration),
            ("network/.terraform.lock.hcl", &lock),
        ];
        scene.fetch(&scene.begin("r1", mode).await, &files).await
    }

    async fn fetched(&self, mode: Mode) -> RunReference {
        success(self.fetch(mode, CONFIGURATION).await)
    }

    /// The functions that were invoked since the last call, with their payloads.
    fn invocations(&self) -> Vec<(String, WarmInvocation)> {
        let mut invocations = Vec::new();
        for visit in self.lambda.take_visits() {
            if let Some(path) = visit.path.strip_prefix(FUNCTIONS) {
                let function = path.trim_end_matches("/invocations").to_owned();
                invocations.push((function, serde_json::from_slice(&visit.body).unwrap()));
            }
        }
        invocations
    }

    fn warmed(&self) -> Vec<String> {
        self.invocations().into_iter().map(|(function, _)| function).collect()
    }

    /// Asserts that only this worker was asked, and that it then has the estate's provider.
    async fn assert_warms(&self, worker: &str) {
        let [(function, invocation)] = self.invocations().try_into().unwrap();
        assert_eq!(function, worker);
        let environment = &self.registered.scene.environment;
        let packages = environment.package_root();
        if packages.exists() {
            std::fs::remove_dir_all(packages).unwrap();
        }
        environment.warm(&invocation).await.unwrap();
        assert_eq!(self.registered.unpacked("1.0.0").as_deref(), Some("1.0.0"));
    }
}

#[tokio::test]
async fn each_worker_of_an_approved_run_is_warmed_one_step_before_its_turn() {
    let stack = Stack::new(1_000, "");
    let scene = &stack.registered.scene;
    let run = stack.fetched(Mode::Deploy).await;
    stack.assert_warms("plan").await;
    let run = scene.plan_for_approval(&run).await;
    stack.assert_warms("validate").await;
    scene.approve(&run).await;
    stack.assert_warms("apply").await;
}

#[tokio::test]
async fn a_run_without_an_approval_warms_apply_before_it_plans() {
    let stack = Stack::new(1_000, NO_APPROVALS);
    let run = stack.fetched(Mode::Deploy).await;
    assert_eq!(stack.warmed(), ["plan", "apply"]);
    stack.registered.scene.plan(&run).await;
    assert!(stack.warmed().is_empty());
}

#[tokio::test]
async fn a_protected_estate_warms_only_its_own_workers() {
    let mut stack = Stack::new(1_000, NO_APPROVALS);
    let variables = &mut stack.registered.scene.environment.variables;
    variables.insert(ESTATES_VARIABLE.to_owned(), "network".to_owned());
    stack.fetched(Mode::Deploy).await;
    assert_eq!(stack.warmed(), ["protected_plan", "protected_apply"]);
}

#[tokio::test]
async fn a_preview_and_a_drift_check_warm_no_worker() {
    let stack = Stack::new(1_000, NO_APPROVALS);
    stack.fetched(Mode::Plan).await;
    assert!(stack.lambda.take_visits().is_empty());
}

#[tokio::test]
async fn an_account_with_a_low_quota_is_asked_for_it_once_and_warms_no_worker() {
    let stack = Stack::new(10, NO_APPROVALS);
    stack.fetched(Mode::Deploy).await;
    let paths: Vec<_> = stack.lambda.take_visits().into_iter().map(|visit| visit.path).collect();
    assert_eq!(paths, ["/2016-08-19/account-settings"]);
}

#[tokio::test]
async fn a_throttled_invocation_is_not_repeated_and_does_not_fail_the_run() {
    let stack = Stack::new(1_000, "");
    stack.lambda.put(FUNCTIONS, Page::status(429));
    stack.fetched(Mode::Deploy).await;
    assert_eq!(stack.warmed(), ["plan"]);
}

#[tokio::test]
async fn a_fetch_that_fails_does_not_wait_for_the_worker() {
    let stack = Stack::new(1_000, NO_APPROVALS);
    stack.lambda.put(FUNCTIONS, Page::json("null").stall_after(1));
    let answer = stack.fetch(Mode::Deploy, "resource {").await;
    assert!(matches!(answer, Answer::Failed { .. }), "{answer:?}");
    assert!(!stack.warmed().contains(&"apply".to_owned()));
}
