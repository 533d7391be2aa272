//! Values that are plain at their source and become sensitive only on their way into a plan.

use crate::estate::{Estate, RunOutput};
use serde_json::json;

/// The ways from `VAULT.tags.password` to something sensitive, as the arguments of a `test_thing`.
const ROUTES: [(&str, &str); 12] = [
    ("function", "zone = sensitive(VAULT.tags.password)"),
    ("derived", "zone = sensitive(base64encode(VAULT.tags[\"password\"]))"),
    ("local", "zone = local.settings.password"),
    ("variable", "zone = module.wrap.from_variable"),
    ("output", "zone = module.wrap.sensitive_output"),
    ("argument", "secret = VAULT.tags.password"),
    ("loop", "zone = [for value in values(VAULT.tags) : sensitive(value)][0]"),
    ("each", "for_each = { only = VAULT.tags.password }\nzone = sensitive(each.value)"),
    ("template", "zone = templatefile(\"hide.tftpl\", { value = VAULT.tags.password })"),
    ("whole", "zone = sensitive(jsonencode(VAULT))"),
    // The change reads the password along with the map, and only an output says that it is secret.
    ("elsewhere", "zone = md5(jsonencode(VAULT.tags))"),
    ("absent", "zone = sensitive(try(VAULT.tags.later, VAULT.tags.password))"),
];

const SHARED: &str = r#"
locals {
  settings = { password = sensitive(data.test_thing.local.tags.password) }
}
module "wrap" {
  source = "./wrap"
  hidden = data.test_thing.variable.tags.password
  plain  = data.test_thing.output.tags.password
}
output "elsewhere" {
  value     = data.test_thing.elsewhere.tags.password
  sensitive = true
}
resource "test_thing" "open" {
  name = "open"
  zone = data.test_thing.function.tags.user
}
"#;

const MODULE: &str = r#"
variable "hidden" { sensitive = true }
variable "plain" {}
output "from_variable" { value = var.hidden }
output "sensitive_output" {
  value     = var.plain
  sensitive = true
}
"#;

/// Every secret starts with this, also in base64.
const CANARIES: [&str; 2] = ["canary", "Y2FuYXJ5"];

#[track_caller]
fn run(estate: &Estate, arguments: &[&str], code: i32) -> RunOutput {
    let output = estate.run(arguments);
    assert_eq!(output.status.code(), Some(code), "{arguments:?}\n{}", output.printed());
    for canary in CANARIES {
        assert!(
            !output.printed().contains(canary),
            "{arguments:?} prints a secret\n{}",
            output.printed()
        );
    }
    output
}

/// Runs every command that shows the plan `saved`.
fn show(estate: &Estate, addresses: &[String]) {
    run(estate, &["show", "saved"], 0);
    for flag in ["-reads", "-html", "-summary"] {
        run(estate, &["show", flag, "saved"], 0);
    }
    // Check only the read and write sets. As in Terraform, the rest of the plan's JSON has
    // sensitive values.
    let sets =
        estate.succeed(&["show", "-json", "-reads", "saved"]).json()["plumbline_sets"].to_string();
    assert!(sets.contains("read_set") && !sets.contains("canary"), "{sets}");
    for address in addresses {
        run(estate, &["explain", address, "saved"], 0);
        run(estate, &["explain", "-json", address, "saved"], 0);
    }
}

/// Runs every command that refuses the plan `saved`, and returns the verdicts.
fn refuse(estate: &Estate) -> String {
    run(estate, &["apply", "saved"], 1);
    run(estate, &["apply", "-json", "saved"], 1);
    run(estate, &["validate", "-json", "-plan=saved"], 1);
    run(estate, &["validate", "-plan=saved"], 1).stdout
}

#[test]
fn a_value_of_a_data_source_is_hidden_whichever_way_it_becomes_sensitive() {
    let names = ROUTES.map(|(name, _)| name);
    let estate = Estate::new(&format!(
        "resource \"test_thing\" \"vault\" {{\nfor_each = toset({names:?})\nname = \"vault ${{each.key}}\"\n}}"
    ));
    estate.succeed(&["apply", "-auto-approve"]);
    estate.succeed(&["state", "rm", "test_thing.vault"]);
    let rotate = |version: u32| {
        for name in names {
            let mut tags = json!({
                "password": format!("canary-{name}-{version}"),
                "user": format!("user-{version}"),
            });
            // The vault `elsewhere` gets no new tag, because only its password is declared secret.
            if version == 3 && name != "elsewhere" {
                tags["later"] = json!(format!("canary-{name}-later"));
            }
            estate.drift(&format!("vault {name}"), "tags", tags);
        }
    };
    let routes = ROUTES.map(|(name, arguments)| {
        let arguments = arguments.replace("VAULT", &format!("data.test_thing.{name}"));
        format!(
            "data \"test_thing\" \"{name}\" {{ name = \"vault {name}\" }}\nresource \"test_thing\" \"{name}\" {{\nname = \"{name}\"\n{arguments}\n}}\n"
        )
    });
    estate.configure(&(routes.concat() + SHARED));
    estate.write("wrap/main.tf", MODULE);
    estate.write("hide.tftpl", "${sensitive(value)}");
    run(&estate, &["get"], 0);
    rotate(1);
    run(&estate, &["apply", "-auto-approve"], 0);

    rotate(2);
    run(&estate, &["plan", "-out=saved"], 0);
    let addresses = names.map(|name| match name {
        "each" => "test_thing.each[\"only\"]".to_owned(),
        name => format!("test_thing.{name}"),
    });
    show(&estate, &addresses);
    assert!(run(&estate, &["show", "-reads", "saved"], 0).stdout.contains("\"user-2\""));

    rotate(3);
    let verdicts = refuse(&estate);
    assert!(verdicts.contains("user-2") && verdicts.contains("user-3"), "{verdicts}");
    let mut accepting = vec!["apply".to_owned()];
    for name in names {
        assert!(verdicts.contains(&format!("data.test_thing.{name}")), "{name}: {verdicts}");
        accepting.push(format!("-accept-drift=data.test_thing.{name}"));
    }
    accepting.push("saved".to_owned());
    run(&estate, &accepting.iter().map(String::as_str).collect::<Vec<_>>(), 0);
    assert_eq!(estate.thing("function")["zone"], "canary-function-2");
}

#[test]
fn a_sensitive_output_of_another_state_is_hidden_and_can_be_used_as_in_terraform() {
    let estate = Estate::new(
        r#"
data "terraform_remote_state" "up" {
  backend = "local"
  config  = { path = "up.json" }
}
resource "test_thing" "a" {
  name = "a"
  zone = "postgres://app:${data.terraform_remote_state.up.outputs.password}@db"
  tags = { host = data.terraform_remote_state.up.outputs.host }
}
output "marked" { value = issensitive(data.terraform_remote_state.up.outputs.password) }
"#,
    );
    let rotate = |version: u32, password: &str| {
        let outputs = json!({
            "password": {
                "value": format!("{password}-{version}"),
                "type": "string",
                "sensitive": password == "canary",
            },
            "host": {"value": format!("host-{version}"), "type": "string"},
        });
        estate.write("up.json", &json!({"version": 4, "outputs": outputs}).to_string());
    };
    rotate(1, "canary");
    run(&estate, &["apply", "-auto-approve"], 0);
    assert_eq!(estate.succeed(&["output", "marked"]).stdout, "false\n");
    run(&estate, &["state", "show", "data.terraform_remote_state.up"], 0);

    rotate(2, "canary");
    assert!(run(&estate, &["plan", "-out=saved"], 0).stdout.contains("\"host-1\" -> \"host-2\""));
    show(&estate, &["test_thing.a".to_owned()]);
    rotate(3, "canary");
    assert!(refuse(&estate).contains("host-3"));

    // The output becomes sensitive after the plan was made.
    rotate(4, "public");
    estate.succeed(&["plan", "-out=saved"]);
    rotate(5, "canary");
    refuse(&estate);
}

#[test]
fn a_plain_variable_that_is_used_through_sensitive_is_not_explained_with_its_value() {
    let estate = Estate::new(
        "variable \"password\" {}\nresource \"test_thing\" \"a\" {\nname = \"a\"\nzone = sensitive(var.password)\n}",
    );
    run(&estate, &["apply", "-auto-approve", "-var=password=canary-1"], 0);
    run(&estate, &["plan", "-out=saved", "-var=password=canary-2"], 0);
    show(&estate, &["test_thing.a".to_owned()]);
}

#[test]
fn the_output_of_terraform_data_is_hidden_if_its_input_is() {
    let estate = Estate::new(
        "variable \"phrase\" { sensitive = true }\nresource \"terraform_data\" \"a\" {\ninput = { phrase = var.phrase }\n}",
    );
    run(&estate, &["apply", "-auto-approve", "-var=phrase=canary-1"], 0);
    run(&estate, &["show"], 0);
    run(&estate, &["state", "show", "terraform_data.a"], 0);
    for flag in ["-refresh=true", "-replace=terraform_data.a", "-destroy"] {
        run(&estate, &["plan", flag, "-out=saved", "-var=phrase=canary-2"], 0);
        show(&estate, &["terraform_data.a".to_owned()]);
    }
}

#[test]
fn a_sensitive_output_of_a_module_needs_a_sensitive_root_output() {
    let estate = Estate::new(
        "module \"wrap\" {\nsource = \"./wrap\"\nhidden = 1\nplain = 2\n}\noutput \"plain\" { value = module.wrap.sensitive_output }",
    );
    estate.write("wrap/main.tf", MODULE);
    estate.succeed(&["get"]);
    estate.run(&["plan"]).assert_failed(&["Output refers to sensitive values"]);
}
