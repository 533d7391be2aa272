//! A function reads `deployment.toml` once for each invocation.

use super::{DEPLOYMENT, scene};
use run_step::environment::invocation_cache::scope;

#[tokio::test]
async fn an_invocation_keeps_the_settings_that_it_has_read_and_the_next_one_reads_them_again() {
    let scene = scene(DEPLOYMENT);
    let are_valid = async || scene.environment.deployment().await.is_ok();
    scope(async {
        assert!(!are_valid().await, "they are not uploaded yet");
        scene.settle_in().await;
        assert!(are_valid().await);
        std::fs::write(scene.folder.path().join("deployment"), "[").unwrap();
        scene.settle_in().await;
        assert!(are_valid().await);
    })
    .await;
    assert!(!scope(are_valid()).await);
}
