//! How the `s3` backend finds its server, and what `plumb` does if a server fails.

use crate::scene::{CommandOutput, Scene, flat};
use std::sync::atomic::{AtomicBool, Ordering};
use test_servers::{Answer, BucketServer, Page, ProxyServer, Site};

const STATE: &str = r#"{"version":4,"terraform_version":"1.15.5","serial":1,"lineage":"l","resources":[],
    "outputs":{"name":{"value":"shop","type":"string"}}}"#;

/// A root module that reads the state `app` of an `s3` backend with these further settings.
fn reader(settings: &str) -> Scene {
    let main = format!(
        r#"data "terraform_remote_state" "app" {{
  backend = "s3"
  config = {{
    bucket         = "records"
    key            = "app"
    region         = "us-east-1"
    use_path_style = true
    {settings}
  }}
}}
output "name" {{ value = data.terraform_remote_state.app.outputs.name }}
"#
    );
    Scene::new(&[("main.tf", &main)])
}

fn bucket() -> BucketServer {
    let server = BucketServer::start();
    server.put("app", STATE);
    server
}

/// Any request that misses its endpoint goes to a proxy without routes.
fn plan(scene: &Scene, variables: &[(&str, &str)]) -> CommandOutput {
    let proxy = ProxyServer::start().url("");
    scene.run_with(&["plan"], &[&[("HTTPS_PROXY", &*proxy)][..], variables].concat(), "")
}

#[track_caller]
fn assert_read(output: &CommandOutput) {
    assert!(
        output.code == 0 && output.stdout.contains("shop"),
        "{}\n{}",
        output.stdout,
        output.stderr
    );
}

#[test]
fn the_s3_backend_takes_its_endpoint_from_the_first_variable_that_is_set() {
    let server = bucket();
    let other = BucketServer::start();
    let right = server.endpoint();
    let wrong = other.endpoint();
    let scene = reader("");
    assert_read(&plan(&scene, &[("AWS_S3_ENDPOINT", &right), ("AWS_ENDPOINT_URL", &wrong)]));
    assert_read(&plan(&scene, &[("AWS_ENDPOINT_URL_S3", &right), ("AWS_S3_ENDPOINT", &wrong)]));
    let scene = reader(&format!("endpoints = {{ s3 = {right:?} }}"));
    let variables = [("AWS_ENDPOINT_URL_S3", &*wrong), ("AWS_USE_FIPS_ENDPOINT", "true")];
    assert_read(&plan(&scene, &variables));
    assert!(other.take_received().is_empty());
}

#[test]
fn the_s3_backend_refuses_a_variable_by_name_if_terraform_would_use_it() {
    let endpoint = bucket().endpoint();
    let plan_with = |scene: &Scene, extra_variables: &[(&str, &str)]| {
        plan(scene, &[&[("AWS_ENDPOINT_URL_S3", &*endpoint)][..], extra_variables].concat())
    };
    let output = plan_with(&reader("encrypt = true"), &[("AWS_SSE_CUSTOMER_KEY", "canary")]);
    output.assert_refused("AWS_SSE_CUSTOMER_KEY");
    assert!(!output.stderr.contains("canary"), "{}", output.stderr);
    let scene = reader("");
    plan_with(&scene, &[("AWS_ACCESS_KEY_ID", ""), ("AWS_SHARED_CONFIG_FILE", "config")])
        .assert_refused("Set AWS_CONFIG_FILE");
    assert_read(&plan_with(
        &scene,
        &[("AWS_SSE_CUSTOMER_KEY", "x"), ("AWS_SHARED_CONFIG_FILE", "x")],
    ));
}

#[test]
fn the_s3_backend_follows_the_proxy_rules_and_trusts_aws_ca_bundle() {
    // As everywhere else, this machine is reached directly.
    let proxy = ProxyServer::start();
    let endpoint = bucket().endpoint();
    let scene = reader("");
    assert_read(&plan(
        &scene,
        &[("AWS_ENDPOINT_URL_S3", &endpoint), ("HTTP_PROXY", &proxy.url(""))],
    ));
    assert!(proxy.take_visits().is_empty());

    let site = Site::start();
    site.put("/records/app", Page::json(STATE));
    let output = plan(&scene, &[("AWS_ENDPOINT_URL_S3", &site.url(""))]);
    output.assert_refused("SSL_CERT_FILE");
    assert!(!flat(&output.stderr).contains("try again"), "{}", output.stderr);
    scene.write("ca.pem", site.certificate().as_bytes());
    assert_read(&plan(
        &scene,
        &[("AWS_ENDPOINT_URL_S3", &site.url("")), ("AWS_CA_BUNDLE", "ca.pem")],
    ));
}

#[test]
fn the_s3_backend_outlasts_throttling_and_names_a_server_that_does_not_recover() {
    let server = bucket();
    let scene = reader("");
    let endpoint = server.endpoint();
    let is_throttling = AtomicBool::new(true);
    server.intercept(move |request| {
        (request.key == "app" && is_throttling.swap(false, Ordering::SeqCst))
            .then(Answer::slow_down)
    });
    assert_read(&plan(&scene, &[("AWS_ENDPOINT_URL_S3", &endpoint)]));

    server.intercept(|request| {
        let mut answer = Answer::slow_down();
        answer.headers.push(("retry-after", "3600".to_owned()));
        (request.key == "app").then_some(answer)
    });
    server.take_received();
    let output = plan(&scene, &[("AWS_ENDPOINT_URL_S3", &endpoint)]);
    output.assert_refused("try again later");
    assert!(
        flat(&output.stderr).contains(endpoint.trim_start_matches("http://")),
        "{}",
        output.stderr
    );
    assert_eq!(server.take_received().iter().filter(|request| request.key == "app").count(), 1);
}

#[test]
fn an_outage_of_the_backend_is_no_reason_to_declare_a_new_estate() {
    let site = Site::start_plain();
    site.put("/state", Page::status(503).with_header("retry-after", "3600"));
    let address = site.url("/state");
    let main =
        format!("terraform {{\n  backend \"http\" {{\n    address = {address:?}\n  }}\n}}\n");
    let scene = Scene::new(&[("main.tf", &main)]);
    scene.run(&["init"]);
    let output = scene.run(&["plan"]);
    output.assert_refused("try again later");
    assert!(!output.stderr.contains("-new-estate"), "{}", output.stderr);
}

#[test]
fn an_unreachable_store_is_named_with_the_cause_and_without_secrets() {
    let project = "[estates.app]\ndirectory = \".\"\n[store.s3]\nbucket = \"records\"\nregion = \"us-east-1\"\nendpoint = \"http://s3.test\"\npath_style = true\n";
    let scene = Scene::new(&[("main.tf", "output \"a\" { value = 1 }\n"), ("plumb.toml", project)]);
    // The proxy has no route to the server.
    let proxy = ProxyServer::start();
    let output = scene.run_with(&["output"], &[("HTTP_PROXY", &proxy.url("ada:canary@"))], "");
    for words in ["s3.test", "502", "try again"] {
        output.assert_refused(words);
    }
    assert!(!output.stderr.contains("canary"), "{}", output.stderr);
}

#[test]
fn a_throttled_store_next_to_the_state_is_named_and_is_no_reason_to_declare_a_new_estate() {
    let server = bucket();
    server.intercept(|request| {
        let mut answer = Answer::slow_down();
        answer.headers.push(("retry-after", "3600".to_owned()));
        (request.key != "app").then_some(answer)
    });
    let main = r#"terraform {
  backend "s3" {
    bucket         = "records"
    key            = "app"
    region         = "us-east-1"
    use_path_style = true
  }
}
"#;
    let project = "[estates.app]\ndirectory = \".\"\n[store.dir]\npath = \"store\"\n";
    let scene = Scene::new(&[("main.tf", main), ("plumb.toml", project)]);
    let endpoint = server.endpoint();
    let output = plan(&scene, &[("AWS_ENDPOINT_URL_S3", &endpoint)]);
    output.assert_refused("Try again later");
    output.assert_refused(endpoint.trim_start_matches("http://"));
    assert!(!output.stderr.contains("-new-estate"), "{}", output.stderr);
}

#[test]
fn a_slow_credential_process_runs_once_for_all_stores() {
    let server = bucket();
    let scene = reader("");
    let main = String::from_utf8(scene.read("main.tf")).unwrap();
    let second = main.replace("\"app\" {", "\"second\" {").replace("\"name\"", "\"second\"");
    scene.write("second.tf", second.as_bytes());
    scene.write("keys", br#"{"Version": 1, "AccessKeyId": "a", "SecretAccessKey": "s"}"#);
    // The SDK's own limit is about six seconds, which is too short for typing a code.
    scene.write("program", b"echo >>starts; /bin/sleep 7; /bin/cat keys\n");
    scene.write(".aws/config", b"[default]\ncredential_process = /bin/sh program\n");
    let endpoint = server.endpoint();
    assert_read(&plan(&scene, &[("AWS_ENDPOINT_URL", &endpoint), ("AWS_ACCESS_KEY_ID", "")]));
    assert_eq!(scene.read("starts").len(), 1);
}
