//! Resource identities: how they are stored, passed to the provider, upgraded, and used for
//! imports.

use crate::estate::{Estate, PROTOCOLS, RunOutput, eventually};
use serde_json::{Value, json};

const APPLY: &[&str] = &["apply", "-auto-approve"];

/// A configuration whose provider fails every call that is not given the resource's identity.
const IDENTIFIED: &str = r#"
variable "value" { default = 1 }
resource "test_unruly" "a" {
  identified = true
  value      = var.value
}
"#;

fn identity(estate: &Estate) -> Value {
    let shown = &estate.shown()[0];
    json!([shown["identity_schema_version"], shown["identity"]])
}

#[test]
fn an_identity_is_recorded_and_handed_to_every_call() {
    for protocol in PROTOCOLS {
        let estate = Estate::new(IDENTIFIED);
        estate.succeed_in(protocol, APPLY);
        estate.succeed_in(protocol, &["plan", "-var=value=2", "-out=plan"]);
        estate.succeed_in(protocol, &["apply", "plan"]);
        assert_eq!(identity(&estate), json!([1, {"id": "made"}]));
        estate.succeed_in(protocol, &["destroy", "-auto-approve"]);
    }
}

#[test]
fn an_older_identity_is_upgraded_and_a_newer_one_refused() {
    let estate = Estate::new(IDENTIFIED);
    estate.succeed(APPLY);
    let record_as = |version: u64| {
        let mut state = estate.succeed(&["state", "pull"]).json();
        let instance = &mut state["resources"][0]["instances"][0];
        instance["identity_schema_version"] = json!(version);
        instance["identity"] = json!({"name": "made"});
        estate.write("edited.json", &state.to_string());
        estate.succeed(&["state", "push", "-force", "edited.json"]);
    };
    for protocol in PROTOCOLS {
        record_as(0);
        estate.succeed_in(protocol, APPLY);
        assert_eq!(identity(&estate), json!([1, {"id": "made"}]));
    }
    record_as(2);
    estate.run(&["plan"]).assert_failed(&["managed by newer provider version"]);
}

const THING: &str = "resource \"test_thing\" \"a\" { name = \"a\" }\n";

fn import(by: &str) -> String {
    format!("import {{\n to = test_thing.a\n {by}\n}}\n")
}

/// An estate with a remote object that has no record, and that object's ID.
fn unmanaged() -> (Estate, Value) {
    let estate = Estate::new(THING);
    estate.succeed(APPLY);
    estate.succeed(&["state", "rm", "test_thing.a"]);
    let id = estate.thing("a")["id"].clone();
    (estate, id)
}

#[test]
fn an_object_is_imported_by_its_identity() {
    for protocol in PROTOCOLS {
        let (estate, id) = unmanaged();
        estate.configure(&import(&format!("identity = {{ id = {id} }}")));
        estate.succeed_in(protocol, &["plan", "-generate-config-out=found.tf", "-out=plan"]);
        let plan = estate.succeed(&["show", "-json", "plan"]).json();
        assert_eq!(
            plan["resource_changes"][0]["change"]["importing"],
            json!({"identity": {"id": id}})
        );
        estate.succeed_in(protocol, &["apply", "plan"]);
        assert_eq!(identity(&estate), json!([0, {"id": id}]));
        estate.assert_settled();
    }
}

#[test]
fn what_is_sensitive_finds_an_object_and_is_shown_only_where_the_provider_repeats_it() {
    for by in ["id = sensitive(ID)", "identity = { id = sensitive(ID) }"] {
        let (estate, id) = unmanaged();
        let changed = THING.replace("name = \"a\"", "name = \"b\"");
        estate.configure(&(import(&by.replace("ID", &id.to_string())) + &changed));
        let printed = estate.succeed(&["plan", "-out=plan"]).printed()
            + &estate.succeed(&["plan", "-json"]).printed()
            + &estate.succeed(&["explain", "test_thing.a", "plan"]).printed()
            + &estate.succeed(&["show", "plan"]).printed();
        assert!(
            printed.contains("=(sensitive value)]") && printed.contains("be imported first"),
            "{printed}"
        );
        for line in printed.lines().filter(|line| line.contains(id.as_str().unwrap())) {
            assert!(!line.contains("import"), "{line}");
        }
        estate.succeed(&["apply", "plan"]);
        assert_eq!(estate.thing("b")["id"], id);
    }
}

#[test]
fn an_identity_that_names_nothing_is_refused_at_its_line() {
    for (by, says) in [
        ("identity = {}", "requires the attribute \"id\""),
        ("identity = { id = 1, zone = 2 }", "has no attribute \"zone\""),
        ("identity = { id = [] }", "is unsuitable"),
        ("identity = null", "must be an object"),
        ("identity = { id = uuid() }", "known only after apply"),
        ("identity = { id = 1 }\n id = 1", "but not both"),
    ] {
        Estate::new(&(import(by) + THING)).run(&["plan"]).assert_failed(&[says, "main.tf line"]);
    }
}

#[test]
fn what_is_imported_to_be_replaced_is_replaced_by_whoever_goes_on() {
    let (estate, id) = unmanaged();
    let resources = r#"
resource "test_thing" "slow" {
  name    = "slow"
  slow_ms = 600000
}
resource "test_thing" "a" {
  name       = "a"
  kind       = "new"
  depends_on = [test_thing.slow]
  provider   = test.late
}
provider "test" {
  alias = "late"
  world = test_thing.slow.name == "slow" ? "world" : "none"
}
"#;
    estate.configure(&(import(&format!("id = {id}")) + resources));
    estate.succeed(&["plan", "-out=plan"]);
    let tokens = ("TEST_PROVIDER_REQUEST_TOKENS", "1");
    let mut first = estate.command(&["apply", "plan"]).envs([tokens]).spawn().unwrap();
    eventually("the import is recorded", || estate.names().len() == 2);
    first.kill().unwrap();
    RunOutput::from_child(first);
    estate.assert_no_process_is_left();
    let last = estate.run_with(&["apply", "plan"], &[tokens]);
    assert_eq!(estate.thing("a")["kind"], "new", "{}", last.printed());
}
