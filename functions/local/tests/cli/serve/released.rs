//! The records that `plumb serve` of release 5fbe3a42 stored for two commits in two stages, and
//! that release's responses from them: run states, origins, approvals, summaries, findings, order
//! records, ledgers, tallies and catalogs.

use super::Laptop;
use crate::scene::Scene;
use serde_json::Value;
use test_servers::Site;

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
    for (path, released) in fixture["responses"].as_object().unwrap() {
        let (status, now) = serving.request("GET", path, &[("authorization", &bearer)], "");
        assert_eq!(status, 200, "{path}: {now}");
        assert!(extends(&now, released), "{path} was {released:#}\nand is {now:#}");
    }
}
