//! A run never plans an estate in another dialect, unless the setting asks for it.

use super::{DEPLOYMENT, FILES, scene, success};
use run_model::reference::{Answer, Mode, Outcome};

#[tokio::test]
async fn a_commit_that_no_longer_shows_the_dialect_names_the_setting() {
    let scene = scene(DEPLOYMENT);
    let files = [FILES, &[("network/a.tofu", "")]].concat();
    let run = success(scene.fetch(&scene.begin("r1", Mode::Deploy).await, &files).await);
    let run = scene.plan_for_approval(&run).await;
    scene.approve(&run).await;
    success(scene.apply(&run).await);

    let run = success(scene.fetch(&scene.begin("r2", Mode::Drift).await, FILES).await);
    let Answer::Failed { code, run } = scene.plan(&run).await else { panic!("it was planned") };
    assert_eq!(code, "configuration");
    let report = scene.report(&run, Outcome::Failed, Some(&code)).await;
    assert!(report.text.contains("\"opentofu\""), "{}", report.text);
}
