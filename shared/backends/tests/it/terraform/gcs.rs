use super::{STATE, Scene, settings};
use backends::terraform::BackendSettings;
use serde_json::{Value as Json, json};

const OBJECT: &str =
    "GET https://storage.googleapis.com/storage/v1/b/states/o/net%2Fdefault.tfstate?alt=media";
const TOKEN: (&str, &str) = ("GOOGLE_OAUTH_ACCESS_TOKEN", "canary");

fn backend(overrides: Json) -> BackendSettings {
    settings("gcs", json!({ "bucket": "states", "prefix": "net" }), overrides)
}

fn scene() -> Scene {
    let scene = Scene::new();
    scene.respond(OBJECT, 200, STATE);
    scene.respond("POST https://oauth2.googleapis.com/token", 200, r#"{"access_token":"user"}"#);
    scene.respond("POST https://sts.googleapis.com/v1/token", 200, r#"{"access_token":"pool"}"#);
    scene.respond(":generateAccessToken", 200, r#"{"accessToken":"account"}"#);
    scene
}

fn user(name: &str) -> String {
    json!({ "type": "authorized_user", "client_id": "i", "client_secret": "s", "refresh_token": name })
        .to_string()
}

fn federated(source: Json) -> Json {
    json!({
        "type": "external_account",
        "audience": "pool",
        "subject_token_type": "t",
        "credential_source": source,
    })
}

#[tokio::test]
async fn credentials_are_taken_in_terraforms_order() {
    let scene = scene();
    scene.write(".config/gcloud/application_default_credentials.json", user("gcloud"));
    scene.write("relative.json", user("backend"));
    let general = user("general");
    let application = scene.write("a.json", user("application"));
    let variables = [
        ("GOOGLE_BACKEND_CREDENTIALS", "relative.json"),
        ("GOOGLE_CREDENTIALS", &*general),
        ("GOOGLE_APPLICATION_CREDENTIALS", &*application),
    ];
    for (skipped, used) in ["backend", "general", "application", "gcloud"].into_iter().enumerate() {
        assert_eq!(scene.read(&backend(json!({})), &variables[skipped..]).await, Ok(true));
        assert_eq!(scene.form("/token")["refresh_token"], used);
        assert_eq!(scene.header(OBJECT, "authorization"), "Bearer user");
    }
    let configured = backend(json!({ "credentials": user("block") }));
    scene.read(&configured, &variables).await.unwrap();
    assert_eq!(scene.form("/token")["refresh_token"], "block");
    scene.read(&configured, &[TOKEN]).await.unwrap();
    assert_eq!(scene.header(OBJECT, "authorization"), "Bearer canary");
}

#[tokio::test]
async fn a_service_account_is_impersonated_through_its_delegates() {
    let scene = scene();
    let backend = backend(json!({ "impersonate_service_account_delegates": ["a@p"] }));
    scene.read(&backend, &[TOKEN, ("GOOGLE_IMPERSONATE_SERVICE_ACCOUNT", "b@p")]).await.unwrap();
    let url = "https://iamcredentials.googleapis.com/v1/projects/-/serviceAccounts/b@p:generateAccessToken";
    let body: Json = serde_json::from_slice(scene.request(url).body()).unwrap();
    assert_eq!(body["delegates"], json!(["projects/-/serviceAccounts/a@p"]));
    assert_eq!(scene.header(url, "authorization"), "Bearer canary");
    assert_eq!(scene.header(OBJECT, "authorization"), "Bearer account");
}

#[tokio::test]
async fn a_token_of_another_provider_or_an_aws_identity_is_exchanged() {
    let scene = scene();
    scene.write("oidc", "from-file\n");
    scene.respond("GET https://ci.test/oidc", 200, r#"{"value":"from-url"}"#);
    let format = json!({ "type": "json", "subject_token_field_name": "value" });
    for (source, subject) in [
        (json!({ "file": "oidc" }), "from-file"),
        (json!({ "url": "https://ci.test/oidc", "format": format }), "from-url"),
    ] {
        let backend = backend(json!({ "credentials": federated(source).to_string() }));
        scene.read(&backend, &[]).await.unwrap();
        assert_eq!(scene.form("sts.googleapis")["subject_token"], subject);
        assert_eq!(scene.header(OBJECT, "authorization"), "Bearer pool");
    }

    let mut aws = federated(json!({ "environment_id": "aws1" }));
    aws["service_account_impersonation_url"] = "https://iam.test/a:generateAccessToken".into();
    scene.read(&backend(json!({ "credentials": aws.to_string() })), &[]).await.unwrap();
    let subject = format!("it={}", scene.form("sts.googleapis")["subject_token"]);
    let (_, signed) = url::form_urlencoded::parse(subject.as_bytes()).next().unwrap();
    for part in [
        "https://sts.eu-west-1.amazonaws.com?Action=GetCallerIdentity",
        "/eu-west-1/sts/aws4_request, SignedHeaders=host;x-amz-date;x-goog-cloud-target-resource,",
    ] {
        assert!(signed.contains(part), "{signed}");
    }
    assert_eq!(scene.header(OBJECT, "authorization"), "Bearer account");
}

#[tokio::test]
async fn a_customer_key_is_sent_with_its_digest() {
    let scene = scene();
    let key = format!("{}=", "A".repeat(43));
    scene.read(&backend(json!({})), &[TOKEN, ("GOOGLE_ENCRYPTION_KEY", &key)]).await.unwrap();
    assert_eq!(scene.header(OBJECT, "x-goog-encryption-key"), key);
    let digest = scene.header(OBJECT, "x-goog-encryption-key-sha256");
    assert_eq!(digest, "Zmh6rfhivXdsj8GLjp+OIAiXFIVu4jOzkCpZHQ1fKSU=");
}

#[tokio::test]
async fn unsupported_settings_and_credentials_are_refused_by_name() {
    let scene = scene();
    let executable = federated(json!({ "executable": { "command": "canary" } })).to_string();
    for (overrides, says) in [
        (json!({}), "metadata server"),
        (json!({ "universe_domain": "example.test" }), "universe_domain"),
        (json!({ "credentials": "canary" }), "neither JSON nor"),
        (json!({ "credentials": r#"{"type":"gdch_service_account"}"# }), "gdch_service_account"),
        (json!({ "credentials": executable }), "executable"),
        (json!({ "encryption_key": "canary" }), "32 bytes"),
        (json!({ "encryption_key": "a", "kms_encryption_key": "b" }), "kms_encryption_key"),
    ] {
        scene.assert_refused(&backend(overrides), &[], says).await;
        assert!(scene.internet.requests.lock().unwrap().is_empty());
    }
    let sovereign = [TOKEN, ("GOOGLE_BACKEND_UNIVERSE_DOMAIN", "example.test")];
    scene.assert_refused(&backend(json!({})), &sovereign, "universe_domain").await;
    assert!(scene.internet.requests.lock().unwrap().is_empty());
    scene.read(&backend(json!({ "universe_domain": "googleapis.com" })), &[TOKEN]).await.unwrap();
}

#[tokio::test]
async fn a_state_is_absent_only_if_the_bucket_can_be_listed() {
    let scene = Scene::new();
    let backend = backend(json!({}));
    scene.assert_refused(&backend, &[TOKEN], "404").await;
    scene.respond("/o?prefix=", 403, r#"{"error":{"message":"no list"}}"#);
    scene.assert_refused(&backend, &[TOKEN], "no list").await;
    scene.respond("/o?prefix=", 200, "{}");
    assert_eq!(scene.read(&backend, &[TOKEN]).await, Ok(false));
}

#[tokio::test]
async fn the_endpoint_may_end_with_the_path_of_buckets() {
    let backend = backend(
        json!({ "storage_custom_endpoint": "https://storage.googleapis.com/storage/v1/b" }),
    );
    assert_eq!(scene().read(&backend, &[TOKEN]).await, Ok(true));
}
