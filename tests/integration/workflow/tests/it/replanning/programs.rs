//! A data source's program runs once. Its files must have the planned content, and are built again
//! only if they are missing.

use super::add_unmanaged;
use crate::estate::{Estate, RunOutput, eventually};
use serde_json::json;

const ENVIRONMENT: [(&str, &str); 2] =
    [("TEST_PROVIDER_CLOUD", "1"), ("TEST_PROVIDER_REQUEST_TOKENS", "1")];
const APPLY: &[&str] = &["apply", "plan.bin"];
/// Packages the file `source`, and names the package.
const BUILD: &str = "/bin/cat source > app.zip; printf app.zip";
const BY_PATH: &str = "name = data.external.build.result";
const BY_HASH: &str = "name = filesha256(data.external.build.result)";

fn run(estate: &Estate, arguments: &[&str]) -> RunOutput {
    estate.run_with(arguments, &ENVIRONMENT)
}

#[track_caller]
fn succeed(estate: &Estate, arguments: &[&str]) {
    let output = run(estate, arguments);
    assert!(output.status.success(), "{}", output.printed());
}

fn thing(name: &str, arguments: &str) -> String {
    format!("resource \"test_thing\" \"{name}\" {{\n  {arguments}\n}}\n")
}

fn planned_with(settings: &str, script: &str, users: &str) -> Estate {
    let build =
        "data \"external\" \"build\" {\n  provider = test\n  command = \". ./build.sh\"\n}\n";
    let estate = Estate::new(&format!("{build}{users}"));
    estate.write("build.sh", &format!("echo >> runs\n{script}\n"));
    estate.write("source", "reviewed");
    estate.write("plumb.toml", settings);
    succeed(&estate, &["plan", "-out=plan.bin"]);
    estate
}

fn planned(script: &str, users: &str) -> Estate {
    planned_with("", script, users)
}

fn content(estate: &Estate, file: &str) -> String {
    std::fs::read_to_string(estate.path().join(file)).unwrap_or_default()
}

fn runs(estate: &Estate) -> usize {
    content(estate, "runs").len()
}

fn delete(estate: &Estate, path: &str) {
    let path = estate.path().join(path);
    std::fs::remove_file(&path).or_else(|_| std::fs::remove_dir_all(&path)).unwrap();
}

#[test]
fn a_program_runs_once_and_edited_sources_are_not_applied() {
    let estate = planned(BUILD, &thing("function", BY_HASH));
    estate.write("source", "edited");
    succeed(&estate, &["validate", "-plan=plan.bin"]);
    succeed(&estate, APPLY);
    assert_eq!(runs(&estate), 1);
    assert_eq!(&*content(&estate, "app.zip"), "reviewed");
}

#[test]
fn a_program_runs_again_only_if_nothing_but_providers_use_it() {
    let provider = "provider \"test\" {\n  alias = \"second\"\n  world = \"second\"\n  token = data.external.build.result\n}\n";
    let user = thing("user", "provider = test.second\n  name = \"user\"");
    let output = "output \"token\" {\n  value = data.external.build.result\n}\n";
    for (other, is_once) in [("", false), (&*thing("other", BY_PATH), true), (output, true)] {
        let estate = planned("printf token", &format!("{provider}{user}{other}"));
        succeed(&estate, APPLY);
        assert_eq!(runs(&estate) == 1, is_once, "{other}");
    }
}

#[test]
fn a_program_that_only_providers_use_may_rewrite_its_file() {
    let provider = "provider \"test\" {\n  alias = \"second\"\n  world = \"second\"\n  token = sensitive(file(data.external.build.result))\n}\n";
    let user = thing("user", "provider = test.second\n  name = \"user\"");
    let estate = planned("printf x >> token; printf token", &format!("{provider}{user}"));
    succeed(&estate, APPLY);
    assert_ne!(content(&estate, "token"), "x");
}

#[test]
fn a_program_may_rewrite_a_token_although_a_change_waits_for_its_module() {
    let root = r#"
module "cluster" {
  source = "./cluster"
}
provider "test" {
  alias = "second"
  world = "second"
  token = sensitive(file(module.cluster.file))
}
resource "test_thing" "user" {
  provider   = test.second
  name       = "user"
  depends_on = [module.cluster]
}
"#;
    let cluster = r#"
terraform {
  required_providers {
    test = { source = "plumbline/test" }
  }
}
data "external" "login" {
  provider = test
  command  = "printf x >> token; printf token"
}
output "file" {
  value = data.external.login.result
}
"#;
    let estate = Estate::new("");
    estate.write("cluster.tf", root);
    estate.write("cluster/main.tf", cluster);
    succeed(&estate, &["get"]);
    succeed(&estate, &["plan", "-out=plan.bin"]);
    succeed(&estate, APPLY);
    assert_ne!(content(&estate, "token"), "x");
}

#[test]
fn an_absolute_path_that_no_change_reads_is_looked_for_in_the_checkout_that_applies() {
    let function = thing("function", "name = \"function\"\n  depends_on = [data.external.build]");
    let first = planned("/bin/cat source > app.zip; printf \"$(pwd -P)/app.zip\"", &function);
    delete(&first, "app.zip");
    let second = first.copy();
    succeed(&second, APPLY);
    assert_eq!(content(&second, "app.zip"), "reviewed");
}

#[test]
fn a_setting_asks_for_the_second_read() {
    let settings = "[language]\nread_again = [\"external\"]\n";
    let estate = planned_with(settings, "/bin/cat source", &thing("function", BY_PATH));
    estate.write("source", "edited");
    run(&estate, APPLY).assert_failed(&["data.external.build.result", "language.read_once"]);
}

#[test]
fn a_refusal_for_any_data_source_names_the_setting_that_ends_it() {
    let image = "data \"test_thing\" \"image\" {\n  name = \"image\"\n}\n";
    let estate = Estate::new(&(thing("server", "name = data.test_thing.image.tags.id") + image));
    add_unmanaged(&estate, "image", json!({"id": "1"}));
    succeed(&estate, &["plan", "-out=plan.bin"]);
    estate.drift("image", "tags", json!({"id": "2"}));
    run(&estate, APPLY).assert_failed(&["add it to language.read_once"]);
}

#[test]
fn a_named_file_is_checked_and_built_again_however_the_result_names_it() {
    let build = "/bin/mkdir -p dist; /bin/cat source > dist/app.zip";
    let awaited = "name = \"function\"\n  depends_on = [data.external.build]";
    let literal = "name = \"dist/app.zip\"\n  kind = sha1(data.external.build.result)";
    for (print, arguments) in [
        ("printf dist/app.zip", BY_PATH),
        ("printf ./dist/app.zip", BY_HASH),
        ("echo dist/app.zip", awaited),
        (
            "echo '{\"path\": \"dist/app.zip\"}'",
            "name = jsondecode(data.external.build.result).path",
        ),
        ("printf dist", "name = \"${data.external.build.result}/app.zip\""),
        ("echo wrote dist/app.zip", literal),
        ("printf dist/app.zip", "name = \"dist\"\n  kind = sha1(data.external.build.command)"),
        (
            "printf dist/app.zip",
            "name = sha1(data.external.build.command)\n  depends_on = [data.external.build]",
        ),
    ] {
        let estate = planned(&format!("{build}; {print}"), &thing("function", arguments));
        estate.write("dist/app.zip", "other");
        run(&estate, APPLY).assert_failed(&["app.zip has other content"]);
        delete(&estate, "dist");
        estate.write("source", "edited");
        run(&estate, APPLY).assert_failed(&["app.zip was built again with other content"]);
        assert!(estate.names().is_empty());
        delete(&estate, "dist");
        estate.write("source", "reviewed");
        succeed(&estate, APPLY);
        assert_eq!(runs(&estate), 3, "{print}");
        assert_eq!(&*content(&estate, "dist/app.zip"), "reviewed", "{print}");
    }
}

/// Returns a tag and the name of a log.
const PUSH: &str = r#"echo pushed > build.log; echo '{"tag": "v1", "log": "build.log"}'"#;
const BY_TAG: &str = "name = jsondecode(data.external.build.result).tag";

#[test]
fn a_file_that_no_change_uses_refuses_nothing_and_is_not_built_again() {
    let local = "locals {\n  all = { name = \"a\", build = data.external.build.result }\n}\n";
    for users in [
        thing("service", BY_TAG),
        thing("service", "name = sha1(data.external.build.command)"),
        thing("service", "name = local.all.name") + local,
    ] {
        let estate = planned(PUSH, &users);
        estate.write("build.log", "other");
        succeed(&estate, &["validate", "-plan=plan.bin"]);
        delete(&estate, "build.log");
        succeed(&estate, APPLY);
        assert_eq!(runs(&estate), 1, "{users}");
    }
}

#[test]
fn depends_on_and_a_path_in_a_command_count_as_uses() {
    let waits = "depends_on = [data.external.build]";
    let command = "provisioner \"local-exec\" { command = \": < ${path.module}/build.log\" }";
    for users in [
        thing("service", &format!("{BY_TAG}\n{waits}")),
        thing("service", BY_TAG) + &thing("other", &format!("name = \"other\"\n{waits}")),
        thing("service", &format!("name = sha1(data.external.build.command)\n{command}")),
    ] {
        let estate = planned(PUSH, &users);
        estate.write("build.log", "other");
        run(&estate, APPLY).assert_failed(&["build.log has other content"]);
    }
}

#[test]
fn a_command_may_get_the_path_from_a_local() {
    for (command, applies) in
        [(": ${local.file}", false), (": ${self.id} ${local.file}", false), (":", true)]
    {
        let provisioner = format!("provisioner \"local-exec\" {{ command = {command:?} }}");
        let arguments = format!("name = sha1(data.external.build.command)\n{provisioner}");
        let users = thing("function", &arguments) + "locals { file = \"app.zip\" }\n";
        let estate = planned(BUILD, &users);
        estate.write("app.zip", "other");
        if applies {
            succeed(&estate, APPLY);
        } else {
            run(&estate, APPLY).assert_failed(&["app.zip has other content"]);
        }
    }
}

#[test]
fn an_archive_of_what_a_program_builds_needs_the_program_only_if_it_cannot_be_built_without() {
    let archive = r#"
data "archive_file" "code" {
  provider    = test
  source_file = "bundle.js"
  output_path = "code.zip"
  depends_on  = [data.external.build]
}
"#;
    let users = thing("function", "name = data.archive_file.code.output_path") + archive;
    for (missing, expected) in
        [(&["bundle.js"][..], 1), (&["code.zip"], 1), (&["bundle.js", "code.zip"], 2)]
    {
        let estate = planned("/bin/cat source > bundle.js", &users);
        for path in missing {
            delete(&estate, path);
        }
        succeed(&estate, APPLY);
        assert_eq!(runs(&estate), expected);
        assert_eq!(&*content(&estate, "code.zip"), "reviewed");
    }
}

/// Kills an apply while it creates `gate`, and deletes the package, as on another machine.
fn killed_at_the_gate(users: &str) -> Estate {
    let estate = planned(BUILD, users);
    let held = estate.world().hold("gate").unwrap();
    let mut apply = estate.command(APPLY).envs(ENVIRONMENT).spawn().unwrap();
    eventually("the gate exists", || estate.position("create", "gate", "started").is_some());
    apply.kill().unwrap();
    apply.wait().unwrap();
    estate.assert_no_process_is_left();
    drop(held);
    delete(&estate, "app.zip");
    estate
}

fn before_the_function() -> Estate {
    let function = thing("function", &format!("{BY_PATH}\n  depends_on = [test_thing.gate]"));
    let other = thing("other", "name = \"other\"\n  depends_on = [test_thing.gate]");
    killed_at_the_gate(&(thing("gate", "name = \"gate\"") + &function + &other))
}

#[test]
fn a_resumed_apply_builds_the_files_that_are_still_needed() {
    let estate = before_the_function();
    succeed(&estate, APPLY);
    assert_eq!(runs(&estate), 2);
    assert_eq!(&*content(&estate, "app.zip"), "reviewed");
}

#[test]
fn a_resumed_apply_makes_no_change_with_another_file() {
    for file in ["source", "app.zip"] {
        let estate = before_the_function();
        estate.write(file, "edited");
        run(&estate, APPLY).assert_failed(&["other content", "test_thing.function"]);
        assert_eq!(estate.names(), ["gate", "other"]);
    }
}

#[test]
fn a_resumed_apply_builds_the_file_of_a_finished_change_only_if_it_evaluates_a_call_that_reads_it()
{
    let gate = thing("gate", "name = \"gate\"\n  kind = test_thing.function.id");
    let hash = "filesha256(data.external.build.result)";
    for (arguments, more, expected) in [
        (BY_HASH, String::new(), 1),
        ("name = local.hash", format!("locals {{\n  hash = {hash}\n}}\n"), 2),
        (BY_PATH, format!("output \"hash\" {{\n  value = {hash}\n}}\n"), 2),
    ] {
        let estate = killed_at_the_gate(&(thing("function", arguments) + &gate + &more));
        succeed(&estate, APPLY);
        assert_eq!(runs(&estate), expected, "{more}");
    }
}

#[test]
fn a_resumed_apply_also_restores_a_file_that_an_earlier_invocation_has_built() {
    let archive = r#"
data "archive_file" "late" {
  provider    = test
  source_file = "source"
  output_path = "late.zip"
  depends_on  = [test_thing.first]
}
"#;
    let first = thing("first", "name = \"first\"");
    let gate = thing("gate", "name = \"gate\"\n  depends_on = [data.archive_file.late]");
    let arguments = "name = data.archive_file.late.output_path\n  depends_on = [test_thing.gate]";
    for source in ["reviewed", "edited"] {
        let estate = killed_at_the_gate(&(thing("function", arguments) + &first + &gate + archive));
        delete(&estate, "late.zip");
        estate.write("source", source);
        let applied = run(&estate, APPLY);
        assert_eq!(content(&estate, "late.zip"), source);
        assert_eq!(applied.status.success(), source == "reviewed", "{}", applied.printed());
        assert_eq!(estate.names().contains(&"late.zip".to_owned()), source == "reviewed");
    }
}
