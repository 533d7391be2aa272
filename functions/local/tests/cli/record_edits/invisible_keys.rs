//! Instance keys with characters that a terminal hides or obeys.

use crate::scene::Scene;

const MAIN: &str = r#"
module "m" {
  source   = "./m"
  for_each = toset(["web\u00a0shop"])
}
"#;
const MODULE: &str = r#"
resource "terraform_data" "a" {
  for_each = toset(["pay\u200bments\u001b[8m"])
  lifecycle {
    postcondition {
      condition     = self.input == null
      error_message = "Broken."
    }
  }
}
"#;
/// As Terraform and OpenTofu show it.
const ADDRESS: &str = r#"module.m["web\u00a0shop"].terraform_data.a["pay\u200bments\u001b[8m"]"#;

fn applied() -> Scene {
    let scene = Scene::new(&[("main.tf", MAIN), ("m/main.tf", MODULE)]);
    scene.succeed(&["init"]);
    scene.succeed(&["apply", "-auto-approve"]);
    scene
}

#[test]
fn every_command_shows_them_as_escapes() {
    let scene = applied();
    let replace = format!("-replace={ADDRESS}");
    for arguments in [
        &["plan", "-no-color", &replace, "-out=saved"][..],
        &["show", "-no-color", "saved"],
        &["show", "-no-color", "-reads", "saved"],
        &["apply", "-no-color", "saved"],
        &["show", "-no-color"],
        &["state", "list"],
        &["state", "show", "-no-color", ADDRESS],
        &["state", "rm", "-dry-run", ADDRESS],
        &["taint", ADDRESS],
        &["explain", "-no-color", ADDRESS],
    ] {
        let text = scene.succeed(arguments).stdout;
        assert!(text.contains(ADDRESS), "{arguments:?}\n{text}");
        assert!(!text.contains(['\u{a0}', '\u{200b}', '\u{1b}']), "{arguments:?}\n{text}");
    }
    scene.write(
        "m/main.tf",
        MODULE.replace("postcondition", "prevent_destroy = true\npostcondition").as_bytes(),
    );
    scene.run(&["plan", "-no-color"]).assert_refused(ADDRESS);
}

#[test]
fn json_has_the_shown_address_and_the_exact_key() {
    let scene = applied();
    scene.succeed(&["plan", "-out=saved"]);
    let plan = scene.succeed(&["show", "-json", "saved"]).json();
    let module = &plan["prior_state"]["values"]["root_module"]["child_modules"][0];
    for resource in [&plan["resource_changes"][0], &module["resources"][0]] {
        assert_eq!(resource["address"], ADDRESS);
        assert_eq!(resource["index"], "pay\u{200b}ments\u{1b}[8m");
    }
    assert_eq!(module["address"], plan["resource_changes"][0]["module_address"]);
    assert_eq!(plan["checks"][0]["instances"][0]["address"]["to_display"], ADDRESS);
    let messages = scene.succeed(&["plan", "-json"]).messages();
    let refresh = messages.iter().find(|message| message["type"] == "refresh_start").unwrap();
    assert_eq!(refresh["hook"]["resource"]["addr"], ADDRESS);
}
