//! In a run, the settings of a commit reach neither the deployment's files nor its credentials.

use super::{STATE, Scene, holder, settings};
use backends::remote_state::StateFiles;
use backends::terraform::BackendSettings;
use providers::https::ConnectionSettings;
use providers::{RemoteStateReader, RemoteStateRequest};
use serde_json::{Value as Json, json};
use std::collections::BTreeMap;
use std::sync::Arc;
use values::Value;

const ENDPOINT: &str = "https://other.test/storage/v1/";
const APPLICATION: [(&str, &str); 4] = [
    ("ARM_TENANT_ID", "t"),
    ("ARM_CLIENT_ID", "c"),
    ("ARM_USE_AZUREAD", "true"),
    ("ARM_USE_OIDC", "true"),
];

fn run() -> Scene {
    let scene = Scene { deployed: Some(BTreeMap::new()), ..Scene::new() };
    scene.respond("GET ", 200, STATE);
    scene.respond("POST ", 200, r#"{"access_token":"granted"}"#);
    scene
}

fn gcs(overrides: Json) -> BackendSettings {
    settings("gcs", json!({ "bucket": "b" }), overrides)
}

fn azure(overrides: Json) -> BackendSettings {
    settings(
        "azurerm",
        json!({ "storage_account_name": "a", "container_name": "c", "key": "k" }),
        overrides,
    )
}

async fn assert_nothing_sent(
    scene: &Scene,
    backend: &BackendSettings,
    variables: &[(&str, &str)],
    says: &str,
) {
    scene.assert_refused(backend, variables, says).await;
    assert!(scene.internet.requests.lock().unwrap().is_empty());
}

#[tokio::test]
async fn a_commit_names_only_its_own_files() {
    let scene = run();
    let machine = Scene::new();
    let outside = machine.write("key", format!("{}=", "A".repeat(43)));
    let backend = azure(json!({ "oidc_token_file_path": outside }));
    assert_nothing_sent(&scene, &backend, &APPLICATION, "outside the repository").await;
    let with_token_file = [&APPLICATION[..], &[("ARM_OIDC_TOKEN_FILE_PATH", &*outside)]].concat();
    assert_eq!(scene.read(&backend, &with_token_file).await, Ok(true));

    let key = |path: &str| gcs(json!({ "access_token": "t", "encryption_key": path }));
    assert_nothing_sent(&scene, &key(&outside), &[], "32 bytes").await;
    scene.write("key", format!("{}=", "A".repeat(43)));
    assert_eq!(scene.read(&key("key"), &[]).await, Ok(true));

    let federated = json!({ "type": "external_account", "audience": "a", "subject_token_type": "t",
        "credential_source": { "file": outside } });
    let nested = json!({ "type": "impersonated_service_account", "source_credentials": federated });
    for credentials in [federated.to_string(), scene.write("nested.json", nested)] {
        let backend = gcs(json!({ "credentials": credentials }));
        assert_nothing_sent(&scene, &backend, &[], "cannot come from a commit").await;
    }
    let credentials_json = federated.to_string();
    assert_eq!(
        scene.read(&gcs(json!({})), &[("GOOGLE_CREDENTIALS", &credentials_json)]).await,
        Ok(true)
    );
}

#[tokio::test]
async fn a_host_that_a_commit_names_gets_only_that_commits_credentials() {
    let mut scene = run();
    let custom = gcs(json!({ "storage_custom_endpoint": ENDPOINT }));
    let token = ("GOOGLE_OAUTH_ACCESS_TOKEN", "canary");
    let with_own_token = gcs(json!({ "storage_custom_endpoint": ENDPOINT, "access_token": "own" }));
    for (backend, variable) in [
        (&custom, token),
        (&custom, ("GOOGLE_APPLICATION_CREDENTIALS", "file")),
        (&with_own_token, ("GOOGLE_ENCRYPTION_KEY", "canary")),
        (&azure(json!({ "metadata_host": "other.test" })), ("ARM_CLIENT_SECRET", "canary")),
        (&azure(json!({ "oidc_request_url": ENDPOINT })), ("ARM_OIDC_REQUEST_TOKEN", "canary")),
    ] {
        let variables = [&APPLICATION[..], &[variable]].concat();
        assert_nothing_sent(&scene, backend, &variables, "comes from the commit").await;
    }
    assert_eq!(scene.read(&with_own_token, &[token]).await, Ok(true));
    let opened = scene.reader(&[]).open(&with_own_token, "default", holder()).await;
    assert!(opened.is_err_and(|error| error.to_string().contains("would receive the state")));

    let deployed = [("storage_custom_endpoint", ENDPOINT), ("token", "canary")];
    scene.deployed = Some(deployed.map(|(name, value)| (name.to_owned(), value.to_owned())).into());
    assert_eq!(scene.read(&custom, &[token]).await, Ok(true));
    let remote =
        json!({ "hostname": "other.test", "organization": "o", "workspaces": { "name": "n" } });
    let remote = settings("remote", remote, json!({ "token": "canary" }));
    assert_nothing_sent(&scene, &remote, &[], "comes from the commit").await;
}

#[tokio::test]
async fn a_remote_state_gets_the_http_password_only_on_the_deployments_server() {
    let scene = run();
    let reader = scene.reader(&[
        ("TF_HTTP_ADDRESS", "https://states.test/own"),
        ("TF_HTTP_USERNAME", "ada"),
        ("TF_HTTP_PASSWORD", "canary"),
    ]);
    let states = StateFiles::new(Arc::new(language::files::Memory::new())).with_backends(reader);
    for (address, is_sent) in [("https://states.test/net", true), ("https://other.test/net", false)]
    {
        let config = Value::object([("address", Value::string(address))]);
        let request =
            RemoteStateRequest { backend: "http".into(), workspace: "default".into(), config };
        states.outputs(request).await.unwrap();
        assert_eq!(scene.header(address, "authorization").starts_with("Basic "), is_sent);
    }
}

#[tokio::test]
async fn a_commit_cannot_weaken_the_connection_of_an_http_backend() {
    let http =
        |overrides| settings("http", json!({ "address": "https://states.test/own" }), overrides);
    let mut scene = run();
    let unverified = http(json!({ "skip_cert_verification": true }));
    assert_nothing_sent(&scene, &unverified, &[], "comes from the commit").await;

    let site = test_servers::Site::start();
    let private = http(json!({ "client_ca_certificate_pem": site.certificate() }));
    let password = ("TF_HTTP_PASSWORD", "canary");
    assert_nothing_sent(&scene, &private, &[password], "comes from the commit").await;
    assert_eq!(scene.read(&private, &[]).await, Ok(true));
    let authority = ("TF_HTTP_CLIENT_CA_CERTIFICATE_PEM", site.certificate());
    assert_eq!(scene.read(&private, &[password, authority]).await, Ok(true));

    scene.deployed = Some([("skip_cert_verification".into(), "true".into())].into());
    assert_eq!(scene.read(&unverified, &[]).await, Ok(true));
}

#[tokio::test]
async fn only_the_cli_reads_a_remote_state_over_plain_http() {
    for (scene, is_allowed) in [(run(), false), (Scene { deployed: None, ..run() }, true)] {
        let files = StateFiles::new(Arc::new(language::files::Memory::new()));
        let config = Value::object([("address", Value::string("http://other.test/net"))]);
        let request =
            RemoteStateRequest { backend: "http".into(), workspace: "default".into(), config };
        files.with_backends(scene.reader(&[])).outputs(request).await.unwrap();
        let sent = scene.request("other.test");
        let connection = sent.extensions().get::<ConnectionSettings>().unwrap();
        assert_eq!(connection.allows_plain_http, is_allowed);
    }
}
