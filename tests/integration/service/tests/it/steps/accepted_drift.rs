//! Drift that `deployment.toml` accepts.

use super::{DEPLOYMENT, PLUMB, scene, success};
use run_model::reference::{Answer, Mode};
use serde_json::json;

#[tokio::test]
async fn a_data_source_that_answers_anew_refuses_a_plan_unless_the_estate_accepts_that() {
    let accepting = "accept_drift = ['data.terraform_remote_state.clock.outputs.now']";
    for (setting, applies) in [("", false), (accepting, true)] {
        let scene = scene(&format!("{DEPLOYMENT}{setting}"));
        let path = scene.folder.path().join("clock.tfstate");
        let tick = |now: u32| {
            let state = json!({"version": 4, "outputs": {"now": {"value": now, "type": "number"}}});
            std::fs::write(&path, state.to_string()).unwrap();
        };
        let main = json!({
            "data": {
                "terraform_remote_state": {"clock": {"backend": "local", "config": {"path": path}}},
            },
            "resource": {
                "terraform_data": {
                    "a": {"input": "${data.terraform_remote_state.clock.outputs.now}"},
                },
            },
        });
        let files = [("plumb.toml", PLUMB), ("network/main.tf.json", &main.to_string())];
        tick(1);
        let run = success(scene.fetch(&scene.begin("r1", Mode::Deploy).await, &files).await);
        let run = scene.plan_for_approval(&run).await;
        scene.approve(&run).await;
        tick(2);
        for answer in [scene.validate(&run).await, scene.apply(&run).await] {
            assert_eq!(matches!(answer, Answer::Success { .. }), applies, "{answer:?}");
        }
    }
}
