//! Inputs that the planned values do not show are compared too: files, and values behind unknown
//! arguments.

use super::{add_unmanaged, assert_holds, assert_refused, save_plan, validate};
use crate::estate::{Estate, eventually};
use serde_json::json;

const BUCKET: &str = r#"
data "test_thing" "settings" {
  name = "settings"
}
resource "test_thing" "bucket" {
  name = "bucket"
}
"#;

fn planned(configuration: &str) -> Estate {
    let estate = Estate::new(&format!("{BUCKET}{configuration}"));
    add_unmanaged(&estate, "settings", json!({"used": "1", "unused": "1"}));
    for name in ["used.txt", "unused.txt"] {
        estate.write(name, "reviewed");
    }
    save_plan(&estate, &[]);
    estate
}

#[test]
fn a_file_or_a_data_source_behind_an_unknown_argument_refuses_the_plan() {
    let estate = planned(
        r#"
locals {
  policy = {
    action = [file("used.txt"), data.test_thing.settings.tags.used, test_thing.bucket.id]
    other  = [file("unused.txt"), data.test_thing.settings.tags.unused, test_thing.bucket.id]
  }
}
resource "test_thing" "policy" {
  name = "policy"
  kind = jsonencode(local.policy.action)
}
"#,
    );
    estate.write("unused.txt", "edited");
    estate.drift("settings", "tags", json!({"used": "1", "unused": "2"}));
    assert_holds(&estate, &[]);
    estate.write("used.txt", "edited");
    assert_refused(&estate, "test_thing.policy", "test_thing.policy.kind: a file, a path");
    estate.write("used.txt", "reviewed");
    estate.drift("settings", "tags", json!({"used": "2", "unused": "2"}));
    let cause = "data.test_thing.settings.tags[\"used\"]";
    assert_refused(&estate, cause, "test_thing.policy.kind");
    estate.succeed(&["apply", &format!("-accept-drift={cause}"), "plan.bin"]);
    let kind = estate.thing("policy")["kind"].as_str().unwrap().to_owned();
    assert!(kind.starts_with("[\"reviewed\",\"1\","), "{kind}");
}

#[test]
fn a_volatile_value_behind_an_unknown_argument_is_applied_as_planned() {
    let estate = Estate::new(&format!(
        "{BUCKET}resource \"test_thing\" \"user\" {{\n  name = \"${{test_thing.bucket.id}}-${{data.test_thing.settings.tags.stamp}}\"\n}}\n"
    ));
    add_unmanaged(&estate, "settings", json!({"stamp": "{now}"}));
    save_plan(&estate, &[]);
    let applied = estate.succeed(&["apply", "plan.bin"]).flat();
    assert!(applied.contains("this value differs on every read"), "{applied}");
}

#[test]
fn a_file_behind_an_output_refuses_the_plan() {
    let estate = planned(
        "output \"notice\" {\n  value = \"${file(\"used.txt\")} ${test_thing.bucket.id}\"\n}\n",
    );
    estate.write("unused.txt", "edited");
    assert_holds(&estate, &[]);
    estate.write("used.txt", "edited");
    estate.run(&["apply", "plan.bin"]).assert_failed(&["a different value for output.notice"]);
    assert_eq!(estate.names(), ["settings"]);
}

#[test]
fn a_provisioner_may_name_the_working_directory_of_another_checkout() {
    let estate = planned(
        r#"
resource "test_thing" "builder" {
  name = "builder"
  provisioner "local-exec" {
    command = "echo ${file("used.txt")} > ${abspath(path.module)}/built"
  }
}
"#,
    )
    .copy();
    assert_holds(&estate, &[]);
    estate.write("used.txt", "edited");
    assert_refused(&estate, "test_thing.builder", "test_thing.builder.provisioner[0]");
}

#[test]
fn a_file_that_is_edited_during_the_apply_is_not_applied() {
    let estate = planned(
        r#"
resource "test_thing" "gate" {
  name = "gate"
  provisioner "local-exec" {
    command = ": > waiting; until [ -e edited ]; do /bin/sleep 0.02; done"
  }
}
resource "test_thing" "policy" {
  name = "policy"
  kind = "${file("used.txt")} ${test_thing.gate.id}"
}
"#,
    );
    let apply = estate.start(&["apply", "plan.bin"]);
    eventually("the provisioner runs", || estate.path().join("waiting").exists());
    estate.write("used.txt", "edited");
    estate.write("edited", "");
    crate::estate::RunOutput::from_child(apply)
        .assert_failed(&["the file has changed since the plan was made"]);
    assert_eq!(estate.names(), ["bucket", "gate", "settings"]);
}

#[test]
fn try_catches_the_error_of_a_file_that_the_apply_has_rewritten() {
    let estate = planned(
        r#"
resource "test_thing" "writer" {
  name = "writer"
  provisioner "local-exec" {
    command = "echo rewritten > used.txt"
  }
}
resource "test_thing" "reader" {
  name = "reader"
  kind = test_thing.writer.id == "" ? "" : try(file("used.txt"), "fallback")
}
"#,
    );
    estate.succeed(&["apply", "plan.bin"]);
    assert_eq!(estate.names(), ["bucket", "reader", "settings", "writer"]);
}

#[test]
fn a_provisioner_reads_a_file_that_the_apply_has_rewritten() {
    let estate = planned(
        r#"
resource "test_thing" "writer" {
  name = "writer"
  provisioner "local-exec" {
    command = "printf rewritten > used.txt"
  }
  provisioner "local-exec" {
    command = "printf ${file("used.txt")} > seen.txt"
  }
}
"#,
    );
    estate.succeed(&["apply", "plan.bin"]);
    assert_eq!(std::fs::read_to_string(estate.path().join("seen.txt")).unwrap(), "rewritten");
}

#[test]
fn an_ephemeral_value_may_differ_but_the_text_around_it_may_not() {
    let estate = Estate::new(
        r#"
variable "password" {
  ephemeral = true
}
resource "test_thing" "login" {
  name     = "login"
  password = "${file("used.txt")}:${var.password}"
}
"#,
    );
    estate.write("used.txt", "reviewed");
    save_plan(&estate, &["-var=password=first"]);
    assert_holds(&estate, &[]);
    let second = [("TF_VAR_password", "second")];
    assert!(estate.run_with(&["validate", "-plan=plan.bin"], &second).status.success());
    estate.write("used.txt", "edited");
    assert_eq!(validate(&estate, &[]).status.code(), Some(4));
}

#[test]
fn a_file_that_a_provisioner_finds_through_self_refuses_the_plan() {
    let estate = planned(
        r#"
resource "test_thing" "builder" {
  name = "used.txt"
  provisioner "local-exec" {
    command = "echo ${file(self.name)} ${self.id}"
  }
}
"#,
    );
    estate.write("used.txt", "edited");
    assert_refused(&estate, "test_thing.builder", "test_thing.builder.provisioner[0]");
}

#[test]
fn a_call_that_the_plan_could_not_make_reads_a_file_that_the_apply_has_rewritten() {
    let estate = planned(
        r#"
resource "terraform_data" "build" {
  input            = "used.txt"
  triggers_replace = filemd5("used.txt")
  provisioner "local-exec" {
    command = "printf rewritten > used.txt"
  }
}
resource "test_thing" "user" {
  name = file(terraform_data.build.output)
}
"#,
    );
    estate.succeed(&["apply", "plan.bin"]);
    assert!(estate.names().contains(&"rewritten".to_owned()));
}

#[test]
fn a_literal_path_is_the_same_under_another_home_directory() {
    let estate = Estate::new("");
    let script = format!("\"echo ${{test_thing.bucket.id}} > {}/id\"", estate.path().display());
    estate.configure(&format!(
        "{BUCKET}resource \"test_thing\" \"server\" {{\n  name = {script}\n}}\n"
    ));
    add_unmanaged(&estate, "settings", json!({}));
    save_plan(&estate, &[]);
    assert_holds(&estate.copy(), &[]);
}

#[test]
fn an_unknown_element_does_not_depend_on_its_neighbours() {
    let estate = planned(
        r#"
resource "test_thing" "policy" {
  name = join(",", [for thing in concat([data.test_thing.settings], [test_thing.bucket]) : thing.id])
}
"#,
    );
    estate.drift("settings", "tags", json!({"used": "2"}));
    assert_holds(&estate, &[]);
}
