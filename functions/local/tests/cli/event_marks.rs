//! `-refresh=changed` in a store that `plumb serve` uses too.

use crate::scene::{Scene, flat};
use records::{DirectoryStore, Key, Opening, RecordStore};
use serde_json::json;

#[tokio::test]
async fn a_local_plan_reads_the_instances_that_events_have_marked() {
    let scene = Scene::new(&[
        ("plumb.toml", "[store.dir]\npath = \".plumb\"\n[estates.network]\ndirectory = \".\"\n"),
        ("main.tf", "resource \"terraform_data\" \"a\" {}\nresource \"terraform_data\" \"b\" {}\n"),
    ]);
    let plan = || {
        let output = scene.succeed(&["plan", "-refresh=changed"]);
        flat(&(output.stdout + &output.stderr))
    };
    scene.succeed(&["apply", "-auto-approve"]);
    plan();
    assert!(plan().contains("2 unchanged instances were skipped"));
    let server = scene.path().join(".plumb/serve");
    assert!(!server.exists(), "a plan creates nothing for a server");

    let history = json!({"calls": [], "checks": []});
    let mark = json!({"received": jiff::Timestamp::now().as_second(), "history": history});
    let marks = json!({
        "instances": {"terraform_data.a": mark},
        "whole_checks": history, "events": [], "pending_events": 0, "pacing": {},
    });
    let runs = DirectoryStore::open(server.join("runs"), Opening::Create).await.unwrap();
    let key = Key::new("~events/marks/network.json").unwrap();
    runs.put_if_absent(&key, marks.to_string().into()).await.unwrap();
    let text = plan();
    assert!(text.contains("1 unchanged instance was skipped"), "{text}");
}
