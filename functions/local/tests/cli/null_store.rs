//! The null `store` that Terraform 1.16 adds to every `terraform_data`.

use crate::scene::Scene;
use serde_json::{Value, json};

const STATE: &str = "terraform.tfstate";
const APPLY: &[&str] = &["apply", "-auto-approve"];
const UNCHANGED: &[&str] = &["plan", "-detailed-exitcode"];
const OLD_NAMES: &str = "id input output triggers_replace";
const NEW_NAMES: &str = "id input output store triggers_replace";
const CONFIGURATION: &str = r#"
variable "input" { default = null }
variable "number" { default = 1 }
resource "terraform_data" "source" {
  count = var.number
  input = var.input
}
resource "terraform_data" "user" {
  triggers_replace = join(" ", keys(terraform_data.source[var.number - 1]))
  lifecycle {
    postcondition {
      condition     = join(" ", keys(self)) == self.triggers_replace
      error_message = "self has other attributes."
    }
  }
}
check "named" {
  assert {
    condition     = alltrue([for source in terraform_data.source : source.store == null])
    error_message = "It has a store."
  }
}
"#;

/// A state of [`CONFIGURATION`] in which every object has the attributes in `names`.
fn state(names: &str) -> String {
    let resource = |name: &str, key: Value, trigger: Value| {
        let mut attributes =
            Value::from_iter(names.split(' ').map(|attribute| (attribute, Value::Null)));
        attributes["id"] = json!(name);
        attributes["triggers_replace"] = trigger;
        json!({
            "mode": "managed", "type": "terraform_data", "name": name,
            "provider": "provider[\"terraform.io/builtin/terraform\"]",
            "instances": [{"index_key": key, "schema_version": 0, "attributes": attributes}],
        })
    };
    let resources = [
        resource("source", json!(0), Value::Null),
        resource("user", Value::Null, json!({"value": names, "type": "string"})),
    ];
    json!({"version": 4, "serial": 1, "lineage": "earlier", "resources": resources}).to_string()
}

fn migrated(names: &str) -> Scene {
    let scene = Scene::new(&[("main.tf", CONFIGURATION), (STATE, &state(names))]);
    scene.succeed(UNCHANGED);
    scene.succeed(&["migrate"]);
    scene
}

#[test]
fn whole_objects_keep_their_migrated_form() {
    for names in [OLD_NAMES, NEW_NAMES] {
        let scene = migrated(names);
        for option in ["-var=input=new", "-replace=terraform_data.source[0]", "-var=number=2"] {
            scene.succeed(&["plan", "-out=saved", option]);
            scene.succeed(&["apply", "saved"]);
            let user = scene.succeed(&["state", "show", "terraform_data.user"]).stdout;
            assert!(user.contains("= \"user\""), "{option}: {user}");
        }
        let sources = "-replace=terraform_data.source[0]";
        scene.succeed(&["apply", "-auto-approve", sources, "-replace=terraform_data.user"]);
        scene.succeed(UNCHANGED);
        assert!(scene.succeed(&["state", "pull"]).stdout.contains(names));
    }
}

#[test]
fn a_written_state_moves_the_null_store() {
    let scene = migrated(NEW_NAMES);
    scene.succeed(APPLY);
    scene.write("pulled", scene.succeed(&["state", "pull"]).stdout.as_bytes());
    scene.succeed(&["state", "push", "pulled"]);
    scene.succeed(UNCHANGED);
    scene.succeed(&["migrate", "-back"]);
    assert!(!String::from_utf8_lossy(&scene.read(STATE)).contains("\"store\""));
    scene.succeed(UNCHANGED);
}

#[test]
fn a_new_estate_has_store_only_by_name() {
    let main = r#"
resource "terraform_data" "a" {}
module "m" {
  source = "./m"
  whole  = terraform_data.a
}
output "o" {
  value = terraform_data.a.store == null && [terraform_data.a][0]["store"] == null ? module.m.names : ""
}
"#;
    let module = r#"
variable "whole" { type = map(string) }
output "names" { value = join(" ", keys(var.whole)) }
"#;
    let scene = Scene::new(&[("main.tf", main), ("m/main.tf", module)]);
    scene.succeed(&["init"]);
    scene.succeed(APPLY);
    assert_eq!(scene.succeed(&["output", "-raw", "o"]).stdout, OLD_NAMES);
    assert!(!scene.succeed(&["state", "pull"]).stdout.contains("store"));
}

#[test]
fn validation_accepts_either_form() {
    let old = "{ id = \"\", input = 1, output = 1, triggers_replace = 1 }";
    for other in ["terraform_data.stored", old] {
        let main = format!(
            "resource \"terraform_data\" \"plain\" {{}}\n\
             resource \"terraform_data\" \"stored\" {{\nstore {{ input = 1 }}\n}}\n\
             output \"o\" {{ value = length(tolist([terraform_data.plain, {other}])) }}\n"
        );
        Scene::new(&[("main.tf", &main)]).succeed(&["validate"]);
    }
}
