//! Test reports: as text, as a JSON stream, and as JUnit XML.

use super::assert_printed;
use crate::scene::Scene;

const NAMED: &str = r#"
variable "name" { type = string }
variable "size" {
  default = 3
  validation {
    condition     = var.size < 10
    error_message = "too big: ${var.size}"
  }
}
resource "terraform_data" "a" { input = var.name }
output "name" { value = terraform_data.a.output }
output "size" { value = var.size }
check "c" {
  assert {
    condition     = var.size != 4
    error_message = "four is bad"
  }
}
"#;

const NAMED_TESTS: &str = r#"variables { name = "x" }
run "first" {
  assert {
    condition = output.name == "x"
    error_message = "not x"
  }
}
run "planned" {
  command = plan
  variables {
    name = "y"
    size = 5
  }
  assert {
    condition = terraform_data.a.input == "z"
    error_message = "input is ${terraform_data.a.input}"
  }
}
run "after" {
  assert {
    condition = output.size == run.first.size
    error_message = "no"
  }
}
run "expected" {
  command = plan
  variables { size = 11 }
  expect_failures = [ var.size ]
}
run "checked" {
  variables { size = 4 }
  expect_failures = [ check.c ]
}
run "expected_not" {
  command = plan
  expect_failures = [ check.c ]
}
run "left_out" {}
"#;

const NAMED_OUTPUT: &str = r#"tests/main.tftest.hcl... in progress
  run "first"... pass
  run "planned"... fail
  run "after"... pass
  run "expected"... pass
  run "checked"... pass
  run "expected_not"... fail
  run "left_out"... skip
tests/main.tftest.hcl... tearing down
tests/main.tftest.hcl... fail

Failure! 4 passed, 2 failed, 1 skipped.
"#;

fn named() -> Scene {
    Scene::new(&[("main.tf", NAMED), ("tests/main.tftest.hcl", NAMED_TESTS)])
}

#[test]
fn runs_pass_fail_and_are_left_out_after_errors() {
    let scene = named();
    let output = scene.run(&["test", "-no-color"]);
    assert_printed(&output, 1, NAMED_OUTPUT);
    assert_eq!(
        output.stderr,
        r#"
Error: Test assertion failed

  on tests/main.tftest.hcl line 15, in run "planned":
  15:     condition = terraform_data.a.input == "z"
    ├────────────────
    │ terraform_data.a.input is "y"

input is y

Error: Missing expected failure

  on tests/main.tftest.hcl line 36, in run "expected_not":
  36:   expect_failures = [ check.c ]

The checkable object, check.c, was expected to report an error but did not.
"#
    );
    assert!(!scene.path().join(".plumb").exists(), "tests leave the estate alone");
}

#[test]
fn programs_follow_tests_in_a_stream() {
    let scene = named();
    let output = scene.run(&["test", "-json"]);
    assert_eq!(output.code, 1);
    let messages = output.messages();
    let run_events: Vec<String> = messages
        .iter()
        .filter(|message| message["type"] == "test_run")
        .map(|message| {
            let run = &message["test_run"];
            let status = run["status"].as_str().unwrap_or_default();
            format!(
                "{} {} {status}",
                run["run"].as_str().unwrap(),
                run["progress"].as_str().unwrap()
            )
        })
        .collect();
    assert_eq!(
        run_events,
        [
            "first starting ",
            "first complete pass",
            "planned starting ",
            "planned complete fail",
            "after starting ",
            "after complete pass",
            "expected starting ",
            "expected complete pass",
            "checked starting ",
            "checked complete pass",
            "expected_not starting ",
            "expected_not complete error",
            "left_out complete skip",
            "checked teardown ",
        ]
    );
    assert_eq!(messages[1]["@message"], "Found 1 file and 7 run blocks");
    let diagnostic = messages.iter().find(|message| message["type"] == "diagnostic").unwrap();
    assert_eq!(diagnostic["@testrun"], "planned");
    assert_eq!(diagnostic["diagnostic"]["snippet"]["context"], "run \"planned\"");
    let summary = messages.last().unwrap();
    assert_eq!(
        summary["test_summary"],
        serde_json::json!({"status": "error", "passed": 4, "failed": 1, "errored": 1, "skipped": 1})
    );
}

#[test]
fn a_report_counts_tests_as_junit_does() {
    let scene = named();
    let output = scene.run(&["test", "-no-color", "-junit-xml=report.xml"]);
    assert_printed(&output, 1, NAMED_OUTPUT);
    let report = String::from_utf8(scene.read("report.xml")).unwrap();
    assert!(report.contains(
        "<testsuite name=\"tests/main.tftest.hcl\" tests=\"7\" skipped=\"1\" failures=\"1\" errors=\"1\">"
    ), "{report}");
    assert!(report.contains("<failure message=\"1 of 1 assertions failed: input is y\"><![CDATA[\nError: Test assertion failed\n"), "{report}");
    assert!(
        report.contains(
            "<error message=\"Encountered an error\"><![CDATA[\nError: Missing expected failure\n"
        ),
        "{report}"
    );
    assert!(report.contains("<skipped message=\"Testcase skipped due to a previous testcase error\"><![CDATA[Previous testcase \"expected_not\" ended in error, which caused the remaining tests in the file to be skipped]]></skipped>"), "{report}");
}

#[test]
fn verbose_messages_have_plans_and_states_without_what_is_sensitive() {
    let main = r#"
        resource "terraform_data" "a" { triggers_replace = ["open", sensitive("canary")] }
        output "o" {
          value     = "canary"
          sensitive = true
        }
    "#;
    let tests = "run \"made\" {}\nrun \"planned\" { command = plan }\n";
    let scene = Scene::new(&[("main.tf", main), ("a.tftest.hcl", tests)]);
    let output = scene.succeed(&["test", "-json", "-verbose"]);
    assert!(!output.stdout.contains("canary"), "{}", output.stdout);
    let messages = output.messages();
    let payload_of =
        |kind: &str| messages.iter().find(|message| message["type"] == kind).unwrap()[kind].clone();
    let state = payload_of("test_state");
    let plan = payload_of("test_plan");
    let shown = serde_json::json!(["open", null]);
    assert_eq!(state["root_module"]["resources"][0]["values"]["triggers_replace"], shown);
    assert_eq!(state["outputs"]["o"]["sensitive"], true);
    assert_eq!(plan["resource_changes"][0]["change"]["after"]["triggers_replace"], shown);
    let schemas = &plan["provider_schemas"]["terraform.io/builtin/terraform"];
    assert!(schemas["resource_schemas"]["terraform_data"]["block"].is_object());
}

#[test]
fn verbose_messages_lack_a_sensitive_import_id() {
    let main = r#"
        resource "terraform_data" "a" {}
        import {
          to = terraform_data.a
          id = sensitive("canary-id")
        }
    "#;
    let tests = "run \"planned\" { command = plan }\n";
    let scene = Scene::new(&[("main.tf", main), ("a.tftest.hcl", tests)]);
    let output = scene.succeed(&["test", "-json", "-verbose"]);
    let messages = output.messages();
    let plan =
        &messages.iter().find(|message| message["type"] == "test_plan").unwrap()["test_plan"];
    assert_eq!(plan["resource_changes"][0]["change"]["importing"], serde_json::json!({"id": null}));
}
