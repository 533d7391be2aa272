//! A plan is applied only in the account that it was made for, if both accounts are known.

use super::credentials::with_listed_provider;
use crate::estate::{Estate, RunOutput, eventually};

const APPLY: &[&str] = &["apply", "plan.bin"];
const FIRST: &str = "111111111111";
const SECOND: &str = "222222222222";
const DENIED: &str = "";

fn environment(account: &str) -> [(&str, &str); 3] {
    [
        ("TEST_PROVIDER_CLOUD", "1"),
        ("TEST_PROVIDER_REQUEST_TOKENS", "1"),
        ("TEST_PROVIDER_ACCOUNT", account),
    ]
}

fn run(estate: &Estate, account: &str, arguments: &[&str]) -> RunOutput {
    estate.run_with(arguments, &environment(account))
}

#[track_caller]
fn succeed(estate: &Estate, account: &str, arguments: &[&str]) -> String {
    let output = run(estate, account, arguments);
    assert!(output.status.success(), "{}", output.printed());
    output.flat()
}

fn planned(account: &str, arguments: &str) -> Estate {
    let estate = with_listed_provider(&format!(
        r#"
provider "aws" {{
  world  = "account"
  region = "north"
  {arguments}
}}
resource "test_thing" "gate" {{
  name = "gate"
}}
resource "test_thing" "topic" {{
  provider   = aws
  name       = "topic"
  depends_on = [test_thing.gate]
}}
"#
    ));
    succeed(&estate, account, &["plan", "-out=plan.bin"]);
    estate
}

fn has_topic(estate: &Estate) -> bool {
    let log = estate.path().join("account").join(test_provider::RECEIVED);
    std::fs::read_to_string(log).is_ok_and(|log| log.contains(r#""call":"create""#))
}

#[test]
fn a_plan_is_refused_in_another_account_and_then_applies_in_its_own() {
    let estate = planned(FIRST, "");
    run(&estate, SECOND, APPLY).assert_failed(&[FIRST, SECOND]);
    assert!(estate.names().is_empty() && !has_topic(&estate));
    succeed(&estate, FIRST, APPLY);
    assert!(has_topic(&estate));
    succeed(&estate, FIRST, &["plan", "-destroy", "-out=plan.bin"]);
    let refused = run(&estate, SECOND, APPLY);
    refused.assert_failed(&[FIRST, SECOND]);
    assert!(!refused.flat().contains("accept-drift"), "{}", refused.printed());
}

#[test]
fn an_account_in_a_sensitive_argument_is_not_shown() {
    let estate = planned(FIRST, &format!("role = sensitive(\"{FIRST}/deploy\")"));
    let refused = run(&estate, SECOND, APPLY);
    refused.assert_failed(&["another account"]);
    assert!(!refused.printed().contains(FIRST));
}

#[test]
fn an_account_that_cannot_be_known_refuses_nothing() {
    succeed(&planned(DENIED, ""), SECOND, APPLY);
    succeed(&planned(FIRST, "role = test_thing.gate.id"), SECOND, APPLY);
    let applied = succeed(&planned(FIRST, ""), DENIED, APPLY);
    assert!(applied.contains("did not report its account"), "{applied}");
}

#[test]
fn an_apply_is_resumed_only_in_its_account() {
    let estate = planned(FIRST, "");
    let held = estate.world().hold("gate").unwrap();
    let mut apply = estate.command(APPLY).envs(environment(FIRST)).spawn().unwrap();
    eventually("the gate exists", || estate.position("create", "gate", "started").is_some());
    apply.kill().unwrap();
    apply.wait().unwrap();
    estate.assert_no_process_is_left();
    drop(held);
    let resumed = run(&estate, SECOND, APPLY);
    assert!(!resumed.status.success() && resumed.flat().contains(SECOND), "{}", resumed.printed());
    assert!(!has_topic(&estate));
    succeed(&estate, FIRST, APPLY);
    assert!(has_topic(&estate));
}

#[test]
fn two_objects_of_one_name_conflict_only_in_the_same_account() {
    for account in [FIRST, SECOND] {
        let estate = planned(FIRST, "");
        let other = "provider \"aws\" {\n alias = \"other\"\n world = \"other\"\n region = \"north\"\n}\n\
            resource \"test_thing\" \"other\" {\n provider = aws.other\n name = \"topic\"\n}\n";
        estate.write("other.tf", other);
        succeed(&estate, account, &["apply", "-auto-approve", "-target=test_thing.other"]);
        let output = run(&estate, FIRST, APPLY);
        let is_stale = output.flat().contains("has the object that the plan would add");
        assert_eq!(
            (is_stale, has_topic(&estate)),
            (account == FIRST, account != FIRST),
            "{}",
            output.printed()
        );
    }
}
