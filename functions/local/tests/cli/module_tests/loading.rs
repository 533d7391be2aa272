//! Finding, reading and validating test files, before anything is run.

use crate::scene::{Scene, flat};

#[test]
fn files_are_read_whole_before_anything_is_run() {
    let tests = r#"variables { x = 2 }
foo {}
run "a" {
  command = destroy
  assert {
    condition = true
    error_message = "x"
  }
  module {}
}
run "a" { }
run "b c" { }
run "d" {
  plan_options {
    mode    = refresh-only
    refresh = false
  }
}
mock_provider "terraform" {
  mock_resource "terraform_data" { }
  mock_resource "terraform_data" { }
  override_resource { }
}
override_data {
  target = terraform_data.a
}
"#;
    let scene =
        Scene::new(&[("main.tf", "resource \"terraform_data\" \"a\" {}"), ("a.tftest.hcl", tests)]);
    let output = scene.run(&["test", "-no-color"]);
    assert_eq!(output.code, 1);
    assert_eq!(output.stdout.as_str(), "");
    let printed = flat(&output.stderr);
    for expected in [
        "Blocks of type \"foo\" are not expected here.",
        "The \"command\" argument requires one of the following keywords without quotes: apply or plan.",
        "Error: Invalid assert expression",
        "You must specify a source attribute when executing alternate modules during test executions.",
        "This test file already has a run named a block defined at a.tftest.hcl:3,1-8.",
        "Error: Invalid run block name",
        "The \"refresh\" option cannot be set to false when running a test in \"refresh-only\" mode.",
        "A mock_resource block for terraform_data has already been defined at a.tftest.hcl:20,3-33.",
        "override_resource blocks must specify a target address.",
        "You can only target data sources from override_data blocks, not terraform_data.a.",
    ] {
        assert!(printed.contains(expected), "{expected}\n{}", output.stderr);
    }
}

#[test]
fn a_directory_of_tests_that_is_not_there_is_told() {
    let scene = Scene::new(&[("main.tf", "output \"a\" {\n  value = 1\n}\n")]);
    for command in ["init", "validate", "test"] {
        let output = scene.succeed(&[command, "-no-color", "-test-directory=elsewhere"]);
        let warned = "Warning: Test directory does not exist Requested test directory elsewhere does not exist.";
        assert!(
            flat(&output.stdout).contains(warned),
            "{command}: {}{}",
            output.stdout,
            output.stderr
        );
    }
}

#[test]
fn validation_looks_at_modules_and_expected_failures_of_runs() {
    let tests = "run \"a\" {\n  module { source = \"./setup\" }\n}\n";
    let setup = "output \"o\" { value = var.absent }\n";
    let scene = Scene::new(&[("main.tf", ""), ("setup/main.tf", setup), ("a.tftest.hcl", tests)]);
    scene.succeed(&["init"]);
    scene.run(&["validate"]).assert_refused("Reference to undeclared input variable");
    scene.succeed(&["validate", "-no-tests"]);
    scene.write("a.tftest.hcl", b"run \"a\" { expect_failures = [local.a] }\n");
    scene.run(&["validate"]).assert_refused("Invalid `expect_failures` reference");
}

#[test]
fn a_filter_without_a_file_is_a_warning() {
    let scene = Scene::new(&[("main.tf", ""), ("a.tftest.hcl", "run \"a\" {}\n")]);
    let output = scene.succeed(&["test", "-filter=a.tftest.hcl", "-filter=b.tftest.hcl"]);
    let printed = flat(&output.stdout);
    assert!(printed.contains("1 passed"), "{printed}");
    assert_eq!(printed.matches("Warning: Unknown test file").count(), 1, "{printed}");
    assert!(printed.contains("b.tftest.hcl, could not be found"), "{printed}");
}

#[test]
fn optional_ephemeral_variables_need_no_value() {
    let variables = r#"
variable "unset" {
  ephemeral = true
  default   = null
}
variable "preset" {
  ephemeral = true
  default   = 1
}
resource "terraform_data" "a" {}
"#;
    let tests = "run \"a\" {}\nrun \"b\" {\n  variables { unset = null }\n}\n";
    let scene = Scene::new(&[("main.tf", variables), ("a.tftest.hcl", tests)]);
    assert!(scene.succeed(&["test"]).stdout.contains("2 passed"));
}
