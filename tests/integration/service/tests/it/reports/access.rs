//! Permissions that a repository's credentials lack, as `plumb doctor` reports them.

use super::rig::rig;
use crate::reports::hosts::served_by;
use async_trait::async_trait;
use aws_lc_rs::encoding::AsDer;
use aws_lc_rs::rsa::{KeyPair, KeySize};
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use project_settings::secrets::{Secret, SecretError, Secrets};
use run_model::deployment::Deployment;
use run_model::host_error::HostErrorKind;
use serde_json::json;
use std::sync::{Arc, LazyLock};
use test_environment::SetClock;
use test_runs::fake_host::{GITLAB, response};
use vcs::host::AccessGap;
use vcs::repository::RefKind;

#[tokio::test]
async fn a_developer_cannot_set_statuses_on_a_branch_that_only_maintainers_merge_to() {
    let rig = rig(GITLAB).await;
    let host =
        served_by(&rig.host, &rig.scene.environment).await.for_repository(GITLAB).await.unwrap();
    for (level, developers_can_merge, has_gap) in
        [(30, false, true), (30, true, false), (40, false, false)]
    {
        let branch = json!({"protected": true, "developers_can_merge": developers_can_merge});
        rig.host.json("branches/main", &branch);
        let access = json!({"project_access": null, "group_access": {"access_level": level}});
        rig.host.json("acme%2Finfra", &json!({"permissions": access}));
        let expected = Vec::from_iter(has_gap.then_some(AccessGap::ProtectedBranch));
        assert_eq!(host.access_gaps("main").await.unwrap(), expected);
    }
}

/// Every secret is the private key of a GitHub App.
pub(crate) struct AppKey;

#[async_trait]
impl Secrets for AppKey {
    async fn read(&self, _: &str) -> Result<Secret, SecretError> {
        static KEY: LazyLock<String> = LazyLock::new(|| {
            let key = KeyPair::generate(KeySize::Rsa2048).unwrap().as_der().unwrap();
            STANDARD.encode(key.as_ref())
        });
        Ok(Secret::new(format!("-----BEGIN KEY-----{}-----END KEY-----", *KEY)))
    }
}

#[tokio::test]
async fn an_app_that_delivers_pushes_needs_the_other_events_too() {
    let rig = rig(GITLAB).await;
    let name = "github.com/acme/infra";
    let mut hosts = served_by(&rig.host, &rig.scene.environment).await;
    let settings = format!("[repositories.'{name}']\napp = {{ id = 1, private_key = 'key' }}");
    hosts.deployment = Deployment::parse(&settings).unwrap().into();
    hosts.secrets = Arc::new(AppKey);
    let events = ["push", "pull_request", "merge_group"];
    rig.host.json("/installation", &json!({"id": 2, "events": events}));
    let gaps = hosts.app_gaps(name).await.unwrap();
    assert!(matches!(gaps[..], [AccessGap::AppEvent { permission: "Issues", .. }]), "{gaps:?}");
    rig.host.json("/installation", &json!({"id": 2, "events": []}));
    assert_eq!(hosts.app_gaps(name).await.unwrap(), []);
}

#[tokio::test]
async fn the_token_of_an_app_is_reused_until_it_is_old_or_refused() {
    let rig = rig(GITLAB).await;
    let name = "github.com/acme/infra";
    let mut hosts = served_by(&rig.host, &rig.scene.environment).await;
    let settings = format!("[repositories.'{name}']\napp = {{ id = 1, private_key = 'key' }}");
    hosts.deployment = Deployment::parse(&settings).unwrap().into();
    hosts.secrets = Arc::new(AppKey);
    let clock = Arc::new(SetClock::at(1_000_000));
    hosts.clock = clock.clone();
    rig.host.json("/installation", &json!({"id": 2}));
    rig.host.json("heads/a", &json!({"object": {"type": "commit", "sha": "a"}}));
    for _ in 0..4 {
        rig.host.once("access_tokens", response(201, &[], &json!({"token": "t"})));
    }
    let read = async || {
        hosts.for_repository(name).await.unwrap().commit_at(RefKind::Branch, "a").await.is_ok()
    };
    assert!(read().await && read().await);
    assert_eq!(rig.host.count("access_tokens"), 1);
    clock.advance(45 * 60);
    assert!(read().await && read().await);
    assert_eq!(rig.host.count("access_tokens"), 2);
    rig.host.once("heads/a", response(401, &[], &json!({})));
    assert!(!read().await && read().await);
    assert_eq!(rig.host.count("access_tokens"), 3);

    // A step asks for no token before it needs one, and a failure does not look like a lost branch.
    clock.advance(45 * 60);
    rig.host.once("/installation", response(404, &[], &json!({})));
    let host = hosts.retrying(name, 0).await.unwrap();
    let error = host.commit_at(RefKind::Branch, "a").await.unwrap_err();
    assert_eq!(error.kind, HostErrorKind::Forbidden);
    assert!(error.to_string().contains("Check that the app is installed"), "{error}");

    // A rate limit says nothing about the installation.
    let exhausted = [("x-ratelimit-remaining", "0")];
    rig.host.once("/installation", response(403, &exhausted, &json!({})));
    let error = host.commit_at(RefKind::Branch, "a").await.unwrap_err();
    assert_eq!(error.kind, HostErrorKind::Transient);
    assert!(!error.to_string().contains("installed"), "{error}");
}
