//! The API starts the test runs of `plumb doctor -trial` only for the holder of a stored secret
//! (the grant), which permits nothing else.

use super::{GRACE, Scene, body, scene};
use run_api::{ApiRequest, ApiResponse};
use run_model::trial::{ESTATE, Grant, HEADER};
use run_store::stores::DeploymentStores;
use serde_json::{Value, json};
use test_environment::Nowhere;

/// No entry of `deployment.toml` names this principal.
const ADMINISTRATOR: &str = "arn:aws:iam::111122223333:user/administrator";
const NOW: i64 = 1_000_000;

impl Scene {
    async fn grant(&self, secret: &str, written: i64) {
        let project = &self.environment.project().unwrap();
        let stores =
            DeploymentStores { project, root: self.folder.path(), store_environment: &Nowhere };
        let settings = stores.settings().await.unwrap();
        run_store::trial::put_grant(&*settings, &Grant::new(secret, written)).await.unwrap();
    }

    async fn in_trial(&self, secret: &str, path: &str, body: Value) -> ApiResponse {
        let headers = [(HEADER.to_owned(), secret.to_owned())].into();
        self.answer(&ApiRequest { headers, ..self.request(ADMINISTRATOR, path, body) }).await
    }
}

#[tokio::test]
async fn only_the_secret_of_the_current_grant_starts_a_run() {
    let scene = scene().await;
    let create = || json!({"stage": "create"});
    assert_eq!(scene.in_trial("first", "/trial", create()).await.status, 403);
    scene.grant("first", NOW - 2 * 60 * 60).await;
    assert_eq!(scene.in_trial("first", "/trial", create()).await.status, 403, "it has expired");
    scene.grant("first", NOW).await;
    scene.grant("second", NOW).await;
    let stored = run_model::artifact::digest(b"second");
    for secret in ["first", "", &stored] {
        assert_eq!(scene.in_trial(secret, "/trial", create()).await.status, 403, "{secret}");
    }
    assert_eq!(scene.post(GRACE, "/trial", create()).await.status, 403);
    assert_eq!(scene.get(Some(GRACE), "/trial", None).await.status, 403);
    let headers = [(HEADER.to_owned(), "second".to_owned())].into();
    let anonymous =
        ApiRequest { headers, principal: None, ..scene.request("", "/trial", create()) };
    assert_eq!(scene.answer(&anonymous).await.status, 401);
    assert_eq!(scene.take_requests(), [""; 0]);

    assert_eq!(scene.in_trial("second", "/trial", create()).await.status, 202);
    assert_eq!(scene.take_requests().len(), 1);
}

#[tokio::test]
async fn a_grant_chooses_no_source_and_reaches_no_other_estate() {
    let scene = scene().await;
    scene.grant("secret", NOW).await;
    let started = json!({"estate": "network", "commit": "a".repeat(40), "apply": true});
    let run = body(&scene.post("ci", "/runs", started.clone()).await)["run"].take();
    let run = run.as_str().unwrap();
    scene.wait(run, "network").await;
    scene.take_requests();
    let approval = json!({"estate": "network", "plan_digest": super::DIGEST});
    for (path, sent, status) in [
        ("/trial", json!({"stage": "create", "bundle": ""}), 400),
        ("/runs", json!({"estate": ESTATE, "bundle": "", "apply": true}), 404),
        ("/runs", started, 404),
        (&format!("/runs/{run}/approve"), approval, 403),
        (&format!("/runs/{run}/cancel"), json!({"estate": "network"}), 403),
    ] {
        assert_eq!(scene.in_trial("secret", path, sent).await.status, status, "{path}");
    }
    assert_eq!(scene.take_requests(), [""; 0]);
}

#[tokio::test]
async fn a_principal_of_every_estate_neither_sees_nor_approves_a_trial() {
    let scene = scene().await;
    scene.grant("secret", NOW).await;
    let run =
        body(&scene.in_trial("secret", "/trial", json!({"stage": "create"})).await)["run"].take();
    let path = format!("/runs/{}", run.as_str().unwrap());
    assert_eq!(scene.get(Some(GRACE), &path, Some(ESTATE)).await.status, 403);
    assert_eq!(scene.get(Some(GRACE), &path, None).await.status, 404);
    let approval = json!({"estate": ESTATE, "plan_digest": super::DIGEST});
    assert_eq!(scene.post(GRACE, &format!("{path}/approve"), approval).await.status, 403);
    for path in ["/", "/estates", "/drift"] {
        let response = scene.page(GRACE, path, None).await;
        assert!(response.status == 200 && !response.body.contains(ESTATE), "{path}");
    }
}
