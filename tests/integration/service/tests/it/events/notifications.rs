//! The webhook's notifications about drift checks that are not part of a scan, and about automatic
//! reverts.

use super::{DEPLOYMENT, Fixture, group, put_settings};
use crate::as_run;
use async_trait::async_trait;
use aws_config::SdkConfig;
use bytes::Bytes;
use http::{Request, Response};
use project_settings::secrets::{Secret, SecretError, Secrets};
use providers::https::{Https, HttpsError};
use run_control::notify::{Outbox, Report};
use run_model::reference::Outcome;
use run_model::run::StoredRun;
use serde_json::{Value, json};
use std::sync::{Arc, Mutex};
use vcs::host::RepositoryHosts;
use views::findings::{Finding, FindingKind};

#[derive(Default)]
struct Endpoint(Mutex<Vec<Value>>);

#[async_trait]
impl Https for Endpoint {
    async fn send(&self, request: Request<Bytes>, _: u64) -> Result<Response<Bytes>, HttpsError> {
        self.0.lock().unwrap().push(serde_json::from_slice(request.body()).unwrap());
        Ok(Response::default())
    }
}

#[async_trait]
impl Secrets for Endpoint {
    async fn read(&self, name: &str) -> Result<Secret, SecretError> {
        Ok(Secret::new(name))
    }
}

impl Fixture {
    /// The estate `network` has groups 1 and 2, and the deployment has a webhook.
    pub(super) async fn with_webhook() -> Fixture {
        let fixture = Fixture::new(&[group(1), group(2)]).await;
        let webhook = "[notifications]\nwebhook = { url = 'https://hooks.example', secret = 's' }";
        let settings =
            DEPLOYMENT.replace("[estates.service]", "auto_revert = true\n[estates.service]");
        put_settings(&fixture.scene.environment, &format!("{settings}{webhook}")).await;
        fixture
    }
}

/// The messages to the webhook about a run that has ended.
pub(super) async fn messages(fixture: &Fixture, run: &StoredRun) -> Vec<Value> {
    let environment = &fixture.scene.environment;
    let endpoint = Arc::new(Endpoint::default());
    let hosts = RepositoryHosts {
        app_tokens: Default::default(),
        deployment: environment.deployment().await.unwrap(),
        secrets: endpoint.clone(),
        https: endpoint.clone(),
        clock: fixture.clock.clone(),
    };
    let outbox = Outbox::open(environment, &hosts).await.unwrap();
    let state = fixture.scene.state(&run.reference()).await;
    for notifier in outbox.recipients(&SdkConfig::builder().build(), &as_run(&state)).await {
        notifier
            .unwrap()
            .notify(&Report::from_run(&as_run(&state), String::new(), None))
            .await
            .unwrap();
    }
    std::mem::take(&mut endpoint.0.lock().unwrap())
}

#[tokio::test]
async fn the_webhook_hears_only_of_new_and_resolved_findings() {
    let fixture = Fixture::with_webhook().await;
    let port = [Finding::new(FindingKind::Deleted, &group(1).0, None, 0)];
    for (findings, expected) in [
        (&[][..], json!([])),
        (&port, json!([["network", 1, 1, 0]])),
        (&port, json!([])),
        (&[], json!([["network", 0, 0, 1]])),
    ] {
        let fields = ["checked_estate", "drifted", "new_findings", "resolved_findings"];
        fixture.send(&[fixture.opened_port(1)]).await;
        let check = fixture.next_check().await.unwrap();
        fixture.finds(&check, findings).await;
        let messages = messages(&fixture, &check).await;
        let counts = messages.iter().map(|message| json!(fields.map(|field| &message[field])));
        assert_eq!(Value::from_iter(counts), expected);
    }
}

#[tokio::test]
async fn the_findings_of_a_requested_check_reach_the_webhook() {
    let fixture = Fixture::with_webhook().await;
    fixture.request("ci", "POST /estates/network/drift", String::new()).await;
    let check = fixture.next_check().await.unwrap();
    fixture.finds(&check, &[Finding::new(FindingKind::Deleted, &group(1).0, None, 0)]).await;
    let sent = messages(&fixture, &check).await;
    assert_eq!(Vec::from_iter(sent.iter().map(|message| &message["new_findings"])), [1]);
}

#[tokio::test]
async fn a_failed_automatic_revert_has_both_its_trigger_and_its_error_code() {
    let fixture = Fixture::with_webhook().await;
    fixture.send(&[fixture.opened_port(1)]).await;
    let port = Finding::new(FindingKind::Changed, &group(1).0, Some("ingress"), 0);
    fixture.finds(&fixture.next_check().await.unwrap(), &[port]).await;
    let revert = fixture.next_check().await.unwrap();
    fixture.end(&revert.reference(), Outcome::Failed, Some("plan")).await;
    let message = &messages(&fixture, &revert).await[0];
    let fields = ["estate", "trigger", "code"].map(|field| &message[field]);
    assert_eq!(fields, ["network", "auto_revert", "plan"]);
}
