//! A saved plan is refused exactly if planning its changes again gives other changes.

mod accounts;
mod credentials;
mod digest;
mod effects;
mod file_lists;
mod inputs;
mod programs;
mod property;
mod property_flows;
mod property_inputs;
mod property_review;
mod property_trials;
mod providers;
mod updates;
mod volatile;

use crate::estate::{Estate, RunOutput, THING};
use serde_json::{Value, json};

const SIZE: &str = "variable \"size\" {\n  default = 1\n}\n";

/// Adds an object that no configuration manages, for data sources to find.
fn add_unmanaged(estate: &Estate, name: &str, tags: Value) {
    let file = estate.world().file(THING, name);
    std::fs::create_dir_all(file.parent().unwrap()).unwrap();
    let thing =
        json!({"id": name, "name": name, "size": 1, "revision": 1, "zone": "z", "tags": tags});
    std::fs::write(file, thing.to_string()).unwrap();
}

fn remove(estate: &Estate, name: &str) {
    let id = estate.thing(name)["id"].as_str().unwrap().to_owned();
    estate.world().remove(THING, &id).unwrap();
}

fn save_plan(estate: &Estate, arguments: &[&str]) {
    estate.succeed(&[&["plan", "-out=plan.bin"], arguments].concat());
}

fn validate(estate: &Estate, arguments: &[&str]) -> RunOutput {
    estate.run(&[&["validate", "-json", "-verdict-exitcode", "-plan=plan.bin"], arguments].concat())
}

fn change_digest(estate: &Estate, file: &str) -> String {
    let shown = estate.succeed(&["show", "-json", "-reads", file]).json();
    shown["plumbline_sets"]["change_digest"].as_str().unwrap().to_owned()
}

/// The findings of the stages `resources` and `upstream` with one outcome, as
/// `address.path: message`.
fn findings(output: &RunOutput, outcome: &str) -> Vec<String> {
    let document = output.json();
    let text = |value: &Value| value.as_str().unwrap_or_default().to_owned();
    document["verdicts"]
        .as_array()
        .unwrap()
        .iter()
        .filter(|verdict| {
            (verdict["stage"] == "resources" || verdict["stage"] == "upstream")
                && verdict["outcome"] == outcome
                && verdict["address"].is_string()
        })
        .map(|verdict| {
            format!(
                "{}{}: {}",
                text(&verdict["address"]),
                text(&verdict["path"]),
                text(&verdict["message"])
            )
        })
        .collect()
}

/// Asserts that validation accepts the saved plan, and returns its messages about differences that
/// do not matter.
#[track_caller]
fn assert_holds(estate: &Estate, arguments: &[&str]) -> Vec<String> {
    let output = validate(estate, arguments);
    assert_eq!(output.status.code(), Some(0), "{}", output.printed());
    findings(&output, "pass")
}

/// Asserts that there is one refusal, that it is about `place`, and that `apply` refuses too and
/// changes nothing.
#[track_caller]
fn assert_refused(estate: &Estate, location: &str, says: &str) {
    let output = validate(estate, &[]);
    assert_eq!(output.status.code(), Some(4), "{}", output.printed());
    let refusals = findings(&output, "reject");
    let is_expected =
        |refusal: &str| refusal.starts_with(&format!("{location}:")) && refusal.contains(says);
    assert!(matches!(&*refusals, [only] if is_expected(only)), "{refusals:#?}");
    let copy = estate.copy();
    let before = estate.things();
    let applied = copy.run(&["apply", "-verdict-exitcode", "plan.bin"]);
    assert_eq!(applied.status.code(), Some(4), "{}", applied.printed());
    assert_eq!(copy.things(), before);
}

#[test]
fn a_computed_only_attribute_of_a_changed_object_may_move() {
    let server =
        "resource \"test_thing\" \"server\" {\n  name = \"server\"\n  size = var.size\n}\n";
    for arguments in [&["-var=size=2"][..], &["-replace=test_thing.server"], &["-destroy"]] {
        let estate = Estate::new(&format!("{SIZE}{server}"));
        estate.succeed(&["apply", "-auto-approve"]);
        save_plan(&estate, arguments);
        estate.drift("server", "revision", json!(7));
        let notes = assert_holds(&estate, &[]);
        assert!(notes[0].starts_with("test_thing.server.revision:"), "{notes:?}");
        estate.drift("server", "size", json!(9));
        assert_refused(&estate, "test_thing.server.size", "was planned from the old value");
        estate.drift("server", "size", json!(1));
        let applied = estate.succeed(&["apply", "plan.bin"]).flat();
        assert!(
            applied.contains("no planned change differs: test_thing.server.revision"),
            "{applied}"
        );
    }
}

#[test]
fn a_computed_only_attribute_matters_if_a_change_uses_it() {
    let estate = Estate::new(
        r#"
resource "test_thing" "network" {
  name = "network"
}
resource "test_thing" "server" {
  name = "server"
  size = test_thing.network.revision
}
"#,
    );
    estate.succeed(&["apply", "-auto-approve", "-target=test_thing.network"]);
    save_plan(&estate, &[]);
    estate.drift("network", "revision", json!(7));
    assert_refused(
        &estate,
        "test_thing.network.revision",
        "a different value for test_thing.server.size",
    );
    remove(&estate, "network");
    assert_refused(
        &estate,
        "test_thing.network",
        "no longer exists; the change to test_thing.server uses it",
    );
}

#[test]
fn functions_depend_only_on_what_decides_their_result() {
    let estate = Estate::new(
        r#"
data "test_thing" "office" {
  count = 1
  name  = "office"
}
resource "test_thing" "rule" {
  name = "rule"
  tags = {
    length = length(data.test_thing.office) > 0 ? data.test_thing.office[0].zone : ""
    one    = one(data.test_thing.office).zone
    lookup = lookup(data.test_thing.office[0].tags, "address", "")
  }
}
"#,
    );
    add_unmanaged(&estate, "office", json!({"address": "a", "date": "monday"}));
    save_plan(&estate, &[]);
    estate.drift("office", "tags", json!({"address": "b", "date": "monday"}));
    assert_refused(&estate, "data.test_thing.office[0].tags[\"address\"]", "rule.tags[\"lookup\"]");
    estate.drift("office", "tags", json!({"address": "a", "date": "tuesday"}));
    estate.succeed(&["apply", "plan.bin"]);
}

#[test]
fn the_input_of_a_data_source_does_not_matter_if_its_result_is_the_same() {
    let estate = Estate::new(
        r#"
data "test_thing" "caller" {
  name = "caller"
}
data "test_thing" "session" {
  name = data.test_thing.caller.tags.session
}
resource "test_thing" "admin" {
  name = data.test_thing.session.tags.role
}
"#,
    );
    add_unmanaged(&estate, "caller", json!({"session": "first"}));
    for (session, role) in [("first", "deployer"), ("second", "deployer"), ("third", "guest")] {
        add_unmanaged(&estate, session, json!({"role": role}));
    }
    save_plan(&estate, &[]);
    estate.drift("caller", "tags", json!({"session": "third"}));
    let refusals = findings(&validate(&estate, &[]), "reject");
    assert_eq!(refusals.len(), 2, "{refusals:#?}");
    assert!(refusals.iter().all(|refusal| refusal.contains("test_thing.admin.name")));
    assert_holds(&estate, &["-accept-drift=data.test_thing.caller"]);
    estate.drift("caller", "tags", json!({"session": "second"}));
    assert_eq!(assert_holds(&estate, &[]).len(), 1);
    estate.succeed(&["apply", "plan.bin"]);
    estate.thing("deployer");
}

#[test]
fn an_ignored_argument_does_not_matter_until_the_object_is_replaced() {
    let estate = Estate::new(&format!(
        r#"{SIZE}
data "test_thing" "image" {{
  name = "image"
}}
resource "test_thing" "server" {{
  name = "server"
  size = var.size
  tags = {{ image = data.test_thing.image.tags.id }}
  lifecycle {{
    ignore_changes = [tags["image"]]
  }}
}}
"#
    ));
    add_unmanaged(&estate, "image", json!({"id": "1"}));
    estate.succeed(&["apply", "-auto-approve"]);
    save_plan(&estate, &["-var=size=2"]);
    estate.drift("image", "tags", json!({"id": "2"}));
    assert_holds(&estate, &[]);
    save_plan(&estate, &["-replace=test_thing.server"]);
    estate.drift("image", "tags", json!({"id": "3"}));
    assert_refused(&estate, "data.test_thing.image.tags[\"id\"]", "test_thing.server.tags");
}

#[test]
fn a_changed_or_missing_file_refuses_the_plan_before_anything_is_destroyed() {
    let estate = Estate::new(
        "resource \"test_thing\" \"notice\" {\n  name = \"notice\"\n  kind = trimspace(file(\"notice.txt\"))\n}\n",
    );
    estate.write("notice.txt", "monday");
    estate.succeed(&["apply", "-auto-approve"]);
    estate.write("notice.txt", "tuesday");
    save_plan(&estate, &[]);
    estate.write("notice.txt", "wednesday");
    assert_refused(&estate, "test_thing.notice.kind", "main.tf line 15");
    let waived = validate(&estate, &["-accept-drift=test_thing.notice"]);
    assert_eq!(waived.status.code(), Some(4), "the apply would fail: {}", waived.printed());
    std::fs::remove_file(estate.path().join("notice.txt")).unwrap();
    assert_refused(&estate, "test_thing.notice", "could not be planned again");
    estate.copy().run(&["apply", "plan.bin"]).assert_failed(&["no file exists at"]);
    estate.write("notice.txt", "tuesday\n");
    estate.succeed(&["apply", "plan.bin"]);
}

#[test]
fn a_plan_that_uses_the_working_directory_is_refused_in_another_one() {
    let estate = Estate::new("resource \"test_thing\" \"here\" {\n  name = path.cwd\n}\n");
    save_plan(&estate, &[]);
    assert_refused(&estate.copy(), "test_thing.here.name", "a file, a path");
    assert_holds(&estate, &[]);
}

#[test]
fn a_file_is_checked_at_the_path_that_the_apply_will_use() {
    let estate = Estate::new(
        r#"
data "test_thing" "build" {
  name = "build"
}
resource "test_thing" "function" {
  name = file(data.test_thing.build.tags.file)
}
"#,
    );
    add_unmanaged(&estate, "build", json!({"file": "first.txt"}));
    estate.write("first.txt", "code");
    save_plan(&estate, &[]);
    std::fs::rename(estate.path().join("first.txt"), estate.path().join("second.txt")).unwrap();
    estate.drift("build", "tags", json!({"file": "second.txt"}));
    assert_refused(&estate, "test_thing.function", "could not be planned again");
}

#[test]
fn instances_that_a_changed_resource_gains_or_loses_refuse_the_plan() {
    let estate = Estate::new(
        r#"
data "test_thing" "team" {
  name = "team"
}
resource "test_thing" "member" {
  for_each = toset(keys(data.test_thing.team.tags))
  name     = each.key
}
"#,
    );
    add_unmanaged(&estate, "team", json!({"stays": "", "leaves": ""}));
    estate.succeed(&["apply", "-auto-approve"]);
    estate.drift("team", "tags", json!({"stays": "", "joins": ""}));
    save_plan(&estate, &[]);
    for (tags, key, says) in [
        (json!({"stays": "", "joins": "", "new": ""}), "new", "also create"),
        (json!({"joins": ""}), "stays", "also destroy"),
        (json!({"stays": ""}), "joins", "not create"),
        (json!({"stays": "", "joins": "", "leaves": ""}), "leaves", "not destroy"),
    ] {
        estate.drift("team", "tags", tags);
        let location = format!("data.test_thing.team.tags[\"{key}\"]");
        assert_refused(&estate, &location, &format!("would {says} test_thing.member[\"{key}\"]"));
    }
    estate.drift("team", "tags", json!({"stays": "other", "joins": "values"}));
    assert_holds(&estate, &[]);
}

#[test]
fn the_other_branch_of_a_conditional_is_read_if_it_is_taken_now() {
    let estate = Estate::new(
        r#"
data "test_thing" "each" {
  for_each = toset(["switch", "blue", "green"])
  name     = each.key
}
resource "test_thing" "router" {
  name = "router"
  zone = data.test_thing.each["switch"].size == 1 ? data.test_thing.each["blue"].zone : data.test_thing.each["green"].zone
}
"#,
    );
    for name in ["switch", "blue", "green"] {
        add_unmanaged(&estate, name, json!({}));
    }
    save_plan(&estate, &[]);
    estate.drift("switch", "size", json!(2));
    assert_holds(&estate, &[]);
    estate.drift("green", "zone", json!("elsewhere"));
    assert_refused(&estate, "data.test_thing.each[\"switch\"].size", "test_thing.router.zone");
}

#[test]
fn a_condition_that_no_longer_holds_refuses_the_plan() {
    let estate = Estate::new(
        r#"
data "test_thing" "quota" {
  name = "quota"
}
resource "test_thing" "server" {
  name = "server"
  lifecycle {
    precondition {
      condition     = data.test_thing.quota.size > 0
      error_message = "No quota is left."
    }
  }
}
"#,
    );
    add_unmanaged(&estate, "quota", json!({}));
    save_plan(&estate, &[]);
    estate.drift("quota", "size", json!(5));
    assert_holds(&estate, &[]);
    estate.drift("quota", "size", json!(0));
    assert_refused(
        &estate,
        "data.test_thing.quota.size",
        "test_thing.server cannot be planned again",
    );
    estate.run(&["apply", "plan.bin"]).assert_failed(&["No quota is left."]);
}

#[test]
fn the_arguments_of_actions_and_the_ids_of_imports_are_part_of_the_changes() {
    let estate = Estate::new(
        r#"
data "test_thing" "settings" {
  name = "settings"
}
import {
  to = test_thing.adopted
  id = data.test_thing.settings.tags.id
}
resource "test_thing" "adopted" {
  name = "first"
  lifecycle {
    ignore_changes = all
  }
}
resource "test_thing" "server" {
  name = "server"
  lifecycle {
    action_trigger {
      events  = [after_create]
      actions = [action.test_act.notify]
    }
  }
}
action "test_act" "notify" {
  config {
    name = data.test_thing.settings.tags.channel
  }
}
"#,
    );
    add_unmanaged(&estate, "settings", json!({"id": "first", "channel": "a"}));
    add_unmanaged(&estate, "first", json!({}));
    save_plan(&estate, &[]);
    estate.drift("first", "size", json!(4));
    assert_holds(&estate, &[]);
    estate.drift("settings", "tags", json!({"id": "second", "channel": "a"}));
    assert_refused(&estate, "data.test_thing.settings.tags[\"id\"]", "import a different object");
    estate.drift("settings", "tags", json!({"id": "first", "channel": "b"}));
    assert_refused(&estate, "data.test_thing.settings.tags[\"channel\"]", "action.test_act.notify");
}

#[test]
fn an_upstream_output_matters_only_if_a_change_differs() {
    let estate = Estate::new(
        r#"
data "terraform_remote_state" "network" {
  backend = "local"
  config  = { path = "network.tfstate" }
}
resource "test_thing" "server" {
  name = upper(data.terraform_remote_state.network.outputs.subnet)
}
"#,
    );
    let publish = |subnet: &str| {
        let state =
            json!({"version": 4, "outputs": {"subnet": {"value": subnet, "type": "string"}}});
        estate.write("network.tfstate", &state.to_string());
    };
    publish("a");
    save_plan(&estate, &[]);
    publish("A");
    assert_eq!(assert_holds(&estate, &[]).len(), 1);
    publish("b");
    let refused = validate(&estate, &[]);
    assert_eq!(refused.status.code(), Some(3), "{}", refused.printed());
    let refusals = findings(&refused, "reject");
    assert!(
        matches!(&*refusals, [only] if only.contains("test_thing.server.name")),
        "{refusals:?}"
    );
}

#[test]
fn a_value_of_another_run_is_shown_only_if_that_run_recorded_it_as_plain() {
    let thing = |arguments: &str| {
        format!("resource \"test_thing\" \"a\" {{\nname = \"a\"\n{arguments}\n}}\n")
    };
    let ours = |n| thing(&format!("tags = {{ v = \"{n}\" }}\nzone = \"{n}\""));
    for (theirs, unrecorded, is_shown) in [
        (r#"tags = { v = "theirs" }"#, None, true),
        (r#"tags = { v = sensitive("theirs") }"#, None, false),
        (r#"tags = sensitive({ theirs = "x" })"#, None, false),
        (r#"secret = "theirs""#, None, false),
        // The provider may compute this one, so it could be the copy of a secret.
        (r#"zone = "theirs""#, None, false),
        (r#"tags = { v = "3" }"#, Some(json!({"v": "theirs"})), false),
    ] {
        let estate = Estate::new(&ours(1));
        estate.succeed(&["apply", "-auto-approve"]);
        estate.configure(&ours(2));
        save_plan(&estate, &[]);
        estate.configure(&thing(theirs));
        estate.succeed(&["apply", "-auto-approve"]);
        if let Some(tags) = unrecorded {
            estate.drift("a", "tags", tags);
        }
        let printed = validate(&estate, &[]).printed();
        assert_eq!(printed.contains("theirs"), is_shown, "{theirs}: {printed}");
        assert_eq!(printed.contains("(sensitive value)"), !is_shown, "{theirs}: {printed}");
    }
}

#[test]
fn neither_refusals_nor_notes_show_a_secret() {
    let estate = Estate::new(
        r#"
data "test_thing" "vault" {
  name = "vault"
}
resource "test_thing" "login" {
  name   = "login"
  kind   = sensitive(data.test_thing.vault.tags.password)
  size   = length(data.test_thing.vault.tags)
  secret = file("secret.txt")
}
"#,
    );
    add_unmanaged(&estate, "vault", json!({"password": "planted-1"}));
    estate.write("secret.txt", "planted-2");
    save_plan(&estate, &[]);
    estate.drift("vault", "tags", json!({"password": "planted-3"}));
    let drifted = validate(&estate, &[]);
    estate.write("secret.txt", "planted-4");
    for output in [drifted, validate(&estate, &[]), estate.run(&["apply", "plan.bin"])] {
        assert!(output.flat().contains("(sensitive value)"), "{}", output.printed());
        assert!(!output.printed().contains("planted"), "{}", output.printed());
    }
}

#[test]
fn provider_calls_grow_with_the_write_and_read_sets_and_not_with_the_estate() {
    let calls = |unchanged: usize, changes: usize| {
        let estate = Estate::new(&format!(
            r#"{SIZE}
resource "test_thing" "base" {{
  count = {unchanged}
  name  = "base-${{count.index}}"
}}
data "test_thing" "base" {{
  count = {unchanged}
  name  = test_thing.base[count.index].name
}}
resource "test_thing" "top" {{
  count = {unchanged}
  name  = "top-${{count.index}}"
  size  = count.index < {changes} ? var.size : 1
  tags  = {{ base = test_thing.base[count.index].id, zone = data.test_thing.base[count.index].zone }}
}}
"#
        ));
        estate.succeed(&["apply", "-auto-approve"]);
        save_plan(&estate, &["-var=size=2"]);
        let before = estate.calls().len();
        assert_holds(&estate, &[]);
        let calls = estate.calls().split_off(before);
        ["configure", "read", "data", "plan"].map(|name| {
            calls.iter().filter(|call| call.call == name && call.phase == "started").count()
        })
    };
    assert_eq!(calls(4, 2), [1, 4, 2, 2]);
    assert_eq!(calls(40, 2), [1, 4, 2, 2]);
    assert_eq!(calls(40, 6), [1, 12, 6, 6]);
}
