//! Sensitive outputs of another state are hidden wherever they flow, and behave as unmarked values.

use crate::scene::Scene;
use serde_json::json;

const UPSTREAM: &str = r#"
data "terraform_remote_state" "up" {
  backend = "local"
  config  = { path = "up.json" }
}
locals { up = data.terraform_remote_state.up.outputs }
"#;

const USES: &str = r#"
resource "terraform_data" "encoded" { input = { text = upper(local.up.password), pin = local.up.pin + 1 } }
resource "terraform_data" "copied" { input = replace(terraform_data.encoded.output.text, "-", "_") }
resource "terraform_data" "each" {
  for_each = local.up.users
  input    = upper(each.value)
  provisioner "local-exec" { command = "echo ${self.input}" }
}
output "plain" { value = [for part in split("-", local.up.password) : upper(part)] }
output "is_sensitive" { value = issensitive(local.up.password) }
"#;

fn publish(scene: &Scene, password: &str, sensitive: bool) {
    let output = |value, ty| json!({"value": value, "type": ty, "sensitive": sensitive});
    let outputs = json!({
        "password": output(json!(password), json!("string")),
        "pin": output(json!(73_195_000), json!("number")),
        "users": output(json!({"app": password}), json!(["map", "string"])),
    });
    scene.write("up.json", json!({"version": 4, "outputs": outputs}).to_string().as_bytes());
}

fn scene(uses: &str, sensitive: bool) -> Scene {
    let scene = Scene::new(&[("up.tf", UPSTREAM), ("main.tf", uses)]);
    publish(&scene, "canary-old", sensitive);
    scene
}

#[track_caller]
fn hidden(scene: &Scene, arguments: &[&str], code: i32) -> String {
    let output = scene.run(arguments);
    let text = format!("{}{}", output.stdout, output.stderr);
    assert_eq!(output.code, code, "{text}");
    assert!(!text.to_lowercase().contains("canary") && !text.contains("73195001"), "{text}");
    text
}

#[test]
fn derived_values_stay_hidden_in_saved_plans_and_records() {
    let scene = scene(USES, true);
    hidden(&scene, &["plan", "-out=saved.plan"], 0);
    hidden(&scene, &["show", "-reads", "saved.plan"], 0);
    let planned = scene.succeed(&["show", "-json", "saved.plan"]).json();
    assert_eq!(planned["output_changes"]["plain"]["after_sensitive"], false);
    hidden(&scene, &["apply", "saved.plan"], 0);
    hidden(&scene, &["show"], 0);
    hidden(&scene, &["plan", "-detailed-exitcode"], 0);

    let pulled = scene.succeed(&["state", "pull"]);
    let state = pulled.json();
    assert_eq!(state["outputs"]["is_sensitive"]["value"], false);
    assert_ne!(state["outputs"]["plain"]["sensitive"], true);
    for resource in state["resources"].as_array().unwrap() {
        assert_eq!(resource["instances"][0]["sensitive_attributes"], json!([]), "{resource}");
    }
    scene.write("pulled.json", pulled.stdout.as_bytes());
    scene.succeed(&["state", "push", "pulled.json"]);

    hidden(&scene, &["plan", "-destroy", "-out=saved.plan"], 0);
    publish(&scene, "canary-new", true);
    hidden(&scene, &["plan"], 0);
    scene.write("up.tf", b"");
    scene.write("main.tf", br#"resource "terraform_data" "encoded" { input = "public" }"#);
    hidden(&scene, &["plan"], 0);
}

#[test]
fn an_output_that_becomes_sensitive_causes_no_update_and_is_recorded() {
    let scene = scene(USES, false);
    scene.succeed(&["apply", "-auto-approve"]);
    publish(&scene, "canary-old", true);
    hidden(&scene, &["plan", "-detailed-exitcode"], 0);
    scene.succeed(&["apply", "-auto-approve"]);
    scene.write("main.tf", b"");
    hidden(&scene, &["plan"], 0);
}

#[test]
fn the_mark_triggers_no_replacement() {
    let uses = r#"
variable "version_number" { default = 1 }
resource "terraform_data" "source" { input = { text = local.up.password, version = var.version_number } }
resource "terraform_data" "follower" {
  lifecycle { replace_triggered_by = [terraform_data.source.input.text] }
}
"#;
    let scene = scene(uses, false);
    scene.succeed(&["apply", "-auto-approve"]);
    publish(&scene, "canary-old", true);
    let plan = hidden(&scene, &["plan", "-no-color", "-var=version_number=2"], 0);
    assert!(plan.contains("0 to add, 1 to change, 0 to destroy"), "{plan}");
}

#[test]
fn the_mark_changes_no_digest_and_refuses_no_plan() {
    let scene = scene("", false);
    scene.succeed(&["apply", "-auto-approve"]);
    scene.write("main.tf", USES.as_bytes());
    let digest = |file: &str| {
        scene.succeed(&["plan", &format!("-out={file}")]);
        scene.succeed(&["show", "-json", "-reads", file]).json()["plumbline_sets"]["change_digest"]
            .clone()
    };
    let unmarked = digest("unmarked.plan");
    publish(&scene, "canary-old", true);
    assert!(unmarked.is_string());
    assert_eq!(digest("marked.plan"), unmarked);
    scene.succeed(&["apply", "unmarked.plan"]);
}

#[test]
fn nonsensitive_shows_a_derived_value() {
    let scene = scene(r#"output "size" { value = nonsensitive(length(local.up.password)) }"#, true);
    let plan = hidden(&scene, &["plan", "-no-color"], 0);
    assert!(plan.contains("size = 10"), "{plan}");
}

#[test]
fn errors_do_not_quote_derived_values() {
    let uses = r#"
output "number" { value = tonumber(upper(local.up.password)) }
output "sum" { value = [for password in local.up.users : password + 1] }
output "checked" {
  value = 1
  precondition {
    condition     = local.up.password == ""
    error_message = "Not ${local.up.password}."
  }
}
"#;
    let text = hidden(&scene(uses, true), &["plan", "-no-color"], 1);
    assert_eq!(text.matches("Error: ").count(), 3, "{text}");
}

#[test]
fn selecting_an_object_hides_only_its_secret_members() {
    let uses =
        "output \"plain\" { value = one([{ zone = \"visible\", key = local.up.password }]).zone }";
    let text = hidden(&scene(uses, true), &["plan"], 0);
    assert!(text.contains("\"visible\""), "{text}");
}

#[test]
fn a_recorded_mark_outlasts_applies_that_do_not_know_the_secret() {
    let uses = |password: &str, size: u32| {
        format!(
            "resource \"terraform_data\" \"it\" {{ input = {{ password = {password}, size = {size} }} }}\n\
             output \"it\" {{ value = {password} }}"
        )
    };
    let scene = scene(&uses("local.up.password", 1), true);
    scene.succeed(&["apply", "-auto-approve"]);
    scene.write("up.tf", b"");
    for size in [1, 2] {
        scene.write("main.tf", uses("\"canary-old\"", size).as_bytes());
        scene.succeed(&["apply", "-auto-approve"]);
    }
    scene.write("main.tf", b"");
    hidden(&scene, &["plan"], 0);
}
