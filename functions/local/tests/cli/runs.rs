//! `plumb runs`: who changed an estate, and when.

use crate::scene::Scene;
use test_servers::{Page, Site};

const ONE: &str = "resource \"terraform_data\" \"one\" {\n  input = \"hello\"\n}\n";

#[test]
fn runs_say_who_did_what_and_what_came_of_it() {
    let scene = Scene::new(&[("main.tf", ONE)]);
    scene.run(&["runs", "list"]).assert_refused("no records yet");
    scene.succeed(&["apply", "-auto-approve"]);
    scene.write("main.tf", b"");
    scene.succeed(&["apply", "-auto-approve"]);
    let runs = scene.succeed(&["runs", "list", "-json"]).json()["runs"].as_array().unwrap().clone();
    assert_eq!(runs.len(), 2, "{runs:?}");
    assert!(runs.iter().all(|run| run["state"] == "done"), "{runs:?}");
    let actions: Vec<_> =
        runs.iter().map(|run| &run["attempts"][0]["entries"][0]["action"][0]).collect();
    assert!(actions.contains(&&"create".into()) && actions.contains(&&"delete".into()), "{runs:?}");
    let listed = scene.succeed(&["runs", "list"]);
    assert!(listed.stderr.contains("only the applies in the record store"), "{}", listed.stderr);
    let listed = listed.stdout;
    assert_eq!(listed.lines().count(), 3, "{listed}");
    assert!(listed.contains("1 recorded"), "{listed}");
}

#[test]
fn a_run_is_found_by_its_beginning_or_its_plan() {
    let scene = Scene::new(&[("main.tf", ONE)]);
    scene.succeed(&["apply", "-auto-approve"]);
    let run = scene.succeed(&["runs", "list", "-json"]).json()["runs"][0].clone();
    let name = run["run"].as_str().unwrap();
    let plan = run["plan"].as_str().unwrap();
    assert_eq!(scene.succeed(&["runs", "show", "-json", &name[..12]]).json()["run"], *name);
    let shown = scene.succeed(&["runs", "show", &plan[..12]]).stdout;
    assert!(shown.contains("create") && shown.contains("terraform_data.one: recorded"), "{shown}");
    scene.run(&["runs", "show", "zzz"]).assert_refused("starts with \"zzz\"");
}

#[test]
fn plumb_remote_is_used_only_if_the_records_have_no_answer() {
    let scene = Scene::new(&[("main.tf", ONE)]);
    let api = Site::start_plain();
    api.put("/runs", Page::json(r#"{"runs": [{"run": "far"}]}"#));
    api.put("/runs/far", Page::json(r#"{"run": "far"}"#));
    let environment = [("PLUMB_REMOTE", &*api.url("")), ("PLUMB_TOKEN", "token")];
    let json = |arguments: &[&str]| scene.run_with(arguments, &environment, "").json();
    assert_eq!(json(&["runs", "list", "-json"])["runs"][0]["run"], "far");

    scene.succeed(&["apply", "-auto-approve"]);
    api.take_visits();
    let near = json(&["runs", "list", "-json"])["runs"][0]["run"].clone();
    assert_eq!(json(&["runs", "show", "-json", near.as_str().unwrap()])["run"], near);
    assert_eq!(api.take_visits(), []);

    assert_eq!(json(&["runs", "show", "-json", "far"])["run"], "far");
    assert_eq!(json(&["-estate=other", "runs", "list", "-json"])["runs"][0]["run"], "far");
}

#[test]
fn a_failed_apply_is_listed_as_failed_even_if_all_its_changes_were_recorded() {
    let scene = Scene::new(&[("main.tf", ONE)]);
    scene.succeed(&["apply", "-auto-approve"]);
    let failing = r#"
resource "terraform_data" "two" {}
output "checked" {
  value = 1
  precondition {
    condition     = terraform_data.two.id == ""
    error_message = "No."
  }
}"#;
    scene.write("two.tf", failing.as_bytes());
    assert_eq!(scene.run(&["apply", "-auto-approve"]).code, 1);
    let listed = scene.succeed(&["runs", "list"]).stdout;
    assert!(listed.contains(" applied ") && listed.contains(" failed "), "{listed}");
    let runs = scene.succeed(&["runs", "list", "-json"]).json()["runs"].as_array().unwrap().clone();
    assert!(
        runs.iter().any(|run| run["state"] == "done" && run["outcome"] == "failed"),
        "{runs:?}"
    );
}
