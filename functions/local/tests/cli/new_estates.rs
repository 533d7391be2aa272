//! An estate without records is proven new or refused, and its first records go where other
//! checkouts find them.

use crate::handover::team::{OWN_STORE, Team};
use crate::scene::{Scene, flat};
use crate::stores::bucket;
use serde_json::json;
use test_servers::{BucketServer, ClusterServer, HttpBackend, Page, Site};

const THING: &str = "resource \"terraform_data\" \"a\" {}\n";
const STATE: &str =
    r#"{"version":4,"serial":1,"lineage":"l","outputs":{"o":{"value":"0","type":"string"}}}"#;
const APPLY: [&str; 2] = ["apply", "-auto-approve"];
const DECLARE: &str = "plumb init -new-estate";
const NO_STORE: &str = "No shared store";

fn configuration(kind: &str, settings: &str) -> String {
    format!("terraform {{\nbackend {kind:?} {{\n{settings}\n}}\n}}\n{THING}")
}

fn http(address: &str) -> String {
    configuration("http", &format!("address = {address:?}"))
}

fn checkout(main: &str, project: &str) -> Scene {
    Scene::new(&[("main.tf", main), ("plumb.toml", project)])
}

/// A 404 in the form that GitLab sends.
pub(crate) fn not_found(message: &str) -> Page {
    Page::json(json!({ "message": message }).to_string()).with_status(404)
}

/// A `gcs` backend whose bucket has no state, and lists `listing`.
fn gcs(site: &Site, bucket: &str, prefix: &str, listing: serde_json::Value) -> String {
    site.put(format!("/b/{bucket}/o"), Page::json(listing.to_string()));
    let endpoint = site.url("/");
    let settings = format!(
        "bucket = {bucket:?}\nprefix = {prefix:?}\naccess_token = \"t\"\nstorage_custom_endpoint = {endpoint:?}"
    );
    configuration("gcs", &settings)
}

fn kubernetes(server: &ClusterServer, namespace: &str) -> String {
    let config = server.kubeconfig();
    let settings =
        format!("secret_suffix = \"app\"\nnamespace = {namespace:?}\nconfig_path = {config:?}");
    configuration("kubernetes", &settings)
}

#[track_caller]
fn assert_named_before_the_flag(text: &str, workspace: &str) {
    let printed = flat(text);
    let name_position =
        printed.find(&format!("have a Terraform state: {workspace}.")).expect(&printed);
    assert!(printed.find(DECLARE).is_some_and(|advice| name_position < advice), "{printed}");
}

#[test]
fn a_backend_that_proves_that_it_has_no_state_needs_no_flag() {
    let site = Site::start_plain();
    let cluster = ClusterServer::start();
    let team = Team::s3("default", "");
    site.put("/gitlab", not_found("404 Not found"));
    site.put("/locked-once", Page::status(204));
    for main in [
        team.main_tf().replace("\"net\"", "\"new\"") + THING,
        gcs(&site, "shared", "app", json!({ "prefixes": ["other/"] })),
        gcs(&site, "own", "", json!({})),
        http(&site.url("/gitlab")),
        http(&site.url("/locked-once")),
        http(&site.url("/plain")),
        kubernetes(&cluster, "team"),
    ] {
        let scene = checkout(&main, OWN_STORE);
        assert!(!scene.succeed(&["init"]).stdout.contains("Warning"), "{main}");
        assert!(scene.succeed(&APPLY).stdout.contains("1 added"), "{main}");
    }
}

#[test]
fn a_response_that_may_hide_a_state_needs_the_flag() {
    let site = Site::start_plain();
    let cluster = ClusterServer::start();
    let closed = ClusterServer::start();
    site.put("/gitlab", not_found("404 Project Not Found"));
    closed.world.deny("get", "namespaces");
    let no_bucket = gcs(&site, "listed", "app", json!({})).replace("listed", "mistyped");
    for (main, reason) in [
        (http(&site.url("/gitlab")), "404 Not Found with an error page"),
        (gcs(&site, "shared", "", json!({ "prefixes": ["app/"] })), "gs://shared/app/"),
        (no_bucket, "could not be read"),
        (kubernetes(&cluster, "taem"), "does not exist"),
        (kubernetes(&closed, "team"), "may not exist"),
    ] {
        let scene = checkout(&main, OWN_STORE);
        scene.succeed(&["init"]);
        let refused = scene.run(&APPLY);
        refused.assert_refused(reason);
        refused.assert_refused(DECLARE);
        scene.succeed(&["init", "-new-estate"]);
        scene.succeed(&APPLY);
    }
}

#[test]
fn the_proof_is_repeated_until_there_are_records() {
    let site = Site::start_plain();
    let scene = checkout(&http(&site.url("/state")), OWN_STORE);
    scene.succeed(&["init"]);
    scene.succeed(&["plan"]);
    site.put("/state", Page::status(403));
    scene.run(&APPLY).assert_refused("could not be read");
}

#[test]
fn workspaces_that_have_a_state_are_named_first_and_an_empty_one_must_be_created() {
    let team = Team::s3("prod", "");
    let scene = checkout(&(team.main_tf() + THING), OWN_STORE);
    assert_named_before_the_flag(&scene.succeed(&["init"]).stdout, "prod");
    for command in ["plan", "migrate"] {
        assert_named_before_the_flag(&scene.run(&[command]).stderr, "prod");
    }
    let mistyped = scene.run_with(&APPLY, &[("TF_WORKSPACE", "prdo")], "");
    assert_named_before_the_flag(&mistyped.stderr, "prod");
    scene.succeed(&["workspace", "select", "-or-create", "pr-7"]);
    scene.succeed(&APPLY);
    assert_eq!(scene.succeed(&["workspace", "list"]).stdout, "  default\n* pr-7\n  prod\n\n");

    let only_default = Team::s3("default", "");
    let scene = checkout(&only_default.main_tf(), OWN_STORE);
    let mistyped = scene.run_with(&APPLY, &[("TF_WORKSPACE", "prod")], "");
    assert_named_before_the_flag(&mistyped.stderr, "default");

    let defined = format!("{OWN_STORE}[estates.net]\ndirectory = \".\"\nworkspace = \"live\"\n");
    let scene = checkout(&team.main_tf(), &defined);
    assert_named_before_the_flag(&scene.run(&["plan"]).stderr, "pr-7, prod");

    let scene =
        Scene::new(&[("main.tf", THING), ("terraform.tfstate.d/prod/terraform.tfstate", STATE)]);
    assert_named_before_the_flag(&scene.run(&["plan"]).stderr, "prod");
    scene.run(&["migrate"]).assert_refused("have a Terraform state: prod.");
    scene.succeed(&["init", "-new-estate"]);
    scene.succeed(&["plan"]);
}

#[test]
fn a_mistyped_workspace_is_not_new_next_to_one_that_never_had_a_state() {
    let site = Site::start_plain();
    let scene = checkout(&gcs(&site, "states", "app", json!({})), OWN_STORE);
    assert_eq!(scene.run_with(&APPLY, &[("TF_WORKSPACE", "prod")], "").code, 0);
    for workspace in ["prdo", "default"] {
        let output = scene.run_with(&APPLY, &[("TF_WORKSPACE", workspace)], "");
        output.assert_refused("\"prod\" has records");
    }
    scene.succeed(&["workspace", "new", "qa"]);
    scene.succeed(&APPLY);
}

#[test]
fn a_renamed_estate_that_never_had_a_state_is_not_new() {
    let server = HttpBackend::start();
    let store = tempfile::tempdir().unwrap();
    let job = |name: &str, main: &str| {
        let path = store.path();
        checkout(
            main,
            &format!("[store.dir]\npath = {path:?}\n[estates.{name}]\ndirectory = \".\"\n"),
        )
    };
    let main = http(server.address());
    job("old", &main).succeed(&APPLY);
    job("unrelated", &http(HttpBackend::start().address())).succeed(&APPLY);
    let renamed = job("new", &main);
    let from = "-from=plumb.toml";
    renamed.run(&APPLY).assert_refused(&format!("migrate-store {from} -from-estate=old"));
    renamed.succeed(&["migrate-store", from, "-from-estate=old"]);
    renamed.succeed(&["plan", "-detailed-exitcode"]);
}

#[test]
fn the_first_records_of_a_shared_backend_stay_in_a_checkout_only_on_request() {
    let server = HttpBackend::start();
    let scene = Scene::new(&[("main.tf", &http(server.address())), ("pulled", STATE)]);
    for command in ["init", "plan"] {
        assert!(scene.succeed(&[command]).stdout.contains(NO_STORE));
    }
    for command in [
        &APPLY[..],
        &["init", "-new-estate"],
        &["apply", "-auto-approve", "-new-estate"],
        &["plan", "-out=plan", "-new-estate"],
        &["import", "terraform_data.a", "id"],
        &["state", "push", "pulled"],
        &["workspace", "new", "-state=pulled", "other"],
        &["migrate", "-state=pulled"],
    ] {
        scene.run(command).assert_refused(NO_STORE);
    }
    assert!(!scene.path().join(".plumb/records").exists());
    scene.write("plumb.toml", OWN_STORE.as_bytes());
    assert_eq!(scene.succeed(&APPLY).stderr, "");

    // An earlier release left the same records without being asked to.
    scene.write("plumb.toml", b"");
    for command in [&["init"][..], &["plan", "-out=plan"], &["apply", "plan"]] {
        assert!(scene.succeed(command).stderr.contains("only in this checkout"), "{command:?}");
    }
}

#[test]
fn a_failed_request_does_not_let_a_migration_into_the_checkout() {
    let site = Site::start_plain();
    let main = gcs(&site, "states", "app", json!({}));
    site.put("/b/states/o", Page::status(403));
    let scene = Scene::new(&[("main.tf", &main), ("pulled", STATE)]);
    scene.run(&["migrate", "-state=pulled"]).assert_refused(NO_STORE);
}

#[test]
fn records_move_to_a_store_in_which_another_job_has_only_planned() {
    let server = BucketServer::start();
    let scene = checkout(THING, "");
    let job = checkout(THING, &bucket(&server, ""));
    scene.succeed(&APPLY);
    job.succeed(&["init"]);
    job.succeed(&["plan", "-out=plan"]);
    scene.write("plumb.toml", bucket(&server, "").as_bytes());
    scene.succeed(&["migrate-store", "-from=.plumb"]);
    scene.succeed(&["plan", "-detailed-exitcode"]);
    assert_ne!(job.run(&["apply", "plan"]).code, 0);
    job.succeed(&["plan", "-detailed-exitcode"]);
}
