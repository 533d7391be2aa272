//! The measurements that metrics report.

use super::{DEPLOYMENT, PLUMB, scene, success};
use run_model::reference::Mode;
use run_step::workload::measured;

#[tokio::test]
async fn a_plan_counts_its_instances_and_far_fewer_trips_to_the_store() {
    let main = r#"resource "terraform_data" "a" { count = 50 }"#;
    let files = [("plumb.toml", PLUMB), ("network/main.tf", main)];
    let scene = scene(DEPLOYMENT);
    let run = success(scene.fetch(&scene.begin("r1", Mode::Plan).await, &files).await);
    let (_, workload) = measured(Box::pin(scene.plan(&run))).await;
    assert_eq!(workload.resources, 50);
    assert!((1..=11).contains(&workload.store_trips), "{workload:?}");
}
