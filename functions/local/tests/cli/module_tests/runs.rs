//! `run` blocks: their modules, states, variables, expected failures and overrides.

use super::assert_printed;
use crate::scene::{Scene, flat};

#[test]
fn runs_have_modules_states_and_results_of_their_own() {
    let main = r#"
        variable "name" { default = "d" }
        resource "terraform_data" "a" { input = var.name }
        output "name" { value = terraform_data.a.output }
    "#;
    let setup = r#"
        variable "p" { default = "setup" }
        resource "terraform_data" "s" { input = var.p }
        output "value" { value = "${terraform_data.s.output}-made" }
    "#;
    let tests = r#"
run "setup" {
  module { source = "./setup" }
}
run "use" {
  variables { name = run.setup.value }
  assert {
    condition = output.name == "setup-made"
    error_message = "name is ${output.name}"
  }
}
run "key" {
  state_key = "other"
  variables { name = "k" }
  assert {
    condition = run.use.name == "setup-made" && output.name == "k"
    error_message = "x"
  }
}
run "itself" {
  assert {
    condition = run.itself.name == "k"
    error_message = "x"
  }
}
run "skipped" {}
"#;
    let scene =
        Scene::new(&[("main.tf", main), ("setup/main.tf", setup), ("tests/a.tftest.hcl", tests)]);
    scene.succeed(&["get"]);
    let output = scene.run(&["test", "-json"]);
    assert_eq!(output.code, 1, "{}", output.stdout);
    let messages = output.messages();
    let torn_down: Vec<&str> = messages
        .iter()
        .filter(|message| message["test_run"]["progress"] == "teardown")
        .map(|message| message["test_run"]["run"].as_str().unwrap())
        .collect();
    assert_eq!(torn_down, ["itself", "key", "setup"], "the last to change a state comes first");
    let summaries: Vec<&str> = messages
        .iter()
        .filter(|message| message["type"] == "diagnostic")
        .map(|message| message["diagnostic"]["summary"].as_str().unwrap())
        .collect();
    assert_eq!(summaries, ["Reference to unevaluated run block"]);
}

const CONDITIONS: &str = r#"
variable "name" {}
resource "terraform_data" "a" {
 input = var.name
 lifecycle {
  precondition {
    condition = var.name != "bad"
    error_message = "precondition bad"
  }
  postcondition {
    condition = self.output != "post"
    error_message = "postcondition bad"
  }
 }
}
output "name" {
  value = terraform_data.a.output
  precondition {
    condition = var.name != "o"
    error_message = "out bad"
  }
}
"#;

#[test]
fn failures_are_expected_where_they_come() {
    let expecting = r#"
variables { name = "x" }
run "pre" {
  command = plan
  variables { name = "bad" }
  expect_failures = [ terraform_data.a ]
}
run "post" {
  variables { name = "post" }
  expect_failures = [ terraform_data.a ]
}
run "outplan" {
  command = plan
  variables { name = "o" }
  expect_failures = [ output.name ]
}
run "out" {
  variables { name = "o" }
  expect_failures = [ output.name ]
}
"#;
    let scene = Scene::new(&[
        ("main.tf", CONDITIONS),
        ("a.tftest.hcl", "run \"missing\" {}\nrun \"next\" {}\n"),
        ("tests/b.tftest.hcl", expecting),
        ("tests/c.tftest.hcl", "run \"e\" {\n  expect_failures = [ local.foo ]\n}\n"),
    ]);
    let output = scene.run(&["test", "-no-color"]);
    assert_printed(
        &output,
        1,
        r#"a.tftest.hcl... in progress
  run "missing"... fail
  run "next"... skip
a.tftest.hcl... tearing down
a.tftest.hcl... fail
tests/b.tftest.hcl... in progress
  run "pre"... pass
  run "post"... pass
  run "outplan"... pass
  run "out"... fail

Warning: Expected failure while planning

  on tests/b.tftest.hcl line 19, in run "out":
  19:   expect_failures = [ output.name ]

A custom condition within output.name failed during the planning stage and
prevented the requested apply operation. While this was an expected failure,
the apply operation could not be executed and so the overall test case will
be marked as a failure and the original diagnostic included in the test
report.

tests/b.tftest.hcl... tearing down
tests/b.tftest.hcl... fail
tests/c.tftest.hcl... in progress
  run "e"... fail
tests/c.tftest.hcl... tearing down
tests/c.tftest.hcl... fail

Failure! 3 passed, 3 failed, 1 skipped.
"#,
    );
    let printed = flat(&output.stderr);
    for expected in [
        "on main.tf line 2: 2: variable \"name\" {} The module under test for run block \"missing\" has a required variable \"name\" with no set value. Use a -var or -var-file command line argument or add this variable into a \"variables\" block within the test file or run block.",
        "Error: Module output value precondition failed",
        "You cannot expect failures from local.foo. You can only expect failures from checkable objects such as input variables, output values, check blocks, managed resources and data sources.",
    ] {
        assert!(printed.contains(expected), "{}", output.stderr);
    }
}

#[test]
fn values_come_from_outside_from_the_file_and_from_the_run() {
    let main = r#"
        variable "x" { default = 1 }
        variable "y" { default = "yd" }
        resource "terraform_data" "a" { input = var.x }
        output "x" { value = terraform_data.a.output }
    "#;
    let inner = r#"
variables {
  y = "file ${var.x}"
}
run "y" {
  variables { x = upper(var.y) }
  assert {
    condition = var.y == "file 44" && var.x == "FILE 44" && var.undeclared == "u"
    error_message = "y=${var.y} x=${var.x}"
  }
}
run "wrong" {
  variables {
    zz = 3
    x = [var.nope, run.wrong.x, run.f.x]
  }
}
"#;
    let root = r#"
run "y" {
  assert {
    condition = var.y == "fromtfvars" && var.x == 1
    error_message = "y=${var.y} x=${var.x}"
  }
}
"#;
    let scene = Scene::new(&[
        ("main.tf", main),
        ("terraform.tfvars", "y = \"fromtfvars\"\nundeclared = \"u\"\n"),
        ("tests/z.auto.tfvars", "x = 44\n"),
        ("r.tftest.hcl", root),
        ("tests/b.tftest.hcl", inner),
    ]);
    let output = scene.run(&["test", "-no-color"]);
    assert_eq!(output.code, 1, "{}{}", output.stdout, output.stderr);
    assert!(
        output.stdout.contains("\nFailure! 2 passed, 1 failed.\n"),
        "{}{}",
        output.stdout,
        output.stderr
    );
    assert!(
        output.stdout.contains("The module under test does not declare a variable named \"zz\"")
    );
    let printed = flat(&output.stderr);
    for expected in [
        "The variable \"nope\" has no value here.",
        "The run block \"wrong\" has not executed yet.",
        "The run block \"f\" does not exist within this test file.",
    ] {
        assert!(printed.contains(expected), "{}", output.stderr);
    }
    let chosen = scene.run(&["test", "-no-color", "-filter=r.tftest.hcl", "-var=x=1"]);
    assert_eq!(chosen.stdout.matches("run \"").count(), 1, "{}", chosen.stdout);
    assert!(scene.run(&["test", "-filter=nope"]).stdout.contains("Success! 0 passed, 0 failed."));
}

#[test]
fn what_is_not_known_cannot_be_asserted() {
    let main = r#"
        variable "x" { default = 1 }
        resource "terraform_data" "a" { input = var.x }
        output "un" { value = terraform_data.a.id }
    "#;
    let tests = r#"
run "a" {
  command = plan
}
run "use" {
  command = plan
  variables { x = run.a.un }
}
"#;
    let condition = r#"
run "unknown" {
  command = plan
  assert {
    condition = terraform_data.a.output == 1
    error_message = "x"
  }
  assert {
    condition = "foo${var.x}"
    error_message = "x"
  }
  assert {
    condition = terraform_data.a.foo == 3
    error_message = "x"
  }
}
"#;
    let scene = Scene::new(&[
        ("main.tf", main),
        ("tests/a.tftest.hcl", tests),
        ("tests/b.tftest.hcl", condition),
    ]);
    let output = scene.run(&["test", "-no-color"]);
    assert!(
        output.stdout.contains("Failure! 1 passed, 2 failed."),
        "{}{}",
        output.stdout,
        output.stderr
    );
    let printed = flat(&output.stderr);
    for expected in [
        "The value for run.a.un is unknown. Run block \"a\" is executing a \"plan\" operation, and the specified output value is only known after apply.",
        "Error: Unknown condition value",
        "│ terraform_data.a.output is a number",
        "Error: Invalid condition run",
        "Invalid condition run value: a bool is required.",
        "This object has no argument, nested block, or exported attribute named \"foo\".",
    ] {
        assert!(printed.contains(expected), "{}", output.stderr);
    }
}

#[test]
fn resources_modules_and_providers_are_overridden() {
    let main = r#"
        resource "terraform_data" "a" {
          count = 2
          input = count.index
        }
        resource "terraform_data" "t" { input = "x" }
        module "m" { source = "./mod" }
        output "m" { value = module.m }
        output "t" { value = terraform_data.t.id }
        output "ids" { value = terraform_data.a[*].id }
    "#;
    let module = r#"
        resource "terraform_data" "x" { input = "x" }
        output "id" { value = terraform_data.x.id }
        output "other" { value = 3 }
    "#;
    let tests = r#"
override_resource {
  target = terraform_data.a
  values = { id = "all" }
}
override_resource {
  target          = terraform_data.t
  override_during = plan
  values          = { id = "tid" }
}
override_module {
  target  = module.m
  outputs = { id = "mid", unknown = 1 }
}
run "plan" {
  command = plan
  assert {
    condition     = output.t == "tid" && module.m.id == "mid" && module.m.other == null
    error_message = "${jsonencode(module.m)} ${output.t}"
  }
}
run "apply" {
  override_resource {
    target = terraform_data.a[1]
    values = { id = "one" }
  }
  assert {
    condition     = output.ids == ["all", "one"] && terraform_data.t.output == null
    error_message = jsonencode(output.ids)
  }
}
"#;
    let mocked = r#"
mock_provider "terraform" {
  mock_resource "terraform_data" {
    defaults = { id = "mocked" }
  }
  override_resource {
    target = terraform_data.t
  }
}
run "mocks" {
  assert {
    condition     = output.ids == ["mocked", "mocked"] && length(output.t) == 8
    error_message = "${jsonencode(output.ids)} ${output.t}"
  }
}
"#;
    let scene = Scene::new(&[
        ("main.tf", main),
        ("mod/main.tf", module),
        ("tests/a.tftest.hcl", tests),
        ("tests/b.tftest.hcl", mocked),
    ]);
    scene.succeed(&["get"]);
    let output = scene.run(&["test", "-no-color"]);
    assert_eq!(output.code, 0, "{}{}", output.stdout, output.stderr);
    assert!(output.stdout.ends_with("\nSuccess! 3 passed, 0 failed.\n"), "{}", output.stdout);
}
