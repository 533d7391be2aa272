use super::{STATE, Scene, settings};
use backends::terraform::BackendSettings;
use serde_json::{Value as Json, json};
use std::os::unix::fs::PermissionsExt;

const BLOB: &str = "GET https://acme.blob.core.windows.net/states/net";
const LOGIN: &str = "POST https://login.microsoftonline.com/tenant/oauth2/v2.0/token";
const APPLICATION: [(&str, &str); 3] =
    [("ARM_TENANT_ID", "tenant"), ("ARM_CLIENT_ID", "client"), ("ARM_USE_AZUREAD", "true")];

fn backend(overrides: Json) -> BackendSettings {
    let usual = json!({ "storage_account_name": "acme", "container_name": "states", "key": "net" });
    settings("azurerm", usual, overrides)
}

fn scene() -> Scene {
    let scene = Scene::new();
    scene.respond(BLOB, 200, STATE);
    scene.respond(LOGIN, 200, r#"{"access_token":"entra"}"#);
    scene
}

#[tokio::test]
async fn a_key_comes_before_a_sas_token_and_that_before_entra() {
    let scene = scene();
    let backend = backend(json!({}));
    let credentials =
        [("ARM_ACCESS_KEY", "a2V5"), ("ARM_SAS_TOKEN", "?sig=s"), ("ARM_CLIENT_SECRET", "canary")];
    for (skipped, authorization) in ["SharedKey acme:", "", "Bearer entra"].into_iter().enumerate()
    {
        let variables = [&credentials[skipped..], &APPLICATION[..]].concat();
        assert_eq!(scene.read(&backend, &variables).await, Ok(true));
        assert!(scene.header(BLOB, "authorization").starts_with(authorization));
        assert_eq!(scene.request(BLOB).uri().query(), authorization.is_empty().then_some("sig=s"));
    }
    assert_eq!(scene.form(LOGIN)["scope"], "https://storage.azure.com/.default");
}

#[tokio::test]
async fn an_oidc_token_comes_from_a_file_aks_or_a_pipeline() {
    let scene = scene();
    let file = scene.write("oidc", "in-file\n");
    scene.respond("GET https://ci.test/?v=1&audience=api", 200, r#"{"value":"github"}"#);
    scene.respond("&api-version=7.1&serviceConnectionId=c", 200, r#"{"oidcToken":"pipelines"}"#);
    let github = [
        ("ACTIONS_ID_TOKEN_REQUEST_URL", "https://ci.test/?v=1"),
        ("ACTIONS_ID_TOKEN_REQUEST_TOKEN", "canary"),
    ];
    let pipelines =
        [("SYSTEM_OIDCREQUESTURI", "https://ado.test/"), ("SYSTEM_ACCESSTOKEN", "canary")];
    for (overrides, variables, assertion) in [
        (json!({ "use_oidc": true, "oidc_token_file_path": "oidc" }), &github[..], "in-file"),
        (
            json!({ "use_aks_workload_identity": true }),
            &[("AZURE_FEDERATED_TOKEN_FILE", &*file)][..],
            "in-file",
        ),
        (json!({ "use_oidc": true }), &github[..], "github"),
        (
            json!({ "use_oidc": true, "ado_pipeline_service_connection_id": "c" }),
            &pipelines[..],
            "pipelines",
        ),
    ] {
        scene.read(&backend(overrides), &[variables, &APPLICATION[..]].concat()).await.unwrap();
        assert_eq!(scene.form(LOGIN)["client_assertion"], assertion);
    }
}

#[tokio::test]
async fn the_azure_cli_supplies_the_token_and_the_subscription() {
    let scene = scene();
    let backend = backend(json!({ "resource_group_name": "g" }));
    scene.assert_refused(&backend, &[], "`az` cannot be started").await;

    let script = r#"#!/bin/sh
[ "$*" = "account get-access-token --output json --scope https://management.azure.com/.default" ] &&
echo '{"accessToken":"cli","subscription":"s"}'"#;
    let source = scene.write("az.txt", script);
    // Another thread's child could inherit a descriptor that this process has open for writing, and
    // keep the file busy.
    let az = scene.folder.path().join("az");
    assert!(std::process::Command::new("cp").arg(source).arg(&az).status().unwrap().success());
    std::fs::set_permissions(az, PermissionsExt::from_mode(0o755)).unwrap();
    let account = "https://management.azure.com/subscriptions/s/resourceGroups/g/providers/Microsoft.Storage/storageAccounts/acme";
    let endpoints =
        json!({ "primaryEndpoints": { "blob": "https://acme.blob.core.windows.net/" } });
    scene.respond(account, 200, json!({ "properties": endpoints }));
    scene.respond("/listKeys", 200, r#"{"keys":[{"permissions":"FULL","value":"a2V5"}]}"#);
    assert_eq!(scene.read(&backend, &[]).await, Ok(true));
    assert_eq!(scene.header("/listKeys", "authorization"), "Bearer cli");
}

#[tokio::test]
async fn unsupported_settings_and_credentials_are_refused_by_name() {
    let scene = scene();
    for (variable, says) in [
        (("ARM_USE_MSI", "1"), "use_msi"),
        (("ARM_CLIENT_CERTIFICATE_PATH", "canary"), "client_certificate_path"),
        (("ARM_CUSTOMER_PROVIDED_KEY", "canary"), "customer_provided_key"),
        (("ARM_ENVIRONMENT", "german"), "environment"),
        (("ARM_USE_CLI", "false"), "use_cli"),
        (("ARM_ACCESS_KEY", "canary!"), "base64"),
    ] {
        scene
            .assert_refused(&backend(json!({})), &[&APPLICATION[..], &[variable]].concat(), says)
            .await;
        assert!(scene.internet.requests.lock().unwrap().is_empty());
    }
    for name in ["ado_service_connection_id", "encryption_scope"] {
        scene.assert_refused(&backend(json!({ name: "canary" })), &APPLICATION, name).await;
    }
    scene.assert_refused(&backend(json!({})), &[], "resource_group_name").await;
}

#[tokio::test]
async fn only_a_missing_or_empty_blob_counts_as_no_state() {
    let scene = scene();
    let backend = backend(json!({ "access_key": "a2V5" }));
    for (status, body) in [(404, "code:BlobNotFound"), (200, "")] {
        scene.respond(BLOB, status, body);
        assert_eq!(scene.read(&backend, &[]).await, Ok(false));
    }
    for (status, code) in
        [(404, "ContainerNotFound"), (404, "ResourceNotFound"), (403, "AuthorizationFailure")]
    {
        scene.respond(BLOB, status, format!("code:{code}"));
        scene.assert_refused(&backend, &[], code).await;
    }
}

#[tokio::test]
async fn a_key_names_the_blob_that_terraform_wrote() {
    let scene = scene();
    let key = [("ARM_ACCESS_KEY", "a2V5")];
    for (given, listed, path) in [
        ("n%65t", "", "/states/net"),
        ("./net", "", "/states/net"),
        ("./net", "<Name>./net</Name>", "/states/.%2Fnet"),
    ] {
        scene.respond("GET ", 200, STATE);
        scene.respond("comp=list", 200, listing(listed));
        assert_eq!(scene.read(&backend(json!({ "key": given })), &key).await, Ok(true));
        assert_eq!(scene.request("GET ").uri().path(), path);
    }
}

#[tokio::test]
async fn workspaces_come_from_every_page_of_a_listing() {
    let scene = scene();
    let first = "\u{feff}<?xml version=\"1.0\" encoding=\"utf-8\"?><EnumerationResults><Blobs>\
        <Blob><Name>netenv:a&amp;lt;é&#x21;</Name><Properties/></Blob></Blobs>\
        <NextMarker>&#x32;</NextMarker></EnumerationResults>";
    scene.respond("comp=list", 200, first);
    scene.respond("marker=2", 200, listing("<Name>netenv:b</Name><NextMarker></NextMarker>"));
    let reader = scene.reader(&[("ARM_ACCESS_KEY", "a2V5")]);
    let workspaces = reader.workspaces(&backend(json!({}))).await.unwrap();
    assert_eq!(Vec::from_iter(workspaces), ["a&lt;é!", "b"]);

    for cut in ["", "<EnumerationResults><Blobs>", "<EnumerationResults><Name>netenv:"] {
        scene.respond("marker=2", 200, cut);
        let error = reader.workspaces(&backend(json!({}))).await.unwrap_err();
        assert!(error.to_string().contains("the list of blobs is not valid XML"), "{error}");
    }
}

fn listing(content: &str) -> String {
    format!("<EnumerationResults>{content}</EnumerationResults>")
}
