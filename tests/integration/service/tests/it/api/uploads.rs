//! Runs of source archives that are uploaded with the request.

use super::webhooks::delivery_of_push;
use super::{ADA, DIGEST, GRACE, body, scene};
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use engine_model::environment::identifiers::RunId;
use run_api::LARGEST_UPLOAD;
use run_model::source::RunSource;
use run_store::artifact;
use serde_json::json;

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
    let large = STANDARD.encode(vec![0; LARGEST_UPLOAD + 1]);
    for (user, request, status) in [
        (ADA, json!({"estate": "network", "bundle": "YQ=="}), 403),
        ("ci", json!({"estate": "service", "bundle": "YQ=="}), 403),
        ("ci", json!({"estate": "network", "bundle": "?"}), 400),
        ("ci", json!({"estate": "network", "bundle": "YQ==", "commit": "a".repeat(40)}), 400),
        ("ci", json!({"estate": "network"}), 400),
        ("ci", json!({"estate": "network", "bundle": large}), 413),
    ] {
        let answer = scene.post(user, "/runs", request).await;
        assert_eq!(answer.status, status, "{}", answer.body);
    }
    assert!(scene.take_requests().is_empty());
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
