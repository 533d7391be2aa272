//! The parts of `deployment.toml` that stand for several estates.

use engine_model::record_format::key::EstateName;
use run_model::deployment::{Action, Deployment, DeploymentError, Input};

const BASE: &str = r#"
[repositories."github.com/acme/infra"]

[[estate_defaults]]
estates = ["*"]
repository = "github.com/acme/infra"
approvals = { required = false }
variables = { region = "eu", token = { secret = "all", key = "token" } }

[[estate_defaults]]
estates = ["*-prod"]
approvals = { required = true }

[estates."app-{env}"]
environments = ["dev", "prod"]
plan.role = "{env}-reader"
apply.role = "{env}-writer"

[estates.app-prod]
apply.role = "admin"
variables.token = { secret = "{env}" }

[estates.network]
"#;

fn parse(extra_settings: &str) -> Result<Deployment, DeploymentError> {
    Deployment::parse(&format!("{BASE}{extra_settings}"))
}

#[test]
fn an_estate_gets_the_most_specific_of_its_settings() {
    let deployment = parse("").unwrap();
    assert_eq!(Vec::from_iter(deployment.estates.keys()), ["app-dev", "app-prod", "network"]);
    let dev = &deployment.estates["app-dev"];
    let prod = &deployment.estates["app-prod"];
    assert_eq!(dev.apply.role.as_deref(), Some("dev-writer"));
    assert_eq!(prod.plan.role.as_deref(), Some("prod-reader"));
    assert_eq!(prod.apply.role.as_deref(), Some("admin"));
    assert_eq!(
        [dev, prod].map(|estate| estate.approvals.as_ref().unwrap().required),
        [false, true]
    );
    assert_eq!(prod.variables["region"], Input::Plain("eu".into()));
    assert_eq!(prod.variables["token"], Input::Secret { secret: "prod".into(), key: None });
}

#[test]
fn a_pattern_matches_only_estates_that_the_file_names() {
    let extra_settings = "[principals.ada]\nestates = ['app-*']\nactions = ['plan']\n[[stages]]\nname = 'last'\nestates = ['*-prod']\n";
    let deployment = parse(extra_settings).unwrap();
    let name = |text| EstateName::new(text).unwrap();
    let may_plan = |estate| deployment.principals["ada"].may(Action::Plan, &name(estate));
    assert_eq!(["app-dev", "network", "app-new"].map(may_plan), [true, false, false]);
    assert!(deployment.estate(&name("app-new")).is_err());
    assert_eq!(deployment.stages.name_of(&"app-prod".to_owned().try_into().unwrap()), "last");
}

#[test]
fn mistakes_in_patterns_and_step_variables_are_refused() {
    for (extra_settings, says) in [
        ("[estates.'db-{env}']", "list the environments"),
        ("[estates.'{env}-dev']\nenvironments = ['app']", "defined twice"),
        ("[estates.'db-{env}']\nenvironments = ['a']\nbrunch = 'x'", "brunch"),
        ("[[estate_defaults]]\nestates = ['*-prd']", "matches no estate"),
        ("[[estate_defaults]]\nestates = ['*']\nbranch = '{env}'", "has no environment"),
        ("[[estate_defaults]]\nbranch = 'x'", "list the estates"),
        ("[principals.ada]\nestates = ['db-*']\nactions = []", "is not defined"),
        ("apply.variables.key = 'x'", "also set plan.variables.key"),
        ("plan.variables.token = 1", "expected a string"),
    ] {
        let error = parse(extra_settings).unwrap_err().to_string();
        assert!(error.contains(says), "{extra_settings}: {error}");
    }
}

#[test]
fn defaults_get_the_environment_of_each_estate() {
    let extra_settings = "branch = 'main'\n[[estate_defaults]]\nestates = ['*']\nbranch = '{env}'";
    let estates = parse(extra_settings).unwrap().estates;
    assert_eq!(
        Vec::from_iter(estates.values().map(|estate| &*estate.branch)),
        ["dev", "prod", "main"]
    );
}

#[test]
fn a_stage_s_pattern_includes_read_only_estates() {
    let text = "[repositories.'github.com/acme/infra']\n\
        [estates.'app-{env}']\nrepository = 'github.com/acme/infra'\nenvironments = ['dev', 'test1', 'test2', 'live']\n\
        [[estate_defaults]]\nestates = ['*-dev', '*-test1']\nread_only = true\n";
    let stages = ["dev", "test", "live"]
        .map(|stage| format!("[[stages]]\nname = '{stage}'\nestates = ['*-{stage}*']\n"));
    let deployment = Deployment::parse(&format!("{text}{}", stages.concat())).unwrap();
    let earlier = |name: &str| -> Vec<String> {
        let estates = deployment.earlier_estates(&name.to_owned().try_into().unwrap());
        estates.into_iter().map(String::from).collect()
    };
    assert_eq!(earlier("app-test2"), ["app-dev"]);
    assert_eq!(earlier("app-live"), ["app-dev", "app-test1", "app-test2"]);
}
