//! Validation has no effects: it repeats no request that has one, and rewrites no file.

use crate::estate::{Estate, RunOutput};

fn run(estate: &Estate, arguments: &[&str]) -> RunOutput {
    estate.run_with(arguments, &[("TEST_PROVIDER_CLOUD", "1")])
}

#[track_caller]
fn succeed(estate: &Estate, arguments: &[&str]) -> String {
    let output = run(estate, arguments);
    assert!(output.status.success(), "{}", output.printed());
    output.flat()
}

fn reads(ty: &str, arguments: &str, settings: &str) -> usize {
    let estate = Estate::new(&format!(
        r#"
data "{ty}" "call" {{
  provider = test
  {arguments}
}}
provider "test" {{
  alias = "second"
  world = "second"
  token = data.{ty}.call.result
}}
resource "test_thing" "user" {{
  provider = test.second
  name     = data.{ty}.call.result
}}
"#
    ));
    estate.write("plumb.toml", settings);
    succeed(&estate, &["plan", "-out=plan.bin"]);
    estate.write("plumb.toml", "");
    succeed(&estate, &["validate", "-plan=plan.bin"]);
    succeed(&estate, &["apply", "plan.bin"]);
    estate.started("data")
}

#[test]
fn a_data_source_with_effects_is_read_once() {
    assert_eq!(reads("http", "method = \"POST\"", ""), 1);
    assert_eq!(reads("aws_lambda_invocation", "", ""), 1);
    assert_eq!(reads("test_ticket", "", "[language]\nread_once = [\"test_ticket\"]\n"), 1);
}

#[test]
fn a_request_without_effects_is_repeated() {
    assert!(reads("http", "", "") > 1);
}

#[test]
fn a_result_with_a_lease_is_read_again_only_for_providers() {
    for (lease, expected) in [("database/creds/app/1", 1), ("", 2)] {
        let estate = Estate::new(&format!(
            "data \"test_ticket\" \"login\" {{ lease_id = {lease:?} }}\n\
             resource \"test_thing\" \"user\" {{ name = data.test_ticket.login.result }}\n"
        ));
        succeed(&estate, &["plan", "-out=plan.bin"]);
        succeed(&estate, &["apply", "plan.bin"]);
        assert_eq!(estate.started("data"), expected);
    }
    assert!(reads("test_ticket", "lease_id = \"database/creds/app/1\"", "") > 1);
}

fn archived(reference: &str) -> Estate {
    let estate = Estate::new(&format!(
        r#"
data "archive_file" "code" {{
  provider    = test
  source_file = "handler.py"
  output_path = "code.zip"
}}
resource "test_thing" "function" {{
  {reference}
}}
"#
    ));
    estate.write("handler.py", "reviewed");
    succeed(&estate, &["plan", "-out=plan.bin"]);
    estate
}

const BY_PATH: &str = "name = data.archive_file.code.output_path";

fn archive(estate: &Estate) -> Option<String> {
    std::fs::read_to_string(estate.path().join("code.zip")).ok()
}

fn delete_archive(estate: &Estate) {
    std::fs::remove_file(estate.path().join("code.zip")).unwrap();
}

#[test]
fn an_archive_is_not_built_again_from_edited_sources() {
    let estate = archived(BY_PATH);
    estate.write("handler.py", "edited");
    succeed(&estate, &["apply", "plan.bin"]);
    assert_eq!(archive(&estate).as_deref(), Some("reviewed"));
}

#[test]
fn an_archive_that_another_plan_has_rewritten_refuses_the_plan() {
    for reference in [BY_PATH, "name = \"code.zip\"\n  depends_on = [data.archive_file.code]"] {
        let estate = archived(reference);
        estate.write("handler.py", "edited");
        succeed(&estate, &["plan"]);
        run(&estate, &["apply", "plan.bin"]).assert_failed(&["code.zip has other content"]);
        assert!(estate.names().is_empty());
    }
}

#[test]
fn an_archive_of_which_only_the_hash_is_read_matters_only_to_a_provisioner() {
    let hash = "name = data.archive_file.code.result";
    for (extra_body, applies) in
        [("", true), ("provisioner \"local-exec\" { command = \":\" }", false)]
    {
        let estate = archived(&format!("{hash}\n{extra_body}"));
        estate.write("code.zip", "other");
        assert_eq!(run(&estate, &["apply", "plan.bin"]).status.success(), applies, "{extra_body}");
    }
}

#[test]
fn a_change_that_reads_the_hash_and_names_the_directory_uses_the_archive() {
    let estate = archived("name = data.archive_file.code.result\n  kind = path.module");
    estate.write("code.zip", "other");
    run(&estate, &["apply", "plan.bin"]).assert_failed(&["code.zip has other content"]);
}

#[test]
fn a_missing_archive_is_built_again_and_used_only_if_it_is_the_planned_one() {
    let estate = archived(BY_PATH);
    delete_archive(&estate);
    assert!(succeed(&estate, &["validate", "-plan=plan.bin"]).contains("code.zip is missing"));
    assert_eq!(archive(&estate), None);
    estate.write("handler.py", "edited");
    run(&estate, &["apply", "plan.bin"]).assert_failed(&["was built again with other content"]);
    assert!(estate.names().is_empty());
    estate.write("handler.py", "reviewed");
    delete_archive(&estate);
    succeed(&estate, &["apply", "plan.bin"]);
    assert_eq!(archive(&estate).as_deref(), Some("reviewed"));
}

#[test]
fn validation_builds_a_missing_archive_that_a_function_reads() {
    let estate = archived("name = filesha256(data.archive_file.code.output_path)");
    delete_archive(&estate);
    succeed(&estate, &["validate", "-plan=plan.bin"]);
}

#[test]
fn validation_makes_no_request_that_the_plan_did_not() {
    let estate = Estate::new(
        r#"
data "http" "ticket" {
  provider = test
  for_each = fileset("teams", "*")
  method   = "POST"
}
resource "test_thing" "summary" {
  name = join(",", values(data.http.ticket)[*].result)
}
"#,
    );
    estate.write("teams/first", "");
    succeed(&estate, &["plan", "-out=plan.bin"]);
    estate.write("teams/second", "");
    run(&estate, &["apply", "plan.bin"]).assert_failed(&["test_thing.summary"]);
    assert_eq!(estate.started("data"), 1);
}

#[test]
fn a_missing_archive_that_only_an_output_reads_is_built_again() {
    let output = "output \"hash\" {\n  value = filesha256(data.archive_file.code.output_path)";
    let estate = archived(&format!("name = \"function\"\n}}\n{output}"));
    delete_archive(&estate);
    succeed(&estate, &["apply", "plan.bin"]);
    assert_eq!(archive(&estate).as_deref(), Some("reviewed"));
}
