//! `plumb state push`: replacing the records with a state file.

use crate::scene::Scene;
use serde_json::Value;

const MAIN: &str = r#"
resource "terraform_data" "a" {
  input = 1
}
resource "terraform_data" "b" {
  input = 2
}
output "b" {
  value = terraform_data.b.output
}
"#;

fn applied() -> Scene {
    let scene = Scene::new(&[("main.tf", MAIN)]);
    scene.succeed(&["apply", "-auto-approve"]);
    scene
}

fn pulled(scene: &Scene) -> Value {
    scene.succeed(&["state", "pull"]).json()
}

fn push(scene: &Scene, state: &Value) {
    scene.write("pushed.tfstate", state.to_string().as_bytes());
    scene.succeed(&["state", "push", "pushed.tfstate"]);
}

#[test]
fn what_was_pulled_and_changed_is_pushed_back() {
    let scene = applied();
    let mut state = pulled(&scene);
    // Pushing the state unchanged has no effect.
    push(&scene, &state);
    assert_eq!(pulled(&scene), state);
    state["serial"] = (state["serial"].as_u64().unwrap() + 1).into();
    state["resources"].as_array_mut().unwrap().remove(0);
    state["resources"][0]["instances"][0]["attributes"]["input"]["value"] = 3.into();
    state["outputs"] = serde_json::json!({});
    push(&scene, &state);
    assert_eq!(pulled(&scene), state);
    let runs = scene.succeed(&["runs", "list"]);
    assert!(runs.stdout.contains("pushed the state pushed.tfstate"), "{}", runs.stdout);
    let plan = scene.run(&["plan"]);
    assert!(plan.stdout.contains("Plan: 1 to add, 1 to change, 0 to destroy."), "{}", plan.stdout);
}

#[test]
fn results_of_conditions_are_pushed_with_the_rest() {
    let main = format!(
        "{MAIN}check \"c\" {{\n  assert {{\n    condition     = terraform_data.a.input == 1\n    error_message = \"no\"\n  }}\n}}\n"
    );
    let scene = Scene::new(&[("main.tf", &main)]);
    scene.succeed(&["apply", "-auto-approve"]);
    let mut state = pulled(&scene);
    push(&scene, &state);
    assert_eq!(pulled(&scene), state);
    state["check_results"][0]["objects"][0]["failure_messages"] = serde_json::json!(["no"]);
    state["check_results"][0]["objects"][0]["status"] = "fail".into();
    state["check_results"][0]["status"] = "fail".into();
    // The content differs, so the serial must be higher.
    scene.write("pushed.tfstate", state.to_string().as_bytes());
    scene.run(&["state", "push", "pushed.tfstate"]).assert_refused("has the same serial");
    for results in [state["check_results"].clone(), Value::Null] {
        state["serial"] = (state["serial"].as_u64().unwrap() + 1).into();
        state["check_results"] = results;
        push(&scene, &state);
        assert_eq!(pulled(&scene), state);
    }
    state["check_results"] =
        serde_json::json!([{ "object_kind": "check", "config_addr": "no", "status": "pass" }]);
    scene.write("pushed.tfstate", state.to_string().as_bytes());
    scene
        .run(&["state", "push", "pushed.tfstate"])
        .assert_refused("the check results: they contain an invalid address");
}

#[test]
fn standard_input_is_a_file_too() {
    let scene = applied();
    let mut state = pulled(&scene);
    state["serial"] = 100.into();
    let pushed = scene.run_with(&["state", "push", "-"], &[], &state.to_string());
    assert_eq!(pushed.code, 0, "{}", pushed.stderr);
    assert_eq!(pulled(&scene)["serial"], 100);
}

#[test]
fn another_or_an_older_state_is_pushed_by_force_alone() {
    let scene = applied();
    let state = pulled(&scene);
    let serial = state["serial"].as_u64().unwrap();
    let mut other = state.clone();
    other["lineage"] = "another".into();
    let mut older = state.clone();
    older["serial"] = 1.into();
    let mut same_state = state.clone();
    same_state["resources"].as_array_mut().unwrap().pop();
    for (given, says) in [
        (&other, "over unrelated state"),
        (&older, "with serial 1 over newer state"),
        (&same_state, "has the same serial"),
    ] {
        scene.write("pushed.tfstate", given.to_string().as_bytes());
        scene.run(&["state", "push", "pushed.tfstate"]).assert_refused(says);
        assert_eq!(pulled(&scene), state);
    }
    scene.write("pushed.tfstate", other.to_string().as_bytes());
    scene.succeed(&["state", "push", "-force", "pushed.tfstate"]);
    let now = pulled(&scene);
    // The serial never decreases, because plans and runs compare it.
    assert_eq!(&now["lineage"], &other["lineage"]);
    assert_eq!(now["serial"].as_u64(), Some(serial + 1));
    scene.run(&["state", "push", "none.tfstate"]).assert_refused("Failed to open");
    scene.write("broken.tfstate", b"{");
    scene.run(&["state", "push", "broken.tfstate"]).assert_refused("not a Terraform state file");
}

#[test]
fn a_push_that_is_killed_anywhere_keeps_the_estate_closed_and_goes_on() {
    let mut closed = 0;
    for last in 1.. {
        let scene = applied();
        let mut state = pulled(&scene);
        state["serial"] = (state["serial"].as_u64().unwrap() + 1).into();
        state["resources"].as_array_mut().unwrap().remove(0);
        state["resources"][0]["instances"][0]["attributes"]["input"]["value"] = 9.into();
        state["outputs"]["b"]["value"] = 9.into();
        scene.write("pushed.tfstate", state.to_string().as_bytes());
        let kill = [("PLUMB_TEST_KILL_AFTER_WRITE", &*last.to_string())];
        let output = scene.run_with(&["state", "push", "pushed.tfstate"], &kill, "");
        if output.code == 0 {
            break;
        }
        assert_eq!(output.code, -1, "{last}: {}\n{}", output.stdout, output.stderr);
        if scene.run(&["plan"]).stderr.contains("plumb state push") {
            closed += 1;
            let mut other = state.clone();
            other["outputs"]["b"]["value"] = 8.into();
            scene.write("other.tfstate", other.to_string().as_bytes());
            scene.run(&["state", "push", "other.tfstate"]).assert_refused("sealed");
        }
        scene.succeed(&["state", "push", "pushed.tfstate"]);
        assert_eq!(pulled(&scene), state, "{last}");
    }
    assert!(closed >= 3, "{closed}");
}

#[test]
fn a_plan_from_before_a_push_rests_on_what_it_changed() {
    let scene = applied();
    scene.write("main.tf", MAIN.replace("input = 1", "input = 5").as_bytes());
    scene.succeed(&["plan", "-out=plan.bin"]);
    let mut state = pulled(&scene);
    state["serial"] = (state["serial"].as_u64().unwrap() + 1).into();
    state["resources"][0]["instances"][0]["attributes"]["input"]["value"] = 3.into();
    push(&scene, &state);
    let refused = scene.run(&["apply", "-verdict-exitcode", "plan.bin"]);
    assert_eq!(refused.code, 3, "{}\n{}", refused.stdout, refused.stderr);
}
