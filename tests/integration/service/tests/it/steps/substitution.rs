//! An approval names a plan's digest, and no other plan can be applied with it.

use super::{DEPLOYMENT, FILES, Scene, scene, success};
use run_model::reference::{Answer, Mode, RunReference};

async fn planned(scene: &Scene, name: &str) -> RunReference {
    let files = [FILES, &[("network/script.sh", name)]].concat();
    let run = success(scene.fetch(&scene.begin(name, Mode::Deploy).await, &files).await);
    scene.plan_for_approval(&run).await
}

#[tokio::test]
async fn neither_another_bundle_nor_another_plan_file_is_applied() {
    let scene = scene(DEPLOYMENT);
    let other = planned(&scene, "r1").await;
    let honest = planned(&scene, "r2").await;
    scene.approve(&honest).await;
    let with_other_files = RunReference { bundle: other.bundle, ..honest };
    let mut with_other_plan = with_other_files.clone();
    with_other_plan.plan.as_mut().unwrap().artifact = other.plan.unwrap().artifact;
    for run in [with_other_files, with_other_plan] {
        for answer in [scene.validate(&run).await, scene.apply(&run).await] {
            assert!(
                matches!(&answer, Answer::Failed { code, .. } if code == "unauthentic"),
                "{answer:?}"
            );
        }
    }
}
