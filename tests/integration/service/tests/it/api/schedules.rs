//! Estates with their own schedule of drift checks.

use super::{Scene, Vault, scene};
use records::{Key, PutMode};
use run_api::Api;
use run_model::deployment::Deployment;
use run_store::stores::DeploymentStores;
use std::collections::BTreeSet;
use test_environment::Nowhere;

const SCHEDULED: &str = r#"
[repositories."github.com/acme/infra"]
[estates]
often   = { repository = "github.com/acme/infra", schedule = "rate(1 minute)" }
hourly  = { repository = "github.com/acme/infra", schedule = "rate(1 hour)" }
hourly2 = { repository = "github.com/acme/infra", schedule = "rate(1 hour)" }
morning = { repository = "github.com/acme/infra", schedule = "cron(2 6 * * ? *)" }
default = { repository = "github.com/acme/infra" }
"#;

async fn scheduled() -> Scene {
    let scene = scene().await;
    let project = &scene.environment.project().unwrap();
    let root = scene.folder.path();
    let settings = DeploymentStores { project, root, store_environment: &Nowhere }.settings().await;
    let key = Key::new("deployment.toml").unwrap();
    settings.unwrap().put(&key, SCHEDULED.into(), PutMode::Overwrite).await.unwrap();
    scene
}

/// The estates of each scan that was started since the last call.
async fn scans(scene: &Scene) -> BTreeSet<String> {
    let states = scene.environment.run_states().await.unwrap();
    let mut scans = BTreeSet::new();
    for request in scene.take_requests() {
        let id = request.strip_prefix("start ").unwrap();
        let id = engine_model::environment::identifiers::RunId::from_stored(id);
        let runs = states.sweep(&id).await.unwrap();
        scans.insert(runs.iter().map(|run| run.estate.0.as_str()).collect::<Vec<_>>().join(" "));
    }
    scans
}

#[tokio::test]
async fn each_schedule_is_started_by_the_first_tick_at_or_after_its_time() {
    let scene = scheduled().await;
    let api = Api::open(&scene.environment, &scene.executions, &Vault).await.unwrap();
    for (tick, expected) in [
        ("2026-01-01T05:55:00Z", &["often"][..]),
        ("2026-01-01T06:00:00Z", &["hourly hourly2", "often"]),
        ("2026-01-01T06:05:00Z", &["morning", "often"]),
        ("2026-01-01T06:10:00Z", &["often"]),
    ] {
        let runs = api.start_due_scans(tick).await.unwrap();
        assert_eq!(Vec::from_iter(scans(&scene).await), expected, "{tick}");
        assert_eq!(
            api.start_due_scans(tick).await.unwrap(),
            runs,
            "a repeated tick has the same runs"
        );
        scene.take_requests();
    }
}

#[tokio::test]
async fn the_scan_of_the_whole_stack_leaves_out_estates_with_their_own_schedule() {
    let scene = scheduled().await;
    let api = Api::open(&scene.environment, &scene.executions, &Vault).await.unwrap();
    api.start_drift_scan("2026-01-01T06:00:00Z", None).await.unwrap();
    assert_eq!(Vec::from_iter(scans(&scene).await), ["default"]);
}

#[test]
fn an_invalid_schedule_is_refused() {
    let error = Deployment::parse(&SCHEDULED.replace("rate(1 minute)", "daily")).unwrap_err();
    assert!(error.to_string().contains("invalid schedule \"daily\""), "{error}");
}
