//! States of newer releases: unknown fields, and secrets in the `store` of `terraform_data`.

use crate::scene::{Scene, flat};
use serde_json::{Value, json};

const STATE: &str = "terraform.tfstate";
const WARNING: &str = "The state has unknown fields";
const CONFIGURATION: &str = r#"
variable "value" { default = "old" }
resource "terraform_data" "changed" { input = var.value }
resource "terraform_data" "kept" {}
output "changed" { value = var.value }
output "kept" { value = "old" }
check "fine" {
  assert {
    condition     = var.value != ""
    error_message = "It is empty."
  }
}
"#;

fn resource(name: &str, input: &Value) -> Value {
    let attributes = json!({"id": name, "input": input, "output": input, "triggers_replace": null});
    json!({
        "mode": "managed", "type": "terraform_data", "name": name,
        "provider": "provider[\"terraform.io/builtin/terraform\"]",
        "instances": [{"schema_version": 0, "attributes": attributes, "sensitive_attributes": []}],
    })
}

fn state(resources: &[Value]) -> Value {
    json!({
        "version": 4, "terraform_version": "1.18.0", "serial": 1, "lineage": "newer",
        "outputs": {}, "resources": resources,
    })
}

/// A state of [`CONFIGURATION`], with an unknown field at every level.
fn newer_state() -> Value {
    let old = json!({"value": "old", "type": "string"});
    let mut resources = [resource("changed", &old), resource("kept", &Value::Null)];
    for resource in &mut resources {
        resource["of_resource"] = json!(1);
        resource["instances"][0]["of_instance"] = json!({"key": "hidden"});
        resource["instances"][0]["attributes"]["of_attributes"] = json!("hidden");
    }
    let mut state = state(&resources);
    let output = json!({"value": "old", "type": "string", "of_output": true});
    state["outputs"] = json!({"changed": output, "kept": output});
    state["of_state"] = json!(["hidden"]);
    state["check_results"] = json!([
        {
            "object_kind": "check", "config_addr": "check.fine", "status": "pass", "of_block": 1,
            "objects": [{"object_addr": "check.fine", "status": "pass", "of_object": 1}],
        },
        {"object_kind": "policy", "config_addr": "policy.p", "status": "pass", "objects": null},
    ]);
    state
}

fn scene_with(configuration: &str, state: &Value) -> Scene {
    Scene::new(&[("main.tf", configuration), (STATE, &state.to_string())])
}

fn printed(scene: &Scene, arguments: &[&str]) -> String {
    let output = scene.succeed(arguments);
    flat(&(output.stdout + &output.stderr))
}

fn given_back(scene: &Scene) -> Value {
    scene.succeed(&["migrate", "-back"]);
    serde_json::from_slice(&scene.read(STATE)).unwrap()
}

#[test]
fn unknown_fields_are_named_without_their_values() {
    let scene = scene_with(CONFIGURATION, &newer_state());
    scene.write("copy", &scene.read(STATE));
    for command in [&["plan"][..], &["migrate"], &["state", "push", "-force", "copy"]] {
        let text = printed(&scene, command);
        assert!(text.contains(WARNING) && !text.contains("hidden"), "{text}");
        for level in ["state", "resource", "instance", "attributes", "output", "block", "object"] {
            assert!(text.contains(&format!("\"of_{level}\"")), "{level}: {text}");
        }
        assert!(text.contains("policy.p"), "{text}");
    }
    assert!(!printed(&scene, &["plan", "-detailed-exitcode"]).contains(WARNING));
}

#[test]
fn unknown_fields_return_unless_their_object_has_changed() {
    let before = newer_state();
    let scene = scene_with(CONFIGURATION, &before);
    scene.succeed(&["migrate"]);
    assert_eq!(scene.succeed(&["state", "pull"]).json()["resources"], before["resources"]);
    scene.succeed(&["apply", "-auto-approve", "-var", "value=new"]);
    scene.succeed(&["state", "mv", "terraform_data.kept", "terraform_data.moved"]);
    let after = given_back(&scene);
    assert_eq!(after["of_state"], before["of_state"]);
    assert_eq!(after["check_results"], before["check_results"]);
    assert_eq!(after["outputs"]["kept"], before["outputs"]["kept"]);
    assert_eq!(after["resources"][1]["instances"], before["resources"][1]["instances"]);
    assert_eq!(after["resources"][1]["of_resource"], 1);
    let changed = json!([after["resources"][0], after["outputs"]["changed"]]).to_string();
    assert!(!changed.contains("of_"), "{changed}");
}

#[test]
fn a_push_replaces_the_unknown_fields() {
    let plain = state(&[resource("kept", &Value::Null)]);
    let scene = scene_with("", &plain);
    assert!(!printed(&scene, &["migrate"]).contains(WARNING));
    let mut newer = plain.clone();
    newer["of_state"] = json!(1);
    newer["resources"][0]["instances"][0]["of_instance"] = json!(1);
    for pushed in [newer, plain] {
        scene.write("pushed", pushed.to_string().as_bytes());
        scene.succeed(&["state", "push", "-force", "pushed"]);
        let pulled = scene.succeed(&["state", "pull"]).json();
        assert_eq!(pulled["resources"], pushed["resources"]);
        assert_eq!(pulled["of_state"], pushed["of_state"]);
    }
}

#[test]
fn a_newer_attribute_does_not_keep_a_state_from_being_shown() {
    let scene = scene_with(CONFIGURATION, &newer_state());
    for is_migrated in [false, true] {
        if is_migrated {
            scene.succeed(&["migrate"]);
        }
        for command in
            [&["show"][..], &["show", "-json"], &["state", "show", "terraform_data.kept"]]
        {
            assert!(scene.succeed(command).stdout.contains("\"kept\""));
        }
    }
}

#[test]
fn dependencies_by_instance_order_deletions() {
    let mut resources = ["a", "b"].map(|name| resource(name, &Value::Null));
    resources[0]["instances"][0]["index_key"] = json!(0);
    let user = &mut resources[1]["instances"][0];
    user["depends_on"] = json!(["terraform_data.a[0]"]);
    user["identity"] = json!({"id": "b"});
    user["identity_schema_version"] = json!(0);
    let scene = scene_with("", &state(&resources));
    scene.succeed(&["migrate"]);
    resources[1]["instances"][0]["dependencies"] = json!(["terraform_data.a"]);
    assert_eq!(scene.succeed(&["state", "pull"]).json()["resources"], json!(resources));
    let applied = scene.succeed(&["apply", "-auto-approve", "-parallelism=1"]).stdout;
    let user_gone = applied.find("terraform_data.b: Destruction complete").unwrap();
    assert!(user_gone < applied.find("terraform_data.a[0]: Destroying").unwrap(), "{applied}");
}

#[test]
fn a_migration_from_opentofu_1_13_warns_of_base64gzip() {
    for (version, registry, warns) in [
        ("1.13.0", "opentofu.org", true),
        ("1.12.6", "opentofu.org", false),
        ("1.13.0", "terraform.io", false),
    ] {
        let mut object = resource("a", &Value::Null);
        object["type"] = json!("null_resource");
        object["provider"] = json!(format!("provider[\"registry.{registry}/hashicorp/null\"]"));
        let mut state = state(&[object]);
        state["terraform_version"] = json!(version);
        let text = printed(&scene_with("", &state), &["migrate"]);
        assert_eq!(text.contains("base64gzip"), warns, "{version}, {registry}: {text}");
    }
}

#[test]
fn stored_secrets_are_not_shown() {
    let main = r#"
variable "secret" {
  sensitive = true
}
variable "token" {
  ephemeral = true
}
resource "terraform_data" "whole" {
  store { input = var.secret }
}
resource "terraform_data" "part" {
  store { input = { password = var.secret } }
}
resource "terraform_data" "ephemeral" {
  store {
    input     = var.token
    sensitive = true
  }
}
"#;
    let scene = Scene::new(&[("main.tf", main)]);
    for value in ["planted-1", "planted-2"] {
        let secret = format!("-var=secret={value}");
        let token = format!("-var=token={value}");
        for command in [
            &["plan", "-out=saved", &secret, &token][..],
            &["show", "saved"],
            &["apply", &token, "saved"],
            &["show"],
            &["plan", "-destroy", &secret, &token],
        ] {
            let text = printed(&scene, command);
            assert!(!text.contains("planted"), "{text}");
        }
        assert_eq!(printed(&scene, &["show", "-json"]).matches(value).count(), 3);
    }
}
