//! Providers and ephemeral resources get fresh credentials; changes get planned ones.

use super::{add_unmanaged, assert_holds, assert_refused, save_plan};
use crate::estate::{Estate, THING};
use serde_json::json;
use test_provider::World;

/// A configuration whose second provider is configured with a folder name. The name stands for a
/// token, which is valid until the folder is renamed.
const CLUSTER: &str = r#"
data "test_thing" "login" {
  name = "login"
}
data "test_thing" "session" {
  name = data.test_thing.login.tags.session
}
locals {
  session = data.test_thing.session.tags
}
provider "test" {
  alias = "cluster"
  world = sensitive(local.session.token)
}
resource "test_thing" "release" {
  provider = test.cluster
  name     = lookup(local.session, "release")
}
"#;

fn logged_in(configuration: &str) -> Estate {
    let estate = Estate::new(configuration);
    add_unmanaged(&estate, "login", json!({"session": "first"}));
    for session in ["first", "second"] {
        add_unmanaged(&estate, session, json!({"token": session, "release": "web"}));
    }
    estate
}

fn expire(estate: &Estate) {
    estate.drift("login", "tags", json!({"session": "second"}));
    std::fs::rename(estate.path().join("first"), estate.path().join("second")).unwrap();
}

fn objects(estate: &Estate, token: &str) -> usize {
    World::open(estate.path().join(token)).unwrap().ids(THING).unwrap().len()
}

#[test]
fn the_apply_uses_a_fresh_token_from_a_data_source_that_a_change_reads_too() {
    let estate = logged_in(CLUSTER);
    save_plan(&estate, &[]);
    expire(&estate);
    assert_holds(&estate, &[]);
    estate.succeed(&["apply", "plan.bin"]);
    assert!(!estate.path().join("first").exists(), "the expired token was used");
    assert_eq!(objects(&estate, "second"), 1);
}

#[test]
fn a_destroy_uses_a_fresh_token() {
    let estate = logged_in(CLUSTER);
    estate.succeed(&["apply", "-auto-approve"]);
    save_plan(&estate, &["-destroy"]);
    expire(&estate);
    estate.succeed(&["apply", "-parallelism=1", "plan.bin"]);
    assert_eq!(objects(&estate, "second"), 0);
}

#[test]
fn an_ephemeral_resource_is_opened_with_fresh_values() {
    let lease = "ephemeral \"test_token\" \"lease\" {\n  name = local.session.token\n}\n";
    let through_lease =
        CLUSTER.replace("sensitive(local.session.token)", "ephemeral.test_token.lease.name");
    let estate = logged_in(&format!("{through_lease}{lease}"));
    save_plan(&estate, &[]);
    expire(&estate);
    estate.succeed(&["apply", "plan.bin"]);
    assert_eq!(objects(&estate, "first"), 0);
    assert_eq!(objects(&estate, "second"), 1);
    let count = |name: &str| estate.calls().iter().filter(|call| call.call == name).count();
    assert_eq!(count("open"), count("close"));
}

#[test]
fn a_plan_that_is_applied_at_once_reads_its_data_sources_once() {
    let estate = logged_in(CLUSTER);
    estate.succeed(&["apply", "-auto-approve"]);
    let calls = estate.calls();
    assert_eq!(
        calls.iter().filter(|call| call.call == "data" && call.phase == "started").count(),
        2
    );
}

/// An estate whose second provider keeps its objects in the folder that the expression `world`
/// gives. The folder stands for a cloud account.
fn in_account(world: &str) -> Estate {
    let estate = Estate::new(&format!(
        r#"
data "test_thing" "accounts" {{
  name = "accounts"
}}
provider "test" {{
  alias = "account"
  world = {world}
}}
resource "test_thing" "topic" {{
  provider = test.account
  name     = "topic"
}}
"#
    ));
    add_unmanaged(&estate, "accounts", json!({"own": "first", "other": "first"}));
    estate.write("account.txt", "first");
    save_plan(&estate, &[]);
    estate
}

#[test]
fn another_account_refuses_the_plan_and_can_be_accepted_as_planned() {
    let estate = in_account("data.test_thing.accounts.tags.own");
    estate.drift("accounts", "tags", json!({"own": "first", "other": "second"}));
    assert_holds(&estate, &[]);
    estate.drift("accounts", "tags", json!({"own": "second", "other": "second"}));
    let cause = "data.test_thing.accounts.tags[\"own\"]";
    assert_refused(&estate, cause, "so world of provider");
    estate.succeed(&["apply", &format!("-accept-drift={cause}"), "plan.bin"]);
    assert_eq!(objects(&estate, "first"), 1);
    assert!(!estate.path().join("second").exists(), "the other account was contacted");
}

#[test]
fn an_account_from_a_file_refuses_the_plan() {
    let estate = in_account("file(\"account.txt\")");
    estate.write("account.txt", "second");
    estate.run(&["apply", "plan.bin"]).assert_failed(&["world of provider", "because of a file"]);
    assert_eq!(objects(&estate, "first"), 0);
    assert_eq!(objects(&estate, "second"), 0);
}

#[test]
fn a_credential_from_a_file_is_read_again() {
    let estate = in_account("sensitive(file(\"account.txt\"))");
    estate.write("account.txt", "second");
    estate.succeed(&["apply", "plan.bin"]);
    assert_eq!(objects(&estate, "second"), 1);
}

#[test]
fn the_checks_inside_an_apply_use_the_role_of_the_apply_and_compare_it() {
    let estate = in_account("terraform.applying ? data.test_thing.accounts.tags.own : \"reader\"");
    std::fs::remove_dir_all(estate.path().join("reader")).unwrap();
    estate.drift("accounts", "tags", json!({"own": "second"}));
    estate.run(&["apply", "plan.bin"]).assert_failed(&["so world of provider"]);
    estate.drift("accounts", "tags", json!({"own": "first"}));
    estate.succeed(&["apply", "plan.bin"]);
    assert_eq!(objects(&estate, "first"), 1);
    assert!(!estate.path().join("reader").exists(), "the apply needed the role of the plan");
}

#[test]
fn an_account_in_an_ephemeral_output_is_compared_too() {
    let estate = in_account("\"first\"");
    let module = "variable \"account\" {}\noutput \"role\" {\n  ephemeral = true\n  value = terraform.applying ? var.account : \"reader\"\n}\n";
    estate.write("role/main.tf", module);
    let root = std::fs::read_to_string(estate.path().join("main.tf")).unwrap();
    let call = "module \"role\" {\n  source = \"./role\"\n  account = data.test_thing.accounts.tags.own\n}\n";
    estate.write("main.tf", &(root.replace("\"first\"", "module.role.role") + call));
    estate.succeed(&["get"]);
    save_plan(&estate, &[]);
    estate.drift("accounts", "tags", json!({"own": "second"}));
    estate.run(&["apply", "plan.bin"]).assert_failed(&["so world of provider"]);
}

#[test]
fn an_account_that_changes_after_validation_is_not_used() {
    let estate = Estate::new(
        r#"
data "terraform_remote_state" "accounts" {
  backend = "local"
  config  = { path = "accounts.json" }
}
resource "test_thing" "cluster" {
  name = "cluster"
  provisioner "local-exec" {
    command = "/bin/mv later.json accounts.json"
  }
}
provider "test" {
  alias        = "account"
  world        = data.terraform_remote_state.accounts.outputs.own
  default_zone = test_thing.cluster.id
}
resource "test_thing" "topic" {
  provider = test.account
  name     = "topic"
  zone     = "z"
}
"#,
    );
    for (file, account) in [("accounts.json", "first"), ("later.json", "second")] {
        let outputs = json!({"own": {"value": account, "type": "string"}});
        estate.write(file, &json!({"version": 4, "outputs": outputs}).to_string());
    }
    save_plan(&estate, &[]);
    let applied = estate.succeed(&["apply", "plan.bin"]).flat();
    assert!(applied.contains("Using the planned provider configuration"), "{applied}");
    assert_eq!(objects(&estate, "first"), 1);
    assert_eq!(objects(&estate, "second"), 0);
}
