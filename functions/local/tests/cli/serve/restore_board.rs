//! A board that is missing or damaged stops applies, until `plumb restore-board` replaces it.

use super::rollouts::plumb;
use super::team::{Team, assert_says};
use serde_json::Value;
use std::path::PathBuf;

const ONE: &str = "resource \"terraform_data\" \"a\" {}\n";
const TWO: &str = "resource \"terraform_data\" \"a\" {}\nresource \"terraform_data\" \"b\" {}\n";
const SETTINGS: &str = r#"
[principals.rita]
estates = ["network"]
actions = ["read", "approve"]
"#;

fn board(team: &Team) -> PathBuf {
    team.laptop.scene.path().join(".plumb/serve/runs/records/~board/board.gz.record")
}

/// The run that has taken the place of one that waited.
fn successor(team: &Team, waiting: &Value) -> Value {
    team.run_where("network", |run| run["run"] == waiting["run"] && run["status"] == "superseded");
    team.run_where("network", |run| run["status"] == "waiting_for_approval")
}

#[test]
fn a_missing_board_is_rebuilt_from_the_runs() {
    let team =
        Team::new(&[("network", "", "approvals = { required = false }"), ("app", "", SETTINGS)]);
    team.push(&[("network", ONE)]);
    let first = team.run_where("network", |run| run["status"] == "applied");
    plumb(&team, "grace", &["restore-board"], "").assert_refused("neither missing nor damaged");

    std::fs::remove_file(board(&team)).unwrap();
    team.push(&[("network", TWO)]);
    let failed = team.run_where("network", |run| run["status"] == "failed");
    assert_says(&failed, "is missing, so no apply starts; restore it with `plumb restore-board`");
    for user in ["rita", "olga"] {
        plumb(&team, user, &["restore-board"], "").assert_refused("on every estate");
    }
    assert!(!board(&team).exists());

    let restored = plumb(&team, "grace", &["restore-board"], "");
    assert!(restored.stdout.starts_with("The board is restored."), "{}", restored.stderr);
    let estates = plumb(&team, "grace", &["-estate=network", "status", "-json"], "").json();
    assert_eq!(estates["estates"][0]["applied_commit"], first["commit"]["sha"]);
    // Although the estate requires no approvals.
    team.push(&[("network", &TWO.replace("\"b\"", "\"c\""))]);
    let head = team.git(&["rev-parse", "HEAD"]);
    let held = team.run_where("network", |run| {
        run["commit"]["sha"] == head && run["status"] == "waiting_for_approval"
    });
    assert_says(&held, "restored");
    team.decide(&held, "approve", "applied");
}

#[test]
fn an_earlier_version_replaces_a_damaged_board() {
    let team = Team::new(&[("network", "", "")]);
    team.push(&[("network", ONE)]);
    let first = team.waiting("network");
    team.laptop.scene.write("board.gz", &std::fs::read(board(&team)).unwrap());
    team.decide(&first, "reject", "declined");
    team.succeed("grace", "network", &["retry", first["run"].as_str().unwrap()]);
    let waiting = team.waiting("network");

    std::fs::write(board(&team), "damaged").unwrap();
    let grace = team.laptop.token("grace");
    let digest = waiting["plan_digest"].as_str().unwrap();
    let (status, refusal) =
        team.serving.decide(waiting["run"].as_str().unwrap(), &grace, digest, "approve");
    assert_eq!(status, 503);
    assert!(refusal["error"].as_str().unwrap().ends_with("`plumb restore-board`"), "{refusal}");
    plumb(&team, "grace", &["restore-board", "plumb.toml"], "").assert_refused("no version of");
    plumb(&team, "grace", &["restore-board", "absent"], "").assert_refused("could not be read");

    let restored = plumb(&team, "grace", &["restore-board", "-json", "board.gz"], "");
    assert_eq!(restored.json()["estates"][0], "network");
    let successor = successor(&team, &waiting);
    assert_says(&successor, "restored");
    team.decide(&successor, "approve", "applied");
}
