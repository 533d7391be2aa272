//! One configuration with several states: the records of one are never mistaken for another's.

use crate::scene::Scene;
use std::os::unix::fs::PermissionsExt;
use test_servers::Site;

/// One store for all backends. Otherwise the records would be next to each state.
const STORE: &str = "[store.dir]\n";
const CHANGED: &str = "Backend configuration changed";

fn main(backend: &str) -> String {
    format!("terraform {{\n{backend}\n}}\nresource \"terraform_data\" \"a\" {{}}\n")
}

/// A scene that was initialized with these arguments and then applied.
fn applied(backend: &str, arguments: &[&str]) -> Scene {
    let scene = Scene::new(&[
        ("main.tf", &main(backend)),
        ("plumb.toml", STORE),
        ("dev.hcl", "bucket = \"b\"\nkey = \"dev\"\nsecret_key = \"canary\""),
        ("prod.json", r#"{"bucket": "b", "key": "prod"}"#),
    ]);
    scene.succeed(&[&["init", "-new-estate"], arguments].concat());
    scene.succeed(&["apply", "-auto-approve"]);
    scene
}

fn development() -> Scene {
    applied("backend \"s3\" {}", &["-backend-config=dev.hcl"])
}

#[test]
fn after_another_state_was_asked_for_no_command_takes_the_records() {
    let scene = development();
    scene.succeed(&["plan", "-destroy", "-out=plan"]);
    let output = scene.run(&["init", "-reconfigure", "-backend-config=prod.json"]);
    output.assert_refused(CHANGED);
    assert!(!output.stderr.contains("canary"), "{}", output.stderr);
    for command in [
        &["plan"][..],
        &["apply", "plan"],
        &["destroy", "-auto-approve"],
        &["state", "rm", "terraform_data.a"],
        &["output"],
        &["init"],
    ] {
        scene.run(command).assert_refused("-keep-records");
    }
    scene.succeed(&["init", "-backend-config=dev.hcl"]);
    scene.succeed(&["plan", "-detailed-exitcode"]);
}

#[test]
fn the_records_remember_what_a_fresh_checkout_does_not() {
    let scene = development();
    std::fs::remove_dir_all(scene.path().join(".terraform")).unwrap();
    scene
        .run(&["init", "-backend-config=dev.hcl", "-backend-config=key=prod"])
        .assert_refused(CHANGED);
}

#[test]
fn a_changed_block_is_refused_until_the_state_is_said_to_have_moved() {
    let site = Site::start_plain();
    let http = |query: &str| format!("backend \"http\" {{ address = {:?} }}", site.url(query));
    for (before, after) in [
        ("", "backend \"local\" { path = \"b\" }"),
        ("backend \"local\" { path = \"a\" }", "backend \"local\" { path = \"b\" }"),
        ("backend \"s3\" { key = \"a\" }", "backend \"azurerm\" { key = \"a\" }"),
        (
            "backend \"pg\" { conn_str = \"host=h dbname=a\" }",
            "backend \"pg\" { conn_str = \"host=h dbname=b\" }",
        ),
        (&*http("/?e=a"), &*http("/?e=b")),
        (
            "cloud {\n organization = \"o\"\n workspaces { name = \"a\" }\n}",
            "cloud {\n organization = \"o\"\n workspaces { name = \"b\" }\n}",
        ),
    ] {
        let scene = applied(before, &[]);
        scene.write("main.tf", main(after).as_bytes());
        scene.run(&["plan"]).assert_refused(CHANGED);
        scene.run(&["init"]).assert_refused(CHANGED);
        // Scripts pass these flags routinely, so they do not count as consent.
        scene.run(&["init", "-migrate-state", "-force-copy"]).assert_refused(CHANGED);
        scene.succeed(&["init", "-keep-records"]);
        scene.succeed(&["plan", "-detailed-exitcode"]);
    }
}

#[test]
fn credentials_may_change_and_the_block_may_go() {
    let scene = development();
    let note = scene.path().join(".terraform/plumb-backend/default.json");
    assert_eq!(note.metadata().unwrap().permissions().mode() & 0o777, 0o600);
    scene.succeed(&["init", "-backend-config=dev.hcl", "-backend-config=secret_key=new"]);
    scene.succeed(&["init", "-reconfigure"]);
    scene.write("main.tf", main("").as_bytes());
    scene.succeed(&["plan", "-detailed-exitcode"]);
    scene.run(&["init", "-backend-config=prod.json"]).assert_refused(CHANGED);
}

#[test]
fn an_address_in_the_environment_counts_without_its_password() {
    let scene = Scene::new(&[("main.tf", &main("backend \"http\" {}")), ("plumb.toml", STORE)]);
    let site = Site::start_plain();
    let apply = |address: &str| {
        let address = address.replace("HOST", &site.host());
        let variables = [("TF_HTTP_ADDRESS", &*address)];
        scene.run_with(&["apply", "-auto-approve", "-new-estate"], &variables, "")
    };
    for address in ["http://a:canary@HOST/dev", "http://a:new@HOST/dev?token=t"] {
        assert!(apply(address).stdout.contains("Apply complete"));
    }
    let output = apply("http://a:canary@HOST/prod");
    output.assert_refused(CHANGED);
    assert!(!output.stderr.contains("canary"), "{}", output.stderr);
}

#[test]
fn what_terraform_was_initialised_for_counts_too() {
    let scene = development();
    std::fs::remove_dir_all(scene.path().join(".terraform")).unwrap();
    let note = br#"{"backend": {"type": "s3", "config": {"bucket": "b", "key": "prod"}}}"#;
    scene.write(".terraform/terraform.tfstate", note);
    scene.run(&["plan"]).assert_refused(CHANGED);
    scene.succeed(&["init", "-backend-config=dev.hcl"]);
}

#[test]
fn estates_that_are_named_have_records_of_their_own() {
    let scene = development();
    let estates = "[estates.default]\ndirectory = \".\"\n[estates.prod]\ndirectory = \".\"\n";
    scene.write("plumb.toml", format!("{STORE}{estates}").as_bytes());
    scene.succeed(&["-estate=prod", "init", "-backend-config=prod.json", "-new-estate"]);
    assert!(scene.succeed(&["-estate=prod", "plan"]).stdout.contains("1 to add"));
    scene.succeed(&["-estate=default", "plan", "-detailed-exitcode"]);
    scene.run(&["-estate=default", "init", "-backend-config=prod.json"]).assert_refused(CHANGED);
}

#[test]
fn a_local_state_that_init_is_told_of_is_not_built_again() {
    let state = applied("", &[]).succeed(&["state", "pull"]).stdout;
    for backend in ["backend \"local\" {}", ""] {
        let scene = Scene::new(&[("main.tf", &main(backend)), ("dev.tfstate", &state)]);
        // An `init` with the wrong state must not tie the directory to that state.
        scene.succeed(&["init"]);
        scene.succeed(&["init", "-backend-config=path=./dev.tfstate"]);
        scene.run(&["apply", "-auto-approve"]).assert_refused("plumb migrate");
        scene.succeed(&["migrate"]);
        scene.succeed(&["plan", "-detailed-exitcode"]);
    }
}

#[test]
fn settings_that_cannot_be_read_are_refused() {
    let scene = development();
    scene.write("wrong.hcl", b"key = var.key");
    scene.run(&["init", "-backend-config=wrong.hcl"]).assert_refused("Variables not allowed");
    scene.run(&["init", "-backend-config=none.hcl"]).assert_refused("Failed to read file");
    scene.write(".terraform/plumb-backend/default.json", b"{\"backend\": \"canary\"}");
    let output = scene.run(&["plan"]);
    output.assert_refused("-reconfigure");
    assert!(!output.stderr.contains("canary"), "{}", output.stderr);
    scene.succeed(&["init", "-reconfigure"]);
}

#[test]
fn a_block_that_terraform_was_told_otherwise_of_is_not_guessed_at() {
    let state = applied("", &[]).succeed(&["state", "pull"]).stdout;
    let scene = Scene::new(&[
        ("main.tf", &main("backend \"local\" { path = \"a\" }")),
        ("a", &state),
        ("b", &state),
        (
            ".terraform/terraform.tfstate",
            r#"{"backend": {"type": "local", "config": {"path": "b"}}}"#,
        ),
    ]);
    scene.run(&["migrate"]).assert_refused(CHANGED);
    scene.run(&["init", "-backend-config=pth=b"]).assert_refused("Invalid backend configuration");
    scene.succeed(&["init", "-backend-config=path=b"]);
    assert!(scene.succeed(&["migrate"]).stdout.contains("Migrated b to"));
}

#[test]
fn workspaces_are_found_in_their_folder_and_follow_together() {
    let state = applied("", &[]).succeed(&["state", "pull"]).stdout;
    let block = |folder: &str| main(&format!("backend \"local\" {{ workspace_dir = {folder:?} }}"));
    let scene = Scene::new(&[
        ("main.tf", &block("all")),
        ("all/prod/terraform.tfstate", &state),
        (".terraform/environment", "prod"),
    ]);
    scene.run(&["apply", "-auto-approve"]).assert_refused("plumb migrate");
    scene.succeed(&["migrate"]);
    scene.succeed(&["workspace", "select", "default"]);
    scene.write("main.tf", block("moved").as_bytes());
    scene.succeed(&["init", "-keep-records"]);
    scene.succeed(&["workspace", "select", "prod"]);
    scene.succeed(&["plan", "-detailed-exitcode"]);
}
