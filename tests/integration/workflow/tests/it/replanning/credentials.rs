//! For a provider with a list of credentials, the list decides what may differ from the plan, and
//! marks do not.

use super::add_unmanaged;
use crate::estate::{Estate, RunOutput};
use crate::programs;
use crate::released_plans::{RELEASES, restore};
use serde_json::{Value, json};
use std::collections::BTreeSet;

const APPLY: &[&str] = &["apply", "plan.bin"];

fn run(estate: &Estate, arguments: &[&str]) -> RunOutput {
    estate.run_with(arguments, &[("TEST_PROVIDER_CLOUD", "1")])
}

/// An estate that also has the test provider under the type `aws`, whose list has `token`.
pub(super) fn with_listed_provider(configuration: &str) -> Estate {
    let estate = Estate::new(configuration);
    let folder = estate.path().join("plugins");
    std::fs::create_dir(&folder).unwrap();
    for name in ["terraform-provider-test", "terraform-provider-aws"] {
        std::os::unix::fs::symlink(programs::provider(), folder.join(name)).unwrap();
    }
    let overrides = format!("\"plumbline/test\" = {folder:?}\n\"hashicorp/aws\" = {folder:?}");
    estate.write(
        "cli.tfrc",
        &format!("provider_installation {{\ndev_overrides {{\n{overrides}\n}}\n}}\n"),
    );
    estate
}

fn planned(arguments: &str, role: &str) -> Estate {
    let estate = with_listed_provider(&format!(
        r#"
data "test_thing" "settings" {{
  name = "settings"
}}
locals {{
  plain  = data.test_thing.settings.tags
  secret = sensitive(data.test_thing.settings.tags)
}}
provider "aws" {{
  world = "account"
  {arguments}
}}
resource "test_thing" "topic" {{
  provider = aws
  name     = "topic"
}}
"#
    ));
    add_unmanaged(&estate, "settings", json!({"role": role, "token": "old"}));
    estate.write("role.txt", "planned");
    let output = run(&estate, &["plan", "-out=plan.bin"]);
    assert!(output.status.success(), "{}", output.printed());
    estate
}

/// The values of a provider argument in the logged calls of one kind.
fn received(estate: &Estate, call: &str, argument: &str) -> BTreeSet<String> {
    let log = estate.path().join("account").join(test_provider::RECEIVED);
    let log = std::fs::read_to_string(log).unwrap_or_default();
    let calls = log
        .lines()
        .map(|line| serde_json::from_str::<Value>(line).unwrap())
        .filter(|line| line["call"] == call);
    calls.map(|line| line["provider"][argument].as_str().unwrap().to_owned()).collect()
}

#[test]
fn a_sensitive_role_is_compared_and_stays_as_planned_if_the_change_is_accepted() {
    let estate = planned("role = local.secret.role\n  token = local.secret.token", "planned");
    estate.drift("settings", "tags", json!({"role": "canary", "token": "new"}));
    let refused = run(&estate, APPLY);
    refused.assert_failed(&["so role of provider"]);
    assert!(!refused.printed().contains("canary") && !refused.flat().contains("sensitive()"));
    let accepted = run(&estate, &["apply", "-accept-drift=data.test_thing.settings", "plan.bin"]);
    assert!(accepted.status.success(), "{}", accepted.printed());
    assert_eq!(received(&estate, "create", "role"), ["planned".to_owned()].into());
}

#[test]
fn a_sensitive_role_from_a_file_is_compared() {
    let estate = planned("role = sensitive(file(\"role.txt\"))", "");
    estate.write("role.txt", "other");
    run(&estate, APPLY).assert_failed(&["role of provider", "because of a file"]);
}

#[test]
fn a_role_that_differs_on_every_read_stays_as_planned_next_to_a_fresh_token() {
    let estate = planned("role = local.plain.role\n  token = local.plain.token", "{now}");
    let plan = run(&estate, &["show", "-json", "plan.bin"]).json();
    let role =
        &plan["prior_state"]["values"]["root_module"]["resources"][0]["values"]["tags"]["role"];
    estate.drift("settings", "tags", json!({"role": "{now}", "token": "new"}));
    let applied = run(&estate, APPLY);
    assert!(applied.status.success(), "{}", applied.printed());
    assert!(applied.flat().contains("differs on every read"), "{}", applied.printed());
    assert_eq!(received(&estate, "create", "role"), [role.as_str().unwrap().to_owned()].into());
    assert_eq!(received(&estate, "create", "token"), ["new".to_owned()].into());
}

#[test]
fn a_listed_credential_is_fresh_wherever_it_comes_from() {
    let estate = planned("token = local.plain.token", "");
    estate.drift("settings", "tags", json!({"role": "", "token": "new"}));
    let applied = run(&estate, APPLY);
    assert!(applied.status.success(), "{}", applied.printed());
    assert_eq!(received(&estate, "create", "token"), ["new".to_owned()].into());
}

/// Release 5fbe3a42 recorded neither a sensitive role nor the file of a program.
#[test]
fn a_released_plan_is_applied_by_the_rules_that_it_was_recorded_with() {
    for release in RELEASES {
        let estate = with_listed_provider("");
        restore(&estate, &format!("inputs-{release}"));
        let applied = run(&estate, APPLY);
        assert!(applied.status.success(), "{release}: {}", applied.printed());
        assert_eq!(received(&estate, "create", "role"), ["planned".to_owned()].into());
        assert!(estate.path().join("app.zip").is_file());
    }
}
