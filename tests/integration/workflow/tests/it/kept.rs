//! Objects that `destroy = false` or OpenTofu's `skip_destroy` keeps, and expressions in
//! `prevent_destroy`. The conformance cases have what Terraform and OpenTofu do the same way.

use crate::deaths::{Death, die_after_a_create, die_everywhere};
use crate::estate::{Estate, RunOutput, eventually};
use serde_json::{Value, json};

const APPLY: &[&str] = &["apply", "-auto-approve"];
const DESTROY: &[&str] = &["destroy", "-auto-approve"];
const KEEP: &str = "lifecycle { destroy = false }";
const TOKENS: &[(&str, &str)] = &[("TEST_PROVIDER_REQUEST_TOKENS", "1")];

/// A change of `name` also changes `kind`, which replaces the object.
fn thing(name: &str, extra_body: &str) -> String {
    format!(
        "resource \"test_thing\" \"a\" {{\nname = \"{name}\"\nkind = \"{name}\"\n{extra_body}\n}}\n"
    )
}

fn applied(configuration: &str) -> Estate {
    let estate = Estate::new(configuration);
    estate.succeed(APPLY);
    estate
}

fn opentofu(configuration: &str) -> Estate {
    let estate = Estate::new(configuration);
    estate.write("dialect.tofu", "");
    estate
}

fn planned_json(estate: &Estate) -> Value {
    estate.succeed(&["plan", "-out=plan.bin"]);
    estate.succeed(&["show", "-json", "plan.bin"]).json()
}

fn skip_destroy(state: &Value) -> &Value {
    &state["resources"][0]["instances"][0]["skip_destroy"]
}

/// An estate in Terraform's dialect whose unmigrated state marks `terraform_data.a` as kept.
fn with_marked_state() -> Estate {
    let instance = json!({
        "schema_version": 0,
        "attributes": { "id": "kept", "input": null, "output": null, "triggers_replace": null },
        "skip_destroy": true,
    });
    let state = json!({
        "version": 4,
        "terraform_version": "1.12.6",
        "serial": 1,
        "lineage": "0e9d8c7b-1111-4a0e-9a53-1d2f4e6a8b02",
        "resources": [{
            "mode": "managed",
            "type": "terraform_data",
            "name": "a",
            "provider": "provider[\"terraform.io/builtin/terraform\"]",
            "instances": [instance],
        }],
    });
    let estate = Estate::new("");
    estate.write("terraform.tfstate", &state.to_string());
    estate
}

fn planned_actions(estate: &Estate) -> Vec<String> {
    estate.planned().into_iter().map(|(_, action)| action).collect()
}

#[test]
fn a_replacement_forgets_the_old_object() {
    let estate = applied(&thing("old", ""));
    estate
        .configure(&thing("new", "lifecycle {\ndestroy = false\ncreate_before_destroy = true\n}"));
    let plan = planned_json(&estate);
    assert_eq!(plan["resource_changes"][0]["change"]["actions"], json!(["create", "forget"]));
    let text = estate.succeed(&["show", "-no-color", "plan.bin"]).flat();
    for part in ["will not be destroyed", "+/. resource", "1 to add, 0 to change, 0 to destroy"] {
        assert!(text.contains(part), "{text}");
    }
    assert_eq!(planned_actions(&estate), ["replace"]);
    let explained = estate.succeed(&["explain", "test_thing.a", "plan.bin"]).flat();
    assert!(explained.contains("forgotten instead of deleted"), "{explained}");
    estate.succeed(&["apply", "plan.bin"]);
    assert_eq!(estate.names(), ["new", "old"]);
    estate.assert_settled();
}

#[test]
fn a_forgotten_object_has_no_planned_value() {
    let estate = applied(&thing("old", &format!("count = 1\n{KEEP}")));
    estate.configure(&thing("old", &format!("count = 0\n{KEEP}")));
    assert_eq!(planned_json(&estate)["planned_values"], json!({ "root_module": {} }));
}

#[test]
fn a_killed_replacement_never_deletes_the_old_object() {
    let estate = applied(&thing("old", KEEP));
    estate.configure(&thing("new", KEEP));
    assert!(estate.run_with(&["plan", "-out=plan.bin"], TOKENS).status.success());
    let check = |death: Death, estate: &Estate| {
        let output = estate.run_with(&["apply", "plan.bin"], TOKENS);
        let was_over = output.flat().contains("was already used");
        assert!(was_over || output.status.success(), "{death:?} {}", output.printed());
        assert_eq!(estate.names(), ["new", "old"], "{death:?}");
        // Only the new object is recorded.
        estate.configure("");
        estate.succeed(APPLY);
        assert_eq!(estate.names(), ["old"], "{death:?}");
    };
    assert!(die_everywhere(&estate, 1, TOKENS, Death::Write, check) > 3);
    die_everywhere(&estate, 1, TOKENS, Death::Call, check);
}

#[test]
fn an_adopted_object_is_kept_without_its_block() {
    let estate = opentofu(&thing("one", KEEP));
    assert!(estate.run_with(&["plan", "-out=plan.bin"], TOKENS).status.success());
    let estate = die_after_a_create(&estate, TOKENS);
    estate.configure("");
    for _ in 0..2 {
        let output = estate.run_with(APPLY, TOKENS);
        assert!(output.status.success(), "{}", output.printed());
    }
    assert!(estate.recorded().is_empty());
    assert_eq!(estate.names(), ["one"]);
}

#[test]
fn a_marked_object_is_kept_in_terraforms_dialect() {
    let estate = with_marked_state();
    assert_eq!(planned_actions(&estate), ["remove"]);
    estate.succeed(&["migrate"]);
    estate.configure("resource \"terraform_data\" \"a\" { input = 1 }");
    estate.succeed(APPLY);
    estate.configure("resource \"terraform_data\" \"a\" { triggers_replace = 1 }");
    let plan = planned_json(&estate);
    assert_eq!(plan["resource_changes"][0]["change"]["actions"], json!(["create", "forget"]));
    estate.configure("removed { from = terraform_data.a }");
    assert_eq!(planned_actions(&estate), ["remove"]);
    estate.configure("resource \"terraform_data\" \"a\" {\nlifecycle { destroy = true }\n}");
    estate.succeed(APPLY);
    estate.configure("");
    assert_eq!(planned_actions(&estate), ["delete"]);
}

#[test]
fn the_mark_returns_to_state_files() {
    let estate = with_marked_state();
    estate.succeed(&["migrate"]);
    let marked = estate.succeed(&["state", "pull"]).json();
    assert_eq!(skip_destroy(&marked), true);
    assert_eq!(marked["resources"][0]["instances"][0]["sensitive_attributes"], json!([]));

    let mut unmarked = marked.clone();
    unmarked["resources"][0]["instances"][0]["skip_destroy"] = json!(false);
    for (state, action) in [(unmarked, "delete"), (marked, "remove")] {
        estate.write("pushed.json", &state.to_string());
        estate.succeed(&["state", "push", "-force", "pushed.json"]);
        assert_eq!(planned_actions(&estate), [action]);
    }
    estate.succeed(&["migrate", "-back"]);
    let file = std::fs::read(estate.path().join("terraform.tfstate")).unwrap();
    assert_eq!(skip_destroy(&serde_json::from_slice(&file).unwrap()), true);
}

#[test]
fn a_new_mark_refuses_a_saved_deletion() {
    let estate = opentofu(&thing("one", ""));
    estate.succeed(APPLY);
    estate.succeed(&["plan", "-destroy", "-out=plan.bin"]);
    estate.configure(&thing("one", KEEP));
    estate.succeed(APPLY);
    estate.run(&["apply", "plan.bin"]).assert_failed(&["now has destroy = false set"]);
    assert_eq!(estate.names(), ["one"]);
}

#[test]
fn a_flag_lets_a_destroy_leave_objects() {
    let estate = opentofu(&thing("one", KEEP));
    estate.succeed(APPLY);
    estate.copy().run(DESTROY).assert_failed(&["left behind", "-suppress-forget-errors"]);
    estate.succeed(&[DESTROY, &["-suppress-forget-errors"]].concat());
    assert_eq!(estate.names(), ["one"]);
    assert!(estate.recorded().is_empty());
}

#[test]
fn an_override_cannot_allow_a_deletion_that_terraform_would_not_make() {
    let estate = applied(&thing("one", KEEP));
    estate.write("override.tf", &thing("one", "lifecycle { destroy = true }"));
    assert!(estate.succeed(DESTROY).flat().contains("Ignored override"));
    assert_eq!(estate.names(), ["one"]);
}

const GUARDED: &str = "lifecycle { prevent_destroy = var.guard }";
const GUARD: &str = "variable \"guard\" { default = true }\n";

#[test]
fn an_expression_in_prevent_destroy_needs_opentofus_dialect() {
    let estate = Estate::new("");
    estate.configure(&(thing("one", GUARDED) + GUARD));
    estate.run(&["validate"]).assert_failed(&["Variables not allowed", "dialect = \"opentofu\""]);
}

#[test]
fn the_last_value_of_prevent_destroy_is_remembered() {
    let estate = opentofu(&(thing("one", GUARDED) + GUARD));
    for (guard, is_refused) in [("true", true), ("false", false), ("true", true)] {
        estate.configure(&(thing("one", GUARDED) + GUARD));
        estate.succeed(&["apply", "-auto-approve", &format!("-var=guard={guard}")]);
        estate.configure("");
        let output = estate.run(&["plan"]);
        assert_eq!(output.flat().contains("had lifecycle.prevent_destroy"), is_refused, "{guard}");
    }
}

#[test]
fn a_guarded_module_instance_is_destroyed_only_while_declared() {
    let call = |count: u32| {
        format!("module \"m\" {{\nsource = \"./m\"\ncount = {count}\nguard = false\n}}\n")
    };
    let estate = opentofu("");
    estate.write(
        "m/main.tf",
        &format!("resource \"terraform_data\" \"a\" {{\n{GUARDED}\n}}\n{GUARD}"),
    );
    estate.configure(&call(1));
    estate.succeed(&["get"]);
    estate.succeed(APPLY);
    estate.configure(&call(0));
    estate.run(&["plan"]).assert_failed(&["Invalid value for prevent_destroy", "-target="]);
    estate.configure(&call(1));
    estate.succeed(&["destroy", "-auto-approve", "-target=module.m[0]"]);
    estate.configure(&call(0));
    estate.succeed(APPLY);
}

#[test]
fn a_saved_deletion_is_refused_once_its_guard_is_true() {
    let configuration = |size: u32, count: u32| {
        let guard =
            format!("resource \"test_thing\" \"guard\" {{\nname = \"guard\"\nsize = {size}\n}}\n");
        let lifecycle = "lifecycle { prevent_destroy = test_thing.guard.size > 1 }";
        guard + &thing("one", &format!("count = {count}\n{lifecycle}"))
    };
    let estate = opentofu(&configuration(1, 1));
    estate.succeed(APPLY);
    estate.configure(&configuration(1, 0));
    estate.succeed(&["plan", "-out=plan.bin"]);
    estate.copy().succeed(&["apply", "plan.bin"]);
    estate.configure(&configuration(2, 1));
    estate.succeed(APPLY);
    estate.run(&["apply", "plan.bin"]).assert_failed(&["test_thing."]);
    assert_eq!(estate.names(), ["guard", "one"]);
}

#[test]
fn a_new_object_triggers_a_replacement_with_a_warning() {
    let estate = opentofu(&thing("one", ""));
    estate.succeed(APPLY);
    let triggered = thing("one", "lifecycle { replace_triggered_by = [terraform_data.new] }");
    estate.configure(&(triggered + "resource \"terraform_data\" \"new\" {}"));
    let text = estate.succeed(&["plan", "-no-color"]).flat();
    assert!(text.contains("A new object triggers a replacement"), "{text}");
    assert!(text.contains("2 to add, 0 to change, 1 to destroy"), "{text}");
}

#[test]
fn a_restore_names_the_protection_that_it_removes() {
    for (lifecycle, guard) in
        [(KEEP, "destroy = false"), ("lifecycle { prevent_destroy = true }", "prevent_destroy")]
    {
        let estate = opentofu(&thing("one", ""));
        estate.succeed(APPLY);
        let history = estate.succeed(&["state", "history", "-json"]).json();
        let unguarded = history["history"].as_array().unwrap().last().unwrap()["run"].clone();
        estate.configure(&thing("one", lifecycle));
        estate.succeed(APPLY);
        let to = format!("-to={}", unguarded.as_str().unwrap());
        let preview = estate.succeed(&["state", "restore", "-dry-run", &to]).flat();
        assert!(preview.contains(&format!("test_thing.a loses {guard},")), "{preview}");
    }
}

#[test]
fn the_apply_log_has_both_steps_of_a_kept_replacement() {
    let estate = applied(&thing("one", KEEP));
    estate.configure(&thing("two", KEEP));
    estate.succeed(APPLY);
    let listed = estate.succeed(&["runs", "list", "-json"]).json();
    let mut logs = Vec::new();
    for run in listed["runs"].as_array().unwrap() {
        let entries = run["attempts"][0]["entries"].as_array().unwrap();
        logs.push(Value::from_iter(entries.iter().map(|entry| entry["action"].clone())));
    }
    assert!(logs.contains(&json!([["forget"], ["create"]])), "{logs:?}");
}

#[test]
fn a_protection_outlasts_another_runs_refresh() {
    for lifecycle in [KEEP, "lifecycle { prevent_destroy = true }"] {
        let estate = opentofu(&thing("one", ""));
        estate.succeed(APPLY);
        estate.configure(&thing("one", lifecycle));
        estate.succeed(&["plan", "-out=plan.bin"]);
        estate.configure(&thing("one", ""));
        estate.drift("one", "tags", json!({"team": "search"}));
        estate.succeed(&["apply", "-refresh-only", "-auto-approve"]);
        estate.succeed(&["apply", "plan.bin"]);

        estate.configure("");
        estate.run(APPLY);
        assert_eq!(estate.names(), ["one"], "{lifecycle}");
    }
}

#[test]
fn an_apply_fails_if_its_protection_is_lost() {
    let estate = opentofu(&thing("one", "")).without_turns();
    estate.succeed(APPLY);
    estate.configure(&thing("one", "size = 2"));
    estate.succeed(&["plan", "-out=theirs.bin"]);
    estate
        .configure(&(thing("one", KEEP) + "resource \"test_thing\" \"gate\" { name = \"gate\" }"));
    let held = estate.world().hold("gate").unwrap();
    let ours = estate.start(APPLY);
    eventually("the apply is under way", || estate.position("create", "gate", "started").is_some());
    estate.succeed(&["apply", "theirs.bin"]);
    drop(held);
    RunOutput::from_child(ours).assert_failed(&["The protection of test_thing.a"]);

    estate.succeed(APPLY);
    estate.configure("");
    estate.run(APPLY);
    assert_eq!(estate.names(), ["one"]);
}
