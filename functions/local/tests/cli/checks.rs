//! The results of conditions in the JSON of plans and states. `checks/terraform.json` holds the
//! output of Terraform 1.11.4 for each step, with the configuration in `checks/configuration`.

use crate::scene::Scene;
use serde_json::Value;

const STEPS: &str = include_str!("checks/terraform.json");
const MAIN: &str = include_str!("checks/configuration/main.tf");
const CHILD: &str = include_str!("checks/configuration/child/main.tf");
const OTHER: &str = include_str!("checks/configuration/other.tfstate");

#[test]
fn conditions_are_told_of_as_terraform_tells_of_them() {
    let scene =
        Scene::new(&[("main.tf", MAIN), ("child/main.tf", CHILD), ("other.tfstate", OTHER)]);
    scene.succeed(&["init"]);
    let steps: Vec<Value> = serde_json::from_str(STEPS).unwrap();
    for step in steps {
        let name = step["name"].as_str().unwrap();
        let arguments =
            step["arguments"].as_array().unwrap().iter().map(|argument| argument.as_str().unwrap());
        let plan: Vec<&str> = ["plan", "-out=plan.bin"].into_iter().chain(arguments).collect();
        scene.succeed(&plan);
        let planned = scene.succeed(&["show", "-json", "plan.bin"]).json();
        assert_same(&format!("{name}, planned"), &planned["checks"], &step["planned"]);
        assert_eq!(planned["prior_state"]["checks"], Value::Null, "{name}");
        // Some of these applies fail, and their results are still recorded.
        scene.run(&["apply", "plan.bin"]);
        let recorded = scene.succeed(&["show", "-json"]).json();
        assert_same(&format!("{name}, applied"), &recorded["checks"], &step["applied"]);
    }
}

fn assert_same(label: &str, ours: &Value, theirs: &Value) {
    let list = |checks: &Value| checks.as_array().cloned().unwrap_or_default();
    assert_eq!(list(ours), list(theirs), "{label}");
}

#[test]
fn a_state_file_has_what_conditions_came_to() {
    let text = "variable \"v\" {\n  default = 1\n  validation {\n    condition     = var.v > 0\n    error_message = \"no\"\n  }\n}\n\
                output \"v\" {\n  value = var.v\n}\n";
    let scene = Scene::new(&[("main.tf", text)]);
    scene.succeed(&["apply", "-auto-approve"]);
    let pulled = scene.succeed(&["state", "pull"]).json();
    let expected = serde_json::json!([{
        "object_kind": "var", "config_addr": "var.v", "status": "pass",
        "objects": [{ "object_addr": "var.v", "status": "pass" }],
    }]);
    assert_eq!(pulled["check_results"], expected);
    // Removing the conditions also removes their results.
    scene.write("main.tf", b"output \"v\" {\n  value = 2\n}\n");
    scene.succeed(&["apply", "-auto-approve"]);
    assert_eq!(scene.succeed(&["state", "pull"]).json()["check_results"], Value::Null);
}

#[test]
fn a_refresh_with_conditions_that_do_not_hold_writes_nothing() {
    let text = "variable \"v\" {\n  default = 1\n}\nresource \"terraform_data\" \"a\" {\n  lifecycle {\n    precondition {\n      \
                condition     = var.v == 1\n      error_message = \"before\"\n    }\n  }\n}\noutput \"v\" {\n  value = var.v\n}\n";
    let scene = Scene::new(&[("main.tf", text)]);
    scene.succeed(&["apply", "-auto-approve"]);
    let before = scene.succeed(&["state", "pull"]).json();
    scene.run(&["refresh", "-var=v=2"]).assert_refused("Resource precondition failed");
    assert_eq!(scene.succeed(&["state", "pull"]).json(), before);
    scene.succeed(&["apply", "-refresh-only", "-auto-approve", "-var=v=2"]);
    assert_eq!(scene.succeed(&["output", "-raw", "v"]).stdout, "2");
}
