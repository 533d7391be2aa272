//! The messages of `plan -json` and `apply -json`.

use crate::scene::{CommandOutput, Scene};
use serde_json::{Value, json};

fn of_type(output: &CommandOutput, kind: &str) -> Vec<Value> {
    output.messages().into_iter().filter(|message| message["type"] == kind).collect()
}

#[test]
fn a_saved_apply_first_announces_its_changes() {
    let before = r#"
resource "terraform_data" "old" {}
resource "terraform_data" "gone" {}
resource "terraform_data" "same" {}
"#;
    let after = r#"
resource "terraform_data" "added" {}
resource "terraform_data" "renamed" {}
resource "terraform_data" "same" {}
moved {
  from = terraform_data.old
  to   = terraform_data.renamed
}
"#;
    let scene = Scene::new(&[("main.tf", before)]);
    scene.succeed(&["apply", "-auto-approve"]);
    scene.write("main.tf", after.as_bytes());
    let planned = of_type(&scene.succeed(&["plan", "-json", "-out=saved"]), "planned_change");
    assert_eq!(planned[2]["change"]["action"], "move");

    let applied = scene.succeed(&["apply", "-json", "saved"]);
    let messages = applied.messages();
    assert_eq!(messages[1]["change"], planned[0]["change"]);
    assert_eq!(messages[2]["change"], planned[1]["change"]);
    assert_eq!(of_type(&applied, "planned_change").len(), 2);
    let counts = json!({
        "add": 1, "change": 0, "import": 0, "remove": 1,
        "action_invocation": 0, "action_fail": 0, "operation": "apply",
    });
    assert_eq!(of_type(&applied, "change_summary")[0]["changes"], counts);
}

#[test]
fn a_failed_plan_has_a_summary_unless_the_configuration_is_invalid() {
    let failing = r#"
variable "size" {
  validation {
    condition     = var.size > 1
    error_message = "Too small."
  }
}
"#;
    let scene = Scene::new(&[("main.tf", failing)]);
    let summaries = |arguments: &[&str]| {
        let output = scene.run(arguments);
        assert_eq!(output.code, 1, "{}", output.stdout);
        of_type(&output, "change_summary").len()
    };
    assert_eq!(summaries(&["plan", "-json", "-var=size=1"]), 1);
    assert_eq!(summaries(&["apply", "-json", "-auto-approve", "-var=size=1"]), 0);
    scene.write("invalid.tf", b"output \"o\" { value = local.absent }\n");
    assert_eq!(summaries(&["plan", "-json", "-var=size=2"]), 0);
}

#[test]
fn a_destroy_plan_reports_the_data_sources_that_it_reads() {
    let configuration = r#"
data "terraform_remote_state" "other" {
  backend = "local"
  config  = { path = "other.tfstate" }
}
resource "terraform_data" "a" {}
"#;
    let state = r#"{"version":4,"terraform_version":"1.5.0","serial":1,"lineage":"l","outputs":{},"resources":[]}"#;
    let scene = Scene::new(&[("main.tf", configuration), ("other.tfstate", state)]);
    scene.succeed(&["apply", "-auto-approve"]);
    let planned = scene.succeed(&["plan", "-json", "-destroy"]);
    for kind in ["apply_start", "apply_complete"] {
        let reads = of_type(&planned, kind);
        assert_eq!(reads.len(), 1, "{}", planned.stdout);
        assert_eq!(reads[0]["hook"]["action"], "read");
    }
    assert_eq!(of_type(&planned, "refresh_start").len(), 1);
}
