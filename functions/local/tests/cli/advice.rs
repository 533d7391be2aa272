//! The commands that messages recommend work as printed.

use crate::scene::{CommandOutput, Scene};
use serde_json::json;
use std::path::Path;
use std::process::Command;

/// Two estates share a directory whose name needs quotes.
const PROJECT: &str = "[store.dir]\npath = \".plumb\"\n[estates.blue]\ndirectory = \"my stack\"\n[estates.green]\ndirectory = \"my stack\"\n";
const GLOBAL: [&str; 2] = ["-chdir=my stack", "-estate=blue"];

const MAIN: &str = r#"
data "terraform_remote_state" "up" {
  for_each = toset(["plain", "it's $HOME"])
  backend  = "local"
  config   = { path = "up.json" }
}
resource "terraform_data" "a" {
  input = [for up in data.terraform_remote_state.up : up.outputs.size]
}
"#;

fn scene() -> Scene {
    let scene = Scene::new(&[("plumb.toml", PROJECT), ("my stack/main.tf", MAIN)]);
    set_upstream(&scene, 1);
    scene
}

fn set_upstream(scene: &Scene, size: u32) {
    let state = json!({"version": 4, "outputs": {"size": {"value": size, "type": "number"}}});
    scene.write("my stack/up.json", state.to_string().as_bytes());
}

fn run(scene: &Scene, arguments: &[&str]) -> CommandOutput {
    scene.run(&[&GLOBAL, arguments].concat())
}

/// The first command in an output that contains `words`: between backticks, or to the end of its
/// line.
#[track_caller]
pub(crate) fn printed_command(output: &str, words: &str) -> String {
    let mut commands = output
        .lines()
        .flat_map(|line| line.split('`'))
        .filter_map(|part| Some(&part[part.find("plumb ")?..]));
    commands
        .find(|command| command.contains(words))
        .unwrap_or_else(|| panic!("no command with {words:?} in\n{output}"))
        .to_owned()
}

/// Pastes a command into a shell in the scene's top directory.
pub(crate) fn paste(scene: &Scene, command: &str, environment: &[(&str, &str)]) -> CommandOutput {
    let programs = Path::new(env!("CARGO_BIN_EXE_plumb")).parent().unwrap();
    let mut shell = Command::new("/bin/sh");
    shell.args(["-c", command]).current_dir(scene.path()).env_clear();
    shell.env("PATH", programs).env("HOME", scene.path()).envs(environment.iter().copied());
    let output = shell.output().unwrap();
    CommandOutput {
        code: output.status.code().unwrap_or(-1),
        stdout: String::from_utf8_lossy(&output.stdout).into_owned(),
        stderr: String::from_utf8_lossy(&output.stderr).into_owned(),
    }
}

#[track_caller]
fn follow(scene: &Scene, advising: &CommandOutput, words: &str) -> CommandOutput {
    let command = printed_command(&format!("{}{}", advising.stdout, advising.stderr), words);
    let output = paste(scene, &command, &[]);
    assert_eq!(output.code, 0, "{command}\n{}\n{}", output.stdout, output.stderr);
    output
}

#[test]
fn the_command_after_a_saved_plan_applies_it() {
    let scene = scene();
    follow(&scene, &run(&scene, &["plan", "-out=$my plan"]), " apply ");
    assert!(run(&scene, &["state", "list"]).stdout.contains("terraform_data.a"));
}

#[test]
fn a_missing_module_is_installed_by_the_command_in_the_error() {
    let scene = scene();
    scene.write("my stack/modules.tf", b"module \"m\" { source = \"./m\" }");
    scene.write("my stack/m/main.tf", b"");
    let refused = run(&scene, &["plan"]);
    let command = printed_command(&refused.stderr.replace('"', "`"), " init");
    assert_eq!(paste(&scene, &command, &[]).code, 0, "{command}");
    assert_eq!(run(&scene, &["plan"]).code, 0);
}

#[test]
fn the_command_in_a_refusal_accepts_all_drift_and_applies_the_same_plan() {
    for refusing in [&["apply", "my plan"][..], &["validate", "-plan=my plan"]] {
        let scene = scene();
        assert_eq!(run(&scene, &["plan", "-out=my plan"]).code, 0);
        set_upstream(&scene, 2);
        let refused = run(&scene, refusing);
        assert_eq!(refused.code, 1, "{}", refused.stdout);
        follow(&scene, &refused, "-accept-drift");
        assert_eq!(scene_input(&scene), json!([1, 1]));
    }
}

#[test]
fn the_command_repeats_what_was_already_accepted() {
    let scene = scene();
    assert_eq!(run(&scene, &["plan", "-out=saved"]).code, 0);
    set_upstream(&scene, 2);
    let accepted = "-accept-drift=data.terraform_remote_state.up[\"plain\"]";
    let refused = run(&scene, &["apply", "-json", accepted, "saved"]);
    let messages = refused.messages();
    let verdicts =
        &messages.iter().find(|message| message["type"] == "plan_verdicts").unwrap()["verdicts"];
    let remedies = verdicts["verdicts"]
        .as_array()
        .unwrap()
        .iter()
        .filter_map(|verdict| verdict["remedy"].as_str());
    let command = printed_command(&remedies.collect::<Vec<_>>().join("\n"), "-accept-drift");
    assert_eq!(paste(&scene, &command, &[]).code, 0, "{command}");
}

#[test]
fn a_plan_that_was_refused_for_drift_applies_once_the_drift_is_undone() {
    let scene = scene();
    assert_eq!(run(&scene, &["plan", "-out=saved"]).code, 0);
    set_upstream(&scene, 2);
    assert_eq!(run(&scene, &["apply", "saved"]).code, 1);
    set_upstream(&scene, 1);
    assert_eq!(run(&scene, &["apply", "saved"]).code, 0);
    run(&scene, &["apply", "saved"]).assert_refused("was already used");
}

#[test]
fn the_command_to_plan_again_makes_the_same_kind_of_plan_in_the_same_file() {
    let scene = scene();
    assert_eq!(run(&scene, &["apply", "-auto-approve"]).code, 0);
    assert_eq!(run(&scene, &["plan", "-destroy", "-out=saved"]).code, 0);
    set_upstream(&scene, 2);
    assert_eq!(run(&scene, &["apply", "-auto-approve"]).code, 0);
    let refused = run(&scene, &["apply", "saved"]);
    assert!(!refused.stderr.contains("-accept-drift"), "{}", refused.stderr);
    follow(&scene, &refused, " plan ");
    assert!(run(&scene, &["apply", "saved"]).stdout.contains("1 destroyed"));
}

#[test]
fn a_value_that_looks_like_a_command_is_shown_as_it_is() {
    let scene = scene();
    scene.write("my stack/bad.tf", b"output \"n\" { value = tonumber(\"plumb plan\") }");
    let refused = run(&scene, &["plan"]);
    assert!(refused.code == 1 && !refused.stderr.contains("-chdir"), "{}", refused.stderr);
}

fn scene_input(scene: &Scene) -> serde_json::Value {
    let state = run(scene, &["show", "-json"]).json();
    let resources = state["values"]["root_module"]["resources"].as_array().unwrap();
    let managed = resources.iter().find(|resource| resource["mode"] == "managed").unwrap();
    managed["values"]["input"].clone()
}
