//! Backends whose server is throttling or failing.

use super::{STATE, Scene, holder, settings};
use serde_json::json;

const ADDRESS: &str = "https://ada:canary@states.test/app?token=canary";

fn sent(scene: &Scene, method: &str) -> usize {
    let requests = scene.internet.requests.lock().unwrap();
    requests.iter().filter(|request| request.method() == method).count()
}

#[tokio::test]
async fn every_backend_repeats_a_read_and_then_advises_trying_again() {
    for backend in [
        settings("http", json!({ "address": ADDRESS }), json!({})),
        settings("gcs", json!({ "bucket": "b", "access_token": "canary" }), json!({})),
    ] {
        for (status, attempts) in [(429, 7), (503, 5), (403, 1)] {
            let scene = Scene::new();
            scene.respond("GET", status, "");
            let error = scene.read(&backend, &[]).await.unwrap_err();
            assert_eq!(sent(&scene, "GET"), attempts, "{error}");
            assert_eq!(error.contains("try again"), attempts > 1, "{error}");
            let error = scene.reader(&[]).read(&backend, "default").await.unwrap_err();
            assert_eq!(error.is_transient(), attempts > 1, "{error}");
        }
    }
}

#[tokio::test]
async fn an_http_backend_repeats_no_lock_or_write_that_may_have_arrived() {
    let locks = json!({ "lock_address": ADDRESS, "unlock_address": ADDRESS });
    let backend = settings("http", json!({ "address": ADDRESS }), locks);
    for (status, attempts) in [(502, [1, 1, 5]), (429, [7, 7, 7])] {
        let scene = Scene::new();
        scene.respond("LOCK", status, "");
        scene.respond("POST", status, "");
        let state = scene.reader(&[]).open(&backend, "default", holder()).await.unwrap();
        state.lock().await.unwrap_err();
        state.write(STATE.into(), None).await.unwrap_err();
        state.unlock().await.unwrap_err();
        assert_eq!(["LOCK", "POST", "UNLOCK"].map(|method| sent(&scene, method)), attempts);
    }
}
