//! Runs of source archives that are uploaded.

use super::webhooks::delivery_of_push;
use super::{ADA, DEPLOYMENT, DIGEST, GRACE, body, scene};
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use engine_model::environment::identifiers::RunId;
use records::PutMode;
use run_model::artifact::digest;
use run_model::source::RunSource;
use run_store::stores::DeploymentStores;
use run_store::{artifact, keys};
use serde_json::json;
use test_environment::Nowhere;

#[tokio::test]
async fn a_bundle_is_kept_for_its_run_and_its_authors_do_not_approve_it() {
    let scene = scene().await;
    let mut request = json!({
        "estate": "network",
        "bundle": STANDARD.encode("files"),
        "apply": true,
        "authors": ["ada"],
        "request": "a",
    });
    let begun = body(&scene.post("ci", "/runs", request.clone()).await);
    assert_eq!(body(&scene.post("ci", "/runs", request.clone()).await), begun);
    request["bundle"] = json!(STANDARD.encode("others"));
    assert_eq!(scene.post("ci", "/runs", request).await.status, 409);

    let run = begun["run"].as_str().unwrap();
    let state = scene.state(run, "network").await;
    let RunSource::Bundle(kept) = &state.unverified_request().source else { panic!("{state:?}") };
    let stores = scene.environment.stores(&state.estate.0).await.unwrap();
    assert_eq!(artifact::get(&*stores.artifacts, kept).await.unwrap(), "files");
    scene.wait(run, "network").await;
    for (user, status) in [(ADA, 403), (GRACE, 202)] {
        let decision = json!({"estate": "network", "plan_digest": DIGEST});
        assert_eq!(
            scene.post(user, &format!("/runs/{run}/approve"), decision).await.status,
            status
        );
    }
}

#[tokio::test]
async fn what_may_not_be_uploaded_begins_nothing() {
    let scene = scene().await;
    let sha256 = digest(b"a");
    for (user, request, status) in [
        (ADA, json!({"estate": "network", "bundle": "YQ=="}), 403),
        ("ci", json!({"estate": "service", "bundle": "YQ=="}), 403),
        ("ci", json!({"estate": "network", "bundle": "?"}), 400),
        ("ci", json!({"estate": "network", "bundle": "YQ==", "commit": "a".repeat(40)}), 400),
        ("ci", json!({"estate": "network"}), 400),
        (ADA, json!({"estate": "network", "upload": sha256}), 403),
        ("ci", json!({"estate": "network", "upload": sha256}), 400),
        ("ci", json!({"estate": "network", "upload": "../bundles/a"}), 400),
        ("ci", json!({"estate": "network", "upload": sha256, "bundle": "YQ=="}), 400),
    ] {
        let answer = scene.post(user, "/runs", request).await;
        assert_eq!(answer.status, status, "{}", answer.body);
    }
    assert!(scene.take_requests().is_empty());
}

#[tokio::test]
async fn a_stack_with_little_memory_accepts_a_smaller_upload() {
    let mut scene = scene().await;
    let variables = &mut scene.environment.variables;
    variables.insert("AWS_LAMBDA_FUNCTION_MEMORY_SIZE".to_owned(), "512".to_owned());
    for (size, status) in [(64_u64 << 20, 200), ((64 << 20) + 1, 413)] {
        let request = json!({"estate": "network", "sha256": digest(b"a"), "size": size});
        let answer = scene.post("ci", "/uploads", request).await;
        assert_eq!(answer.status, status, "{}", answer.body);
    }
}

#[tokio::test]
async fn an_upload_is_refused_before_it_is_sent() {
    let scene = scene().await;
    let sha256 = digest(b"a");
    for (user, estate, sha256, size, status) in [
        ("ci", "network", &*sha256, 256_u64 << 20, 200),
        ("ci", "network", &sha256, (256 << 20) + 1, 413),
        ("ci", "network", &sha256, 1 << 32, 413),
        ("ci", "network", "../../settings/deployment.toml", 1, 400),
        ("ci", "service", &sha256, 1, 403),
        (ADA, "network", &sha256, 1, 403),
    ] {
        let request = json!({"estate": estate, "sha256": sha256, "size": size});
        let answer = scene.post(user, "/uploads", request).await;
        assert_eq!(answer.status, status, "{}", answer.body);
    }
}

#[tokio::test]
async fn a_digest_names_an_upload_only_for_its_uploader_and_its_estate() {
    let scene = scene().await;
    let others = "[principals.one]\nestates = ['*']\nactions = ['plan', 'upload']\n";
    let project = scene.environment.project().unwrap();
    let root = scene.folder.path();
    let stores = DeploymentStores { project: &project, root, store_environment: &Nowhere };
    let key = keys::deployment_settings().unwrap();
    let settings = format!("{DEPLOYMENT}{others}").into();
    stores.settings().await.unwrap().put(&key, settings, PutMode::Overwrite).await.unwrap();
    scene.post("one", "/runs", json!({"estate": "network", "bundle": "YQ=="})).await;
    for (user, estate, status) in
        [("one", "network", 202), ("one", "service", 400), ("ci", "network", 400)]
    {
        let request = json!({"estate": estate, "upload": digest(b"a")});
        let answer = scene.post(user, "/runs", request).await;
        assert_eq!(answer.status, status, "{}", answer.body);
    }
}

#[tokio::test]
async fn who_pushed_what_was_not_applied_does_not_approve_an_upload() {
    let scene = scene().await;
    let pushed = scene.answer(&delivery_of_push(&"a".repeat(40), &["network/main.tf"])).await;
    let pushed = RunId::from_stored(body(&pushed)["runs"][0].as_str().unwrap());
    scene.wait(pushed.as_str(), "network").await;
    let request = json!({"estate": "network", "bundle": "YQ==", "apply": true});
    let begun = body(&scene.post("ci", "/runs", request).await);
    let run = begun["run"].as_str().unwrap();
    scene.wait(run, "network").await;
    let decision = json!({"estate": "network", "plan_digest": DIGEST});
    assert_eq!(scene.post(ADA, &format!("/runs/{run}/approve"), decision).await.status, 403);
}
