//! The documents of `state show -json`, `workspace list -json` and `version -json`.

use crate::scene::Scene;
use serde_json::json;

const CHAIN: &str = r#"
resource "terraform_data" "a" {}
resource "terraform_data" "b" { input = terraform_data.a.id }
resource "terraform_data" "c" {
  count = 1
  input = sensitive(terraform_data.b.id)
}
"#;

#[test]
fn state_show_prints_one_resource() {
    let scene = Scene::new(&[("main.tf", CHAIN)]);
    scene.succeed(&["apply", "-auto-approve"]);
    let state = scene.succeed(&["show", "-json"]).json();
    let resource = &state["values"]["root_module"]["resources"][2];
    assert_eq!(resource["depends_on"], json!(["terraform_data.a", "terraform_data.b"]));
    assert_eq!(
        scene.succeed(&["state", "show", "-json", "terraform_data.c[0]"]).json(),
        json!({"format_version": "1.0", "resource": resource, "diagnostics": []})
    );
}

#[test]
fn state_show_has_its_errors_in_the_document() {
    let scene = Scene::new(&[("main.tf", CHAIN)]);
    let assert_fails = |address: &str| {
        let output = scene.run(&["state", "show", "-json", address]);
        assert_eq!((output.code, output.stderr.as_str()), (1, ""));
        let document = output.json();
        assert_eq!(document["resource"], json!({"provider_name": "", "schema_version": 0}));
        assert_eq!(document["diagnostics"][0]["severity"], "error");
    };
    assert_fails("terraform_data.a");
    scene.succeed(&["apply", "-auto-approve"]);
    assert_fails("terraform_data.c");
    assert_fails("not an address");
}

#[test]
fn workspace_list_marks_the_current_one() {
    let scene = Scene::new(&[("main.tf", "")]);
    scene.succeed(&["workspace", "new", "beta"]);
    let workspaces = json!([{"name": "default"}, {"name": "beta", "is_current": true}]);
    assert_eq!(
        scene.succeed(&["workspace", "list", "-json"]).json(),
        json!({"format_version": "1.0", "workspaces": workspaces, "diagnostics": []})
    );

    let environment = [("TF_WORKSPACE", "default")];
    let overridden = scene.run_with(&["workspace", "list", "-json"], &environment, "").json();
    assert_eq!(overridden["workspaces"][0]["is_current"], true);
    assert_eq!(overridden["diagnostics"][0]["severity"], "warning");

    let failed = scene.run(&["workspace", "list", "-json", "dev"]);
    assert_eq!((failed.code, &failed.json()["workspaces"]), (1, &json!([])));
    assert_eq!(failed.json()["diagnostics"][0]["severity"], "error");
}

#[test]
fn version_has_a_format_version() {
    assert_eq!(Scene::new(&[]).succeed(&["version", "-json"]).json()["format_version"], "1.0");
}
