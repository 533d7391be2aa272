//! The records in which releases 5fbe3a42 and a992cdf4 kept each kind of hold. Their estates are
//! renamed to `network`, and their commits to one repeated digit. The head of the branch is `b` for
//! 5fbe3a42, and `d` for a992cdf4.

use super::upgraded::{Upgraded, estate};
use run_model::board::View;
use run_model::status::Status;
use run_store::approval;
use serde_json::Value;

const FORMAT_1: &str = include_str!("holds-5fbe3a42.json");
const FORMAT_2: &str = include_str!("holds-a992cdf4.json");

/// Each story of a992cdf4, its standing, and the authors of its unapplied commits.
const STORIES: &[(&str, &str, &str)] = &[
    // The log does not reach back to its commit, so it plans once.
    ("quiet", "at a: open_change", ""),
    ("failed", "at a: open_change", "ada bob"),
    ("waiting", "at a: open_change", "ada"),
    ("waiting_rollback", "at b: rolled_back, drops_rollback", ""),
    ("declined", "at a: refused", "ada"),
    ("stopped", "at a: refused", "ada"),
    // The host named no author for the undone commit, so the release stored none.
    ("rolled_back", "at a: rolled_back", ""),
    ("force_pushed", "at c: force_pushed", "bob"),
    ("destroyed", "at -: destroyed", "ada"),
    ("renamed", "at -: open_change", "ada bob"),
    ("unconfirmed", "at -: open_change", "ada bob"),
];

async fn upgraded(fixture: &str, story: &str, head: char) -> Upgraded {
    let fixture: Value = serde_json::from_str(fixture).unwrap();
    let upgraded = Upgraded::new("", &fixture[story], head).await;
    for (before, after) in [('a', 'b'), ('a', 'd')] {
        upgraded.rig.compare(before, after, &[("network/main.tf", "network/main.tf")]);
        upgraded.rig.compare(after, before, &[]);
    }
    upgraded
}

#[tokio::test]
async fn each_hold_of_format_1_makes_the_next_push_wait_and_say_why() {
    for (story, reason) in [
        // The estate lacks no push that could carry this reason.
        ("stopped", "the deployment was upgraded"),
        ("rolled_back", "was rolled back"),
        ("destroyed", "was destroyed"),
        // A person has rejected these two.
        ("unconfirmed", "declined or cancelled, or was stopped"),
        ("force_pushed", "declined or cancelled, or was stopped"),
    ] {
        let upgraded = upgraded(FORMAT_1, story, 'b').await;
        assert_eq!(upgraded.check().await, [], "{story}");
        assert_eq!(upgraded.push("network", 'b', 'e').await, [], "{story}");
        let run = upgraded.open_run("network").await.unwrap();
        assert_eq!(run.status(), Status::WaitingForApproval, "{story}");
        let text = upgraded.rig.scene.current_report(&run.reference()).await.text;
        assert!(text.contains("needs an approval") && text.contains(reason), "{story}: {text}");
    }
}

#[tokio::test]
async fn ledgers_of_format_2_keep_their_holds_commits_and_authors() {
    let mut found = Vec::new();
    for &(story, ..) in STORIES {
        let upgraded = upgraded(FORMAT_2, story, 'd').await;
        let standing = upgraded.standing("network").await;
        // A push ends a rollback that has changed nothing yet.
        let mut authors = Vec::new();
        if story != "waiting_rollback" {
            // `service` has never had a run, so any push gives it one.
            let admitted = upgraded.push("network", 'd', 'e').await;
            assert!(admitted.iter().all(|run| run.estate == estate("service")), "{story}");
            let run = upgraded.open_run("network").await.unwrap();
            let scene = &upgraded.rig.scene;
            let states = scene.environment.run_states().await.unwrap();
            let deployment = scene.environment.deployment().await.unwrap();
            let board = scene.board().await;
            let all = approval::authors(&states, &deployment, &View::new(&board), &run).await;
            authors.extend(all.unwrap().logins);
        }
        found.push(format!("{story}, {standing}, by {}", authors.join(" ")));
    }
    let expected =
        STORIES.iter().map(|(story, standing, by)| format!("{story}, {standing}, by {by}"));
    assert_eq!(found, Vec::from_iter(expected));
}

#[tokio::test]
async fn checks_of_the_branch_start_no_apply_after_an_upgrade_from_format_2() {
    for &(story, ..) in STORIES {
        let upgraded = upgraded(FORMAT_2, story, 'd').await;
        assert_eq!(upgraded.check().await, [], "{story}");
        let started = upgraded.rig.scene.started.runs();
        assert_eq!(upgraded.check().await, [], "{story}");
        assert_eq!(upgraded.rig.scene.started.runs(), started, "{story}");
        let checks = upgraded.rig.host.count("git/ref/heads/main");
        assert!(checks >= 2, "{story}: the branch was not checked");
        let states = upgraded.rig.scene.environment.run_states().await.unwrap();
        assert!(states.estate_record(&estate("network")).await.unwrap().has_new_path, "{story}");
    }
}
