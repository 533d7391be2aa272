//! `fileset` and `fileexists` while an apply changes the files.

use super::save_plan;
use crate::estate::{Estate, eventually};

const APPLY: &[&str] = &["apply", "plan.bin"];
/// Lets a resumed apply repeat an interrupted create.
const TOKENS: [(&str, &str); 1] = [("TEST_PROVIDER_REQUEST_TOKENS", "1")];
const CHANGED: &str = "it finds other files than in the plan";
const LISTED: &str = r#"join(" ", fileset(".", "*.py"))"#;

/// An estate with a saved plan in which `build` runs a command, and `user` then evaluates `value`.
fn planned(command: &str, value: &str, dialect: &str) -> Estate {
    let user = format!(
        r#"
resource "test_thing" "user" {{
  name = "user"
  kind = test_thing.build.id == "" ? "" : {value}
}}
"#
    );
    planned_with(command, &user, dialect)
}

fn planned_with(command: &str, blocks: &str, dialect: &str) -> Estate {
    let estate = Estate::new(&format!(
        r#"
resource "test_thing" "build" {{
  name = "build"
  provisioner "local-exec" {{
    command = "{command}"
  }}
}}
{blocks}
"#
    ));
    estate.write(&format!("dialect.{dialect}"), "");
    estate.write("app.py", "");
    save_plan(&estate, &[]);
    estate
}

#[track_caller]
fn assert_refuses_list(estate: &Estate) {
    let applied = estate.run_with(APPLY, &TOKENS);
    assert!(!applied.status.success() && applied.flat().contains(CHANGED), "{}", applied.flat());
}

#[test]
fn a_changed_list_fails_even_in_try() {
    for value in [LISTED.to_owned(), format!(r#"try({LISTED}, "fallback")"#)] {
        let estate = planned(": > extra.py", &value, "tf");
        assert_refuses_list(&estate);
        assert_eq!(estate.position("create", "user", "started"), None);
    }
}

#[test]
fn a_postcondition_does_not_pass_on_the_planned_list() {
    let checked = format!(
        r#"
resource "test_thing" "user" {{
  name = "user"
  lifecycle {{
    postcondition {{
      condition     = test_thing.build.name == "build" && {LISTED} == "app.py"
      error_message = "There are more files."
    }}
  }}
}}
"#
    );
    assert_refuses_list(&planned_with(": > extra.py", &checked, "tf"));
}

#[test]
fn known_outputs_keep_their_planned_values() {
    let output = format!(
        r#"
output "files" {{
  value      = [{LISTED}, file("app.py")]
  depends_on = [test_thing.build]
}}
"#
    );
    let estate = planned_with(": > extra.py; echo built > app.py", &output, "tf");
    estate.succeed(APPLY);
    let files = estate.succeed(&["output", "-json", "files"]).json();
    assert_eq!(files, serde_json::json!(["app.py", ""]));
}

#[test]
fn known_outputs_outlast_another_runs_change() {
    let blocks = r#"
resource "test_thing" "other" { name = "other" }
output "code" { value = try(file("app.py"), "none") }
output "size" { value = test_thing.other.size }
"#;
    let estate = planned_with("echo built > app.py", blocks, "tf");
    let only_other = ["apply", "-auto-approve", "-target=test_thing.other"];
    estate.succeed(&only_other);
    estate.succeed(&["plan", "-out=plan.bin"]);
    estate.drift("other", "size", serde_json::json!(2));
    estate.succeed(&[&only_other[..], &["-refresh-only"]].concat());
    estate.succeed(APPLY);
    assert_eq!(estate.succeed(&["output", "-json", "code"]).json(), "");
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
    assert_refuses_list(&estate);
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
fn a_resumed_apply_keeps_the_list_of_a_local() {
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
    assert!(resumed.status.success(), "{}", resumed.flat());
    assert!(resumed.flat().contains("uses the planned one"), "{}", resumed.flat());
    assert_eq!(estate.thing("user")["kind"], "app.py");
}
