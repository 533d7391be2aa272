//! The records in which release 5fbe3a42 kept each kind of hold. Its estates are renamed to `network`, the head of the branch to `b`, and
//! another applied commit to `a`.

use super::rig::{FILES, GITHUB, rig_with};
use crate::steps::success;
use records::Key;
use run_model::reference::Outcome;
use serde_json::{Value, json};

#[tokio::test]
async fn each_hold_of_a_release_makes_an_automatic_run_wait_and_say_why() {
    let fixture: Value = serde_json::from_str(include_str!("holds-5fbe3a42.json")).unwrap();
    for (kind, why) in [
        ("stopped", "was stopped"),
        ("rolled_back", "was rolled back"),
        ("destroyed", "was destroyed"),
        // A person has rejected this one.
        ("unconfirmed", "was rejected"),
        ("force_pushed", "no longer contains"),
    ] {
        let rig = rig_with(GITHUB, "[approvals]\nrequired = false").await;
        let store = rig.scene.runs_store().await;
        for (key, body) in fixture[kind].as_object().unwrap() {
            store
                .put_if_absent(&Key::new(key.clone()).unwrap(), body.to_string().into())
                .await
                .unwrap();
        }
        rig.follows('a', 'b', &[("network/main.tf", "network/main.tf")]);
        rig.head('b');
        rig.archive('b', &[FILES[0], ("network/main.tf", "resource \"terraform_data\" \"a\" {}")]);
        let cause =
            json!({"reason": "outputs_changed", "estate": "service", "run": "r", "rollout": "r"});
        let run = rig.submit('b', serde_json::from_value(cause).unwrap()).await;
        let planned = rig.scene.plan(&success(rig.fetch(&run).await.unwrap())).await;
        let text = rig.scene.report(planned.run(), Outcome::Waiting, None).await.text;
        assert!(text.contains("needs an approval") && text.contains(why), "{kind}: {text}");
    }
}
