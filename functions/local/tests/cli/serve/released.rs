//! The records that `plumb serve` of release 5fbe3a42 stored for two commits in two stages, and
//! that release's responses from them: run states, origins, approvals, summaries, findings, order
//! records, ledgers, tallies and catalogs.

use super::{Laptop, TIMEOUT};
use crate::scene::Scene;
use serde_json::{Value, json};
use std::time::{Duration, Instant};
use test_servers::Site;

/// The run of `app` that waited for an approval, and its rollout.
const WAITING: &str = "ec667dd536cfa934e0e47ffb2a57b736";
const ROLLOUT: &str = "/rollouts/edfa7a578cbb4c0e2b7e593728c45fffa8fc1edd";
const RUNS: &str = "/runs?estate=app";

/// Whether a response is the released one, apart from new fields.
fn extends(now: &Value, released: &Value) -> bool {
    match (now, released) {
        (Value::Object(now), Value::Object(released)) => {
            released.iter().all(|(name, old)| now.get(name).is_some_and(|new| extends(new, old)))
        }
        (Value::Array(now), Value::Array(released)) => {
            now.len() == released.len() && now.iter().zip(released).all(|(a, b)| extends(a, b))
        }
        _ => now == released,
    }
}

#[test]
fn the_records_of_a_release_give_its_responses() {
    let fixture: Value = serde_json::from_str(include_str!("released-5fbe3a42.json")).unwrap();
    let laptop = Laptop { scene: Scene::new(&[]), github: Site::start_plain() };
    for (path, content) in fixture["files"].as_object().unwrap() {
        laptop.scene.write(path, content.as_str().unwrap().as_bytes());
    }
    let serving = laptop.serve();
    let bearer = format!("Bearer {}", laptop.token("operator"));
    let get = |path: &str| {
        let (status, now) = serving.request("GET", path, &[("authorization", &bearer)], "");
        assert_eq!(status, 200, "{path}: {now}");
        now
    };

    // The upgrade replaces the waiting run. Its successor fails, because the repository is gone.
    let deadline = Instant::now() + TIMEOUT;
    let successor = loop {
        let runs = get(RUNS)["runs"].as_array().unwrap().clone();
        let is_replaced =
            runs.iter().any(|run| run["run"] == WAITING && run["status"] == "superseded");
        if is_replaced && runs[0]["code"] == "source" && runs[0]["status"] == "failed" {
            break runs[0].clone();
        }
        assert!(Instant::now() < deadline, "{runs:#?}");
        std::thread::sleep(Duration::from_millis(30));
    };
    assert_eq!(successor["author"], "operator");
    let mut responses = fixture["responses"].clone();
    let runs = responses[RUNS]["runs"].as_array_mut().unwrap();
    let waiting = runs.iter_mut().find(|run| run["run"] == WAITING).unwrap();
    waiting["status"] = json!("superseded");
    let successor = json!({"run": successor["run"], "commit": waiting["commit"]});
    runs.insert(0, successor.clone());
    responses[ROLLOUT]["estates"][1] =
        json!({"estate": "app", "stage": "second", "run": successor});
    responses[ROLLOUT]["has_ended"] = json!(true);

    for (path, released) in responses.as_object().unwrap() {
        let now = get(path);
        assert!(extends(&now, released), "{path} was {released:#}\nand is {now:#}");
    }
}
