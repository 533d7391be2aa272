//! Variables and locals in `required_providers`.

use crate::scene::Scene;

/// A module that takes the source of the provider of its one resource from a variable.
const MODULE: &str = r#"
    variable "from" { const = true }
    locals { source = "${var.from}/terraform" }
    terraform {
      required_providers {
        core = { source = local.source }
      }
    }
    resource "terraform_data" "a" { provider = core }
"#;

fn requiring(entry: &str) -> String {
    format!("terraform {{\nrequired_providers {{\nx = {{ {entry} }}\n}}\n}}\n")
}

#[test]
fn a_saved_plan_keeps_its_provider_sources() {
    let main = r#"
        variable "from" { const = true }
        module "m" {
          source = "./m"
          from   = var.from
        }
    "#;
    let values = "from = \"terraform.io/builtin\"";
    let scene = Scene::new(&[("main.tf", main), ("m/main.tf", MODULE), ("b.tfvars", values)]);
    scene.succeed(&["init", "-var-file=b.tfvars"]);
    scene.run(&["plan", "-var=from=acme"]).assert_refused("acme/terraform");
    scene.succeed(&["plan", "-var-file=b.tfvars", "-out=plan"]);
    std::fs::remove_file(scene.path().join("b.tfvars")).unwrap();
    let shown = scene.succeed(&["show", "-json", "plan"]).json();
    let provider = &shown["configuration"]["provider_config"]["module.m:core"];
    assert_eq!(provider["full_name"], "terraform.io/builtin/terraform", "{shown}");
    scene.succeed(&["apply", "plan"]);
}

#[test]
fn each_call_has_its_own_requirements() {
    let module = "variable \"from\" { const = true }\nvariable \"pin\" { const = true }\n"
        .to_owned()
        + &requiring("source = \"${var.from}/x\", version = \"~> ${var.pin}\"");
    let call = |name: &str, pin: &str| {
        format!("module \"{name}\" {{\nsource = \"./m\"\nfrom = \"{name}\"\npin = \"{pin}\"\n}}\n")
    };
    let main = call("one", "1.0") + &call("my_team", "2.0");
    let scene = Scene::new(&[("main.tf", &main), ("m/main.tf", &module)]);
    scene.succeed(&["get"]);
    let tree = scene.succeed(&["providers"]).stdout;
    assert!(tree.contains("/one/x] ~> 1.0") && tree.contains("/my_team/x] ~> 2.0"), "{tree}");
}

#[test]
fn json_files_and_overrides_work() {
    let json = r#"{
        "locals": {"pin": "1.2.3"},
        "terraform": {"required_providers": {"x": {"source": "acme/x", "version": "${local.pin}"}}}
    }"#;
    let scene = Scene::new(&[("main.tf.json", json)]);
    assert!(scene.succeed(&["providers"]).stdout.contains("/acme/x] 1.2.3"));
    scene.write("override.tf", requiring("source = \"other/x\"").as_bytes());
    assert!(scene.succeed(&["providers"]).stdout.contains("/other/x]\n"));
}

#[test]
fn a_requirement_must_be_known_early() {
    for (entry, says) in [
        ("version = var.plain", "Unknown provider version"),
        ("source = terraform.workspace", "Invalid provider source"),
        ("source = local.nothing", "must not be null"),
        ("source = sensitive(\"canary/x\")", "cannot depend on a sensitive"),
        ("version = lower(\"X\")", "Invalid version constraint"),
        ("source = lower(\"a/b/c/d\")", "Invalid provider source string"),
    ] {
        let declarations = "variable \"plain\" { default = \"1.0\" }\nlocals { nothing = null }\n";
        let scene = Scene::new(&[("main.tf", &(requiring(entry) + declarations))]);
        scene.run(&["validate"]).assert_refused(says);
    }
    let scene = Scene::new(&[("main.tofu", &requiring("source = var.from"))]);
    scene.run(&["validate"]).assert_refused("dialect = \"terraform\"");
}
