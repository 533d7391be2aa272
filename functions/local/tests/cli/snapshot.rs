//! The snapshot check, which warns if the records change during planning.

use crate::scene::{CommandOutput, Scene, flat};
use serde_json::Value;
use std::io::Write;
use std::process::Command;

/// The remote state is a named pipe, so planning blocks until the test writes to it.
const CONFIGURATION: &str = r#"
data "terraform_remote_state" "other" {
  backend = "local"
  config = {
    path = "other/pipe"
  }
}
resource "terraform_data" "a" {
  input = data.terraform_remote_state.other.outputs
}
"#;

const WARNING: &str = "The state changed during planning";

const STATE: &[u8] = b"{\"version\":4,\"outputs\":{}}";

/// Plans, and calls `happens` between the first and the second read of the records.
fn plan_while(happens: impl FnOnce(&Scene)) -> (Scene, CommandOutput) {
    let scene = Scene::new(&[("main.tf", CONFIGURATION), ("other/pipe", "")]);
    std::fs::write(scene.path().join("other/pipe"), STATE).unwrap();
    scene.succeed(&["apply", "-auto-approve"]);
    let pipe = scene.path().join("other/pipe");
    std::fs::remove_file(&pipe).unwrap();
    assert!(Command::new("mkfifo").arg(&pipe).status().unwrap().success());
    let planning = scene.command(&["plan", "-out=plan.bin"]).spawn().unwrap();
    // Opening blocks until the plan opens the pipe for reading.
    let mut end = std::fs::OpenOptions::new().write(true).open(&pipe).unwrap();
    happens(&scene);
    end.write_all(STATE).unwrap();
    drop(end);
    let planned = planning.wait_with_output().unwrap();
    let output = CommandOutput {
        code: planned.status.code().unwrap(),
        stdout: String::from_utf8(planned.stdout).unwrap(),
        stderr: String::from_utf8(planned.stderr).unwrap(),
    };
    (scene, output)
}

fn patch(scene: &Scene, record: &str, change: impl FnOnce(&mut Value)) {
    let name = format!(".plumb/records/default/{record}.record");
    let mut body: Value = serde_json::from_slice(&scene.read(&name)).unwrap();
    change(&mut body);
    scene.write(&name, body.to_string().as_bytes());
}

fn raise_serial(scene: &Scene) {
    patch(scene, "estate", |body| body["serial"] = (body["serial"].as_u64().unwrap() + 2).into());
}

/// Asserts that the plan succeeded with a warning, and that the saved plan keeps the warning.
#[track_caller]
fn assert_warned(scene: &Scene, output: &CommandOutput, words: &str) {
    assert_eq!(output.code, 0, "{}\n{}", output.stdout, output.stderr);
    let printed = flat(&format!("{}{}", output.stdout, output.stderr));
    assert!(printed.contains(WARNING) && printed.contains(words), "{printed}");
    // Remove the pipe, or validation would block on it.
    std::fs::remove_file(scene.path().join("other/pipe")).unwrap();
    let verdicts = scene.run(&["validate", "-json", "-plan=plan.bin"]).json();
    let snapshot = verdicts["verdicts"]
        .as_array()
        .unwrap()
        .iter()
        .find(|verdict| verdict["stage"] == "snapshot");
    assert_eq!(snapshot.unwrap()["outcome"], "warn", "{verdicts:#}");
}

#[test]
fn records_that_hold_still_pass() {
    let (scene, output) = plan_while(|_| ());
    assert_eq!(output.code, 0, "{}", output.stderr);
    let printed = flat(&format!("{}{}", output.stdout, output.stderr));
    assert!(!printed.contains(WARNING), "{printed}");
    std::fs::remove_file(scene.path().join("other/pipe")).unwrap();
    let verdicts = scene.run(&["validate", "-json", "-plan=plan.bin"]).json();
    assert_eq!(verdicts["verdicts"][0]["outcome"], "pass", "{verdicts:#}");
}

#[test]
fn a_record_that_moved_is_named() {
    let (scene, output) = plan_while(|scene| {
        patch(scene, "r/i/terraform_5fdata.a", |body| body["revision"] = "another".into());
        raise_serial(scene);
    });
    assert_warned(
        &scene,
        &output,
        "terraform_data.a: the record was changed during planning, by run",
    );
}

#[test]
fn records_that_were_removed_are_reported() {
    let (scene, output) = plan_while(|scene| {
        std::fs::remove_dir_all(scene.path().join(".plumb/records/default")).unwrap();
    });
    assert_warned(&scene, &output, "records were removed during planning");
}

#[test]
fn records_of_another_estate_are_reported() {
    let (scene, output) =
        plan_while(|scene| patch(scene, "estate", |body| body["lineage"] = "another".into()));
    assert_warned(&scene, &output, "were replaced by another estate");
}

#[test]
fn records_that_cannot_be_read_again_are_not_checked() {
    let (scene, output) = plan_while(|scene| {
        patch(scene, "r/i/terraform_5fdata.a", |body| body["format"] = 99.into());
        raise_serial(scene);
    });
    assert_warned(&scene, &output, "could not be read again after planning");
}
