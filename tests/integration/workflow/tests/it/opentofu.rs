//! OpenTofu's estates with a real provider process: a change of dialect, and provider instances in
//! state files and saved plans.

use crate::estate::Estate;
use serde_json::{Value, json};

const THINGS: &str = r#"
resource "test_thing" "kept" { name = "kept" }
resource "test_thing" "dropped" { name = "dropped" }
"#;
const KEPT: &str = "resource \"test_thing\" \"kept\" { name = \"kept\" }\n";

const REGIONS: &str = r#"
provider "test" {
  alias    = "by_region"
  for_each = toset(["east", "we\"st"])
  world    = each.key == "east" ? "world" : "elsewhere"
}
"#;
const IN_REGIONS: &str = r#"
variable "size" { default = 1 }
resource "test_thing" "a" {
  for_each = toset(["east", "we\"st"])
  provider = test.by_region[each.key]
  name     = "a"
  size     = var.size
}
"#;

fn state(estate: &Estate) -> Value {
    estate.succeed(&["state", "pull"]).json()
}

#[test]
fn an_estate_that_becomes_opentofus_keeps_its_objects_and_its_provider_configuration() {
    let estate = Estate::new(THINGS);
    estate.succeed(&["apply", "-auto-approve"]);
    estate.write("plumb.toml", "[language]\ndialect = \"opentofu\"\n");
    estate.assert_settled();
    assert_eq!(estate.shown().len(), 2);

    estate.configure(&format!(
        "{}moved {{\n from = test_thing.kept\n to = test_thing.moved\n}}\n",
        KEPT.replacen("kept", "moved", 1)
    ));
    estate.succeed(&["plan", "-out=saved"]);
    let shown = estate.succeed(&["show", "-json", "saved"]).json();
    assert_eq!(
        shown["prior_state"]["values"]["root_module"]["resources"].as_array().unwrap().len(),
        2
    );
    estate.succeed(&["apply", "saved"]);
    assert_eq!(estate.names(), ["kept"]);
    assert_eq!(estate.started("create"), 2);
    assert_eq!(
        state(&estate)["resources"][0]["provider"],
        r#"provider["registry.opentofu.org/plumbline/test"]"#
    );
    estate.assert_settled();
}

#[test]
fn without_a_stored_dialect_the_providers_show_that_an_estate_is_opentofus() {
    let estate = Estate::new(THINGS);
    estate.write("extra.tofu", "");
    estate.succeed(&["apply", "-auto-approve"]);
    let header = ".plumb/records/default/estate.record";
    let mut fields: Value =
        serde_json::from_slice(&std::fs::read(estate.path().join(header)).unwrap()).unwrap();
    assert_eq!(fields.as_object_mut().unwrap().remove("dialect"), Some(json!("opentofu")));
    estate.write(header, &fields.to_string());
    std::fs::remove_file(estate.path().join("extra.tofu")).unwrap();
    estate.configure(&format!("{KEPT}removed {{ from = test_thing.dropped }}\n"));
    estate
        .run(&["apply", "-auto-approve"])
        .assert_failed(&["The estate has another dialect", "dialect = \"opentofu\""]);

    estate.succeed(&["init"]);
    estate.succeed(&["apply", "-auto-approve"]);
    assert_eq!(estate.things().len(), 2);
    assert_eq!(estate.recorded(), ["test_thing.kept".to_owned()].into());
}

#[test]
fn a_state_file_names_the_provider_instance_of_each_object() {
    let estate = Estate::new(IN_REGIONS);
    estate.write("regions.tofu", REGIONS);
    estate.succeed(&["apply", "-auto-approve"]);
    let pulled = state(&estate);
    let resource = &pulled["resources"][0];
    assert_eq!(resource.get("provider"), None);
    assert_eq!(
        resource["instances"][1]["provider"],
        r#"provider["registry.opentofu.org/plumbline/test"].by_region["we\"st"]"#
    );

    std::fs::remove_dir_all(estate.path().join(".plumb")).unwrap();
    estate.write("pulled.json", &pulled.to_string());
    estate.succeed(&["migrate", "-state=pulled.json"]);
    estate.assert_settled();
    estate.configure("");
    estate.succeed(&["apply", "-auto-approve"]);
    assert!(estate.things().is_empty());
    assert_eq!(std::fs::read_dir(estate.path().join("elsewhere/test_thing")).unwrap().count(), 0);
    estate.assert_no_process_is_left();
}

#[test]
fn a_saved_plan_is_checked_through_the_provider_instance_of_each_object() {
    let estate = Estate::new(IN_REGIONS);
    estate.write("regions.tofu", REGIONS);
    estate.succeed(&["apply", "-auto-approve"]);
    estate.succeed(&["plan", "-var=size=2", "-out=saved"]);
    estate.succeed(&["validate", "-plan=saved"]);
    estate.drift("a", "size", json!(7));
    estate.run(&["apply", "saved"]).assert_failed(&["test_thing.a[\"east\"]"]);
    assert_eq!(estate.started("update"), 0);
}

#[test]
fn a_saved_plan_is_refused_if_a_module_would_now_get_another_provider_instance() {
    let estate = Estate::new(
        "resource \"test_thing\" \"choice\" {\n name = \"choice\"\n tags = { region = \"east\" }\n}\n",
    );
    estate.write("regions.tofu", REGIONS);
    estate.succeed(&["apply", "-auto-approve"]);
    estate.write(
        "child/main.tf",
        &format!("terraform {{\n required_providers {{\n test = {{ source = \"plumbline/test\" }}\n}}\n}}\n{KEPT}"),
    );
    estate.write(
        "module.tf",
        "module \"m\" {\n source = \"./child\"\n providers = { test = test.by_region[data.test_thing.choice.tags.region] }\n}\ndata \"test_thing\" \"choice\" { name = \"choice\" }\n",
    );
    estate.succeed(&["get"]);
    estate.succeed(&["plan", "-out=saved"]);
    estate.drift("choice", "tags", json!({ "region": "we\"st" }));
    estate.run(&["apply", "saved"]).assert_failed(&["data.test_thing.choice"]);
    assert_eq!(estate.names(), ["choice"]);
}

#[test]
fn an_object_from_before_for_each_is_not_deleted_by_a_guessed_instance() {
    let estate = Estate::new(
        "provider \"test\" {\n alias = \"by_region\"\n world = \"world\"\n}\nresource \"test_thing\" \"a\" {\n provider = test.by_region\n name = \"a\"\n}\n",
    );
    estate.write("regions.tofu", "");
    estate.succeed(&["apply", "-auto-approve"]);
    estate.write("regions.tofu", REGIONS);
    estate.configure("");
    estate.run(&["apply", "-auto-approve"]).assert_failed(&["Provider instance not present"]);
    assert_eq!(estate.names(), ["a"]);
}
