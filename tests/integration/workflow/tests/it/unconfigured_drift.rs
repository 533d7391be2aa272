//! `plumb drift` reports outside changes of attributes that the configuration does not set. `zone`
//! is optional and computed.

use crate::estate::Estate;
use serde_json::{Value, json};

const SERVER: &str = r#"
variable "zone" {
  type    = string
  default = null
}

resource "vault_thing" "server" {
  provider = test

  name = "server"
  zone = var.zone
}
"#;

fn applied(configuration: &str) -> Estate {
    let estate = Estate::with_facts(configuration);
    estate.succeed(&["apply", "-auto-approve"]);
    estate
}

/// The findings that need attention, which also decide the exit code.
#[track_caller]
fn findings(estate: &Estate, options: &[&str]) -> Vec<Value> {
    let output = estate.run(&[options, &["drift", "-json", "-detailed-exitcode"]].concat());
    let estates = output.json()["estates"].as_array().unwrap().clone();
    let findings: Vec<_> = estates
        .iter()
        .flat_map(|estate| estate["findings"].as_array().unwrap())
        .filter(|finding| finding["kind"] != "unmanaged")
        .cloned()
        .collect();
    assert_eq!(
        output.status.code(),
        Some(if findings.is_empty() { 0 } else { 2 }),
        "{}",
        output.printed()
    );
    findings
}

/// A resource that contains the server's ID and its `zone`, as an attachment resource would.
fn attachment(id: &Value, zone: &str) -> String {
    format!("resource \"terraform_data\" \"attachment\" {{\n  input = [{id}, \"{zone}\"]\n}}\n")
}

#[test]
fn a_change_is_reported_once_until_it_is_accepted() {
    let estate = applied(SERVER);
    assert_eq!(findings(&estate, &[]), [] as [Value; 0]);
    estate.drift("server", "zone", json!("zone-z"));
    let [finding] = findings(&estate, &[]).try_into().unwrap();
    // The finding's kind is `changed`, which earlier versions can read and count as drift.
    assert_eq!(&finding["kind"], &json!("changed"));
    assert_eq!(&finding["attribute"], &json!("zone"));
    let text = estate.succeed(&["drift"]).stdout;
    for part in ["not in the configuration", "-> \"zone-z\"", "No apply would revert this change"] {
        assert!(text.contains(part), "{text}");
    }
    assert!(!text.contains("not managed"), "{text}");
    estate.succeed(&["apply", "-auto-approve", "-refresh-only", "-target=vault_thing.server"]);
    assert_eq!(findings(&estate, &[]), [] as [Value; 0]);
}

#[test]
fn ignored_configured_computed_and_first_values_are_quiet() {
    let ignoring = SERVER.replace("var.zone", "null\n  lifecycle { ignore_changes = [zone] }");
    let estate = applied(&ignoring);
    estate.drift("server", "zone", json!("zone-z"));
    estate.drift("server", "revision", json!(99));
    assert_eq!(findings(&estate, &[]), [] as [Value; 0]);
    estate.configure(&SERVER.replace("var.zone", "\"zone-z\""));
    assert_eq!(findings(&estate, &[]), [] as [Value; 0]);

    estate.configure(SERVER);
    estate.drift("server", "zone", json!(null));
    estate.succeed(&["apply", "-auto-approve", "-refresh-only"]);
    estate.drift("server", "zone", json!("zone-late"));
    assert_eq!(findings(&estate, &[]), [] as [Value; 0]);
}

#[test]
fn a_record_that_only_has_the_same_strings_explains_nothing() {
    let estate = applied(SERVER);
    let id = estate.thing("server")["id"].clone();
    estate.configure(&format!("{SERVER}{}", attachment(&id, "zone-z")));
    estate.succeed(&["apply", "-auto-approve"]);
    estate.drift("server", "zone", json!("zone-z"));
    assert_eq!(findings(&estate, &[]).len(), 1);
}

#[test]
fn without_facts_a_computed_value_is_only_counted() {
    let estate = applied(&SERVER.replace("vault_thing", "test_thing"));
    estate.drift("server", "zone", json!("zone-z"));
    let counted = estate.succeed(&["drift", "-detailed-exitcode"]).stdout;
    assert!(counted.contains("need no attention: 1"), "{counted}");
    let listed = estate.succeed(&["drift", "-all"]).stdout;
    assert!(listed.contains("test_thing.server: zone"), "{listed}");
}

#[test]
fn a_failed_read_leaves_the_other_findings() {
    let others = r#"
resource "test_thing" "unreadable" {
  name    = "unreadable"
  fail_on = "read"
}

resource "terraform_data" "dependent" {
  input = test_thing.unreadable.id
}
"#;
    let estate = applied(&format!("{SERVER}{others}"));
    estate.drift("server", "zone", json!("zone-z"));
    estate.drift("server", "size", json!(2));
    let output = estate.run(&["drift", "-detailed-exitcode"]);
    assert_eq!(output.status.code(), Some(1));
    for part in [
        "vault_thing.server: size",
        "vault_thing.server: zone",
        "This drift check is incomplete",
        "Not checked: terraform_data.dependent, test_thing.unreadable.",
    ] {
        assert!(output.printed().contains(part), "{}", output.printed());
    }
    let report = estate.run(&["drift", "-json"]).json();
    assert_eq!(report["estates"][0]["looks"][0]["outcome"], "not_checked");
    assert_eq!(report["estates"][0]["findings"].as_array().unwrap().len(), 2);
}

#[test]
fn an_invalid_provider_block_leaves_the_other_findings() {
    let others = r#"
provider "test" {
  alias = "other"
  world = file("credentials")
}

resource "test_thing" "other" {
  provider = test.other
  name     = "other"
}
"#;
    let estate = Estate::with_facts(&format!("{SERVER}{others}"));
    estate.write("credentials", "world");
    estate.succeed(&["apply", "-auto-approve"]);
    estate.drift("server", "size", json!(2));
    std::fs::remove_file(estate.path().join("credentials")).unwrap();
    let output = estate.run(&["drift", "-detailed-exitcode"]);
    assert_eq!(output.status.code(), Some(1));
    for part in ["no file exists", "vault_thing.server: size", "Not checked: test_thing.other."] {
        assert!(output.printed().contains(part), "{}", output.printed());
    }
    // As in Terraform, any other plan ends before it reads an object.
    let reads = estate.started("read");
    assert_eq!(estate.run(&["plan"]).status.code(), Some(1));
    assert_eq!(estate.started("read"), reads);
}

#[test]
fn an_undeclared_reference_in_a_provider_block_fails_a_check() {
    let other = r#"
provider "test" {
  alias        = "other"
  world        = "world"
  default_zone = var.zone
}

resource "test_thing" "other" {
  provider = test.other
  name     = "other"
}
"#;
    let variable = "variable \"zone\" { default = \"a\" }\n";
    let estate = Estate::new(&format!("{other}{variable}"));
    estate.succeed(&["apply", "-auto-approve"]);
    estate.configure(other);
    let output = estate.run(&["drift", "-detailed-exitcode"]);
    assert_eq!(output.status.code(), Some(1));
    assert!(
        output.printed().contains("Reference to undeclared input variable"),
        "{}",
        output.printed()
    );
}
