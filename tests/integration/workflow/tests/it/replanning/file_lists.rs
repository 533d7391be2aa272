//! `fileset` and `fileexists` while an apply changes the files.

use super::save_plan;
use crate::estate::{Estate, eventually};

const APPLY: &[&str] = &["apply", "plan.bin"];
/// Lets a resumed apply repeat an interrupted create.
const TOKENS: [(&str, &str); 1] = [("TEST_PROVIDER_REQUEST_TOKENS", "1")];
const LISTED: &str = r#"join(" ", fileset(".", "*.py"))"#;

/// An estate with a saved plan in which `build` runs a command, and `user` then evaluates `value`.
fn planned(command: &str, value: &str, dialect: &str) -> Estate {
    let estate = Estate::new(&format!(
        r#"
resource "test_thing" "build" {{
  name = "build"
  provisioner "local-exec" {{
    command = "{command}"
  }}
}}
resource "test_thing" "user" {{
  name = "user"
  kind = test_thing.build.id == "" ? "" : {value}
}}
"#
    ));
    estate.write(&format!("dialect.{dialect}"), "");
    estate.write("app.py", "");
    save_plan(&estate, &[]);
    estate
}

#[test]
fn the_apply_uses_the_planned_list_and_warns() {
    for value in [LISTED.to_owned(), format!(r#"try({LISTED}, "fallback")"#)] {
        let estate = planned(": > extra.py", &value, "tf");
        let applied = estate.succeed(APPLY).flat();
        assert!(applied.contains("The apply uses the planned list"), "{applied}");
        assert_eq!(estate.thing("user")["kind"], "app.py");
    }
}

#[test]
fn other_files_in_the_directory_may_change() {
    let estate = planned(": > build.log", LISTED, "tf");
    estate.succeed(APPLY);
    assert_eq!(estate.thing("user")["kind"], "app.py");
}

#[test]
fn an_unrelated_earlier_change_keeps_the_guard() {
    let estate = planned(": > extra.py", LISTED, "tf");
    estate.write("notes.txt", "");
    estate.succeed(APPLY);
    assert_eq!(estate.thing("user")["kind"], "app.py");
}

#[test]
fn a_list_that_validation_accepts_is_used() {
    let estate = planned(":", r#"tostring(length(fileset(".", "*.py")) > 0)"#, "tf");
    estate.write("extra.py", "");
    estate.succeed(APPLY);
}

#[test]
fn opentofu_uses_the_new_list() {
    let estate = planned(": > extra.py", LISTED, "tofu");
    estate.succeed(APPLY);
    assert_eq!(estate.thing("user")["kind"], "app.py extra.py");
}

#[test]
fn a_changed_fileexists_warns() {
    let estate = planned(": > extra.py", r#"tostring(fileexists("extra.py"))"#, "tf");
    let applied = estate.succeed(APPLY).flat();
    assert!(applied.contains("\"fileexists\" has another result than in the plan"), "{applied}");
    assert_eq!(estate.thing("user")["kind"], "true");
}

#[test]
fn a_resumed_apply_keeps_the_planned_list() {
    let estate = Estate::new(&format!(
        r#"
locals {{
  files = {LISTED}
}}
resource "test_thing" "gate" {{
  name = "gate"
}}
resource "test_thing" "user" {{
  name = "user"
  kind = test_thing.gate.id == "" ? "" : local.files
}}
"#
    ));
    estate.write("app.py", "");
    assert!(estate.run_with(&["plan", "-out=plan.bin"], &TOKENS).status.success());
    let held = estate.world().hold("gate").unwrap();
    let mut apply = estate.command(APPLY).envs(TOKENS).spawn().unwrap();
    eventually("the gate exists", || estate.position("create", "gate", "started").is_some());
    apply.kill().unwrap();
    apply.wait().unwrap();
    estate.assert_no_process_is_left();
    drop(held);
    estate.write("extra.py", "");
    let resumed = estate.run_with(APPLY, &TOKENS);
    let applied = resumed.flat();
    assert!(resumed.status.success(), "{applied}");
    assert!(applied.contains("The apply uses the planned list"), "{applied}");
    assert_eq!(estate.thing("user")["kind"], "app.py");
}
