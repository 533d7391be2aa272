//! The frozen copies and wrappers of `runs` behave as the released types did.

use async_trait::async_trait;
use engine::identifiers::Principal;
use engine::record::key::EstateName;
use providers::plugin::watchdog::WatchdogCommand;
use records::{Key, PutMode};
use runs::api::{Api, ApiError, ApiRequest, Route};
use runs::deployment::{AccessTable, Action, Deployment, HostKind, OBJECT, RepositoryTable};
use runs::environment::function::FunctionEnvironment;
use runs::environment::stores::DeploymentStores;
use runs::executions::{ExecutionError, Executions};
use runs::secrets::{Secret, SecretError, Secrets};
use serde_json::Value;
use std::sync::Arc;
use test_environment::{Counter, Nowhere, SetClock};

const SETTINGS: &str = r#"
approvals = { required = false }

[repositories."github.com/acme/infra"]
token = "github"
combined_status = true

[estates.staging]
repository = "github.com/acme/infra"

[estates.production]
repository = "github.com/acme/infra"
plan = { role = "reader", variables.token = "read" }
apply = { role = "writer", variables.token = "write" }

[principals.ada]
estates = ["staging"]
actions = ["read"]

[[stages]]
name = "first"
estates = ["staging"]

[[stages]]
name = "last"
estates = ["production"]
own_approval = true
"#;

fn name(estate: &str) -> EstateName {
    EstateName::new(estate).unwrap()
}

#[test]
fn a_deployment_has_the_released_settings_and_the_approval_rules_of_its_stages() {
    let deployment = Deployment::parse(SETTINGS).unwrap();
    let released = SETTINGS.replace("variables.token", "environment.TOKEN");
    assert_eq!(
        toml::from_str::<Deployment>(&released).unwrap(),
        Deployment::parse(&released).unwrap()
    );
    assert!(!deployment.approvals(&name("staging")).required);
    assert!(deployment.approvals(&name("production")).required);

    let production = deployment.estate(&name("production")).unwrap();
    assert_eq!(production.branch, "main");
    assert_eq!(
        production.plan,
        AccessTable { role: Some("reader".into()), environment: [].into() }
    );
    assert_eq!(deployment.following("github.com/acme/infra", "main").len(), 2);
    assert!(deployment.estate(&name("other")).unwrap_err().to_string().contains("was removed"));
}

#[test]
fn a_change_to_a_deployment_takes_effect() {
    let mut deployment = Deployment::parse(SETTINGS).unwrap();
    let ada = Principal::from_stored("ada");
    assert!(!deployment.permits(&ada, Action::Plan, &name("staging")));
    deployment.principals.get_mut("ada").unwrap().actions.insert(Action::Plan);
    assert!(deployment.permits(&ada, Action::Plan, &name("staging")));
}

#[test]
fn a_later_kind_of_host_is_refused_as_before() {
    let settings = |kind| format!("[repositories.'git.example/a/b']\nkind = '{kind}'");
    let gitlab = Deployment::parse(&settings("gitlab")).unwrap();
    assert_eq!(gitlab.repositories["git.example/a/b"].kind, Some(HostKind::GitLab));
    let error = Deployment::parse(&settings("gitea")).unwrap_err().to_string();
    assert!(error.contains("git.example/a/b") && error.contains("plumb serve"), "{error}");
    assert!(toml::from_str::<RepositoryTable>("kind = 'gitea'").is_err());
    assert_eq!(HostKind::of("gitea.example/a/b"), HostKind::GitHub);
}

#[test]
fn only_the_released_routes_have_a_variant() {
    let route = Route::of("POST", "/runs/r%201/approve").unwrap();
    assert_eq!(route, Route::ApproveRun { run: "r 1".into() });
    assert!(Route::of("POST", "/webhooks/gitlab").unwrap().is_webhook());
    assert!(matches!(Route::of("POST", "/runs/r1/stop"), Err(ApiError::NoRoute)));
}

struct Unused;

#[async_trait]
impl Executions for Unused {
    async fn start(&self, _: &str, _: &Value) -> Result<(), ExecutionError> {
        unreachable!()
    }
    async fn succeed(&self, _: &str) -> Result<(), ExecutionError> {
        unreachable!()
    }
    async fn fail(&self, _: &str, _: &str) -> Result<(), ExecutionError> {
        unreachable!()
    }
}

#[async_trait]
impl Secrets for Unused {
    async fn read(&self, _: &str) -> Result<Secret, SecretError> {
        unreachable!()
    }
}

#[tokio::test]
async fn the_api_answers_with_the_stored_settings() {
    let folder = crate::store_folder();
    let store = folder.path().join("store").display().to_string();
    let environment = FunctionEnvironment {
        variables: [("PLUMB__STORE__DIR__PATH".to_owned(), store)].into(),
        inherited: Vec::new(),
        watchdog: WatchdogCommand { program: "none".into(), args: Vec::new() },
        scratch: folder.path().join("scratch"),
        package_room: 0,
        package_checksums: Default::default(),
        surroundings: Arc::new(Nowhere),
        clock: Arc::new(SetClock::at(1_000_000)),
        random: Arc::new(Counter::default()),
        schemas: Arc::default(),
        local: None,
        handover: Default::default(),
    };
    let project = environment.project().unwrap();
    let stores =
        DeploymentStores { project: &project, root: folder.path(), surroundings: &Nowhere };
    let settings = stores.settings().await.unwrap();
    let key = Key::new(OBJECT).unwrap();
    settings.put(&key, SETTINGS.into(), PutMode::Overwrite).await.unwrap();
    assert_eq!(environment.deployment().await.unwrap(), Deployment::parse(SETTINGS).unwrap());

    let api = Api::open(&environment, &Unused, &Unused).await.unwrap();
    let get = |path: &str| ApiRequest {
        method: "GET".into(),
        path: path.into(),
        principal: Some(Principal::from_stored("ada")),
        ..ApiRequest::default()
    };
    let estates = api.answer(&get("/estates")).await.unwrap().body;
    assert!(estates.contains("staging") && !estates.contains("production"), "{estates}");
    let forbidden = api.answer(&get("/estates/production/drift")).await;
    assert!(matches!(forbidden, Err(ApiError::Forbidden { .. })));
    // `Route` has no variant for this one.
    assert!(matches!(api.answer(&get("/trial")).await, Err(ApiError::NoTrialGrant)));
}

#[test]
fn tables_that_cannot_hold_the_variables_of_a_step_refuse_them() {
    let errors = [
        toml::from_str::<Deployment>(SETTINGS).unwrap_err(),
        toml::from_str::<runs::deployment::DeployedEstate>("apply.variables.a = 'b'").unwrap_err(),
        toml::from_str::<AccessTable>("variables.a = 'b'").unwrap_err(),
    ];
    for error in errors {
        assert!(error.message().contains("unknown field `variables`"), "{error}");
    }
}

#[test]
fn every_released_route_is_still_served() {
    for route in runs::api::ROUTES {
        assert!(run_api::ROUTES.contains(&route), "{route:?}");
    }
}
