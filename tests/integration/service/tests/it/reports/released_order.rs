//! The ledgers of format 3, as `plumb serve` of release 50ae709e wrote them. Each commit is renamed
//! to one repeated digit, and the head of the branch is `d`. `network` comes before `service`.

use super::upgraded::{Upgraded, estate};
use engine_model::environment::identifiers::RunId;
use run_model::hold::{EarlierProblem, HoldReason, Problem, Push};
use run_model::reference::Outcome;
use run_model::status::Status;
use serde_json::Value;
use test_runs::fake_host::sha;

const FIXTURE: &str = include_str!("order-50ae709e.json");
const STAGES: &str = "[[stages]]\nname = 'staging'\nestates = ['network']\n\
                      [[stages]]\nname = 'production'\nestates = ['service']\n";
/// An estate that reads the outputs of `network`, and whose outputs `service` reads.
const PLATFORM: &str =
    "[estates.platform]\nrepository = 'github.com/acme/infra'\npaths = ['platform']\n";

/// Each story, and the standing of `network` and of `service`.
const STORIES: &[[&str; 3]] = &[
    ["quiet", "at d: not held", "at d: not held"],
    ["failed_upstream", "at a: open_change", "at a: open_change"],
    ["rejected_upstream", "at a: refused", "at a: earlier"],
    ["rejected_outputs", "at d: not held", "at a: open_change"],
    ["failed_in_staging", "at a: open_change", "at a: earlier"],
    ["skipped_in_staging", "at d: not held", "at a: open_change"],
    ["rolled_back_in_staging", "at a: rolled_back", "at a: earlier"],
    ["rolled_back", "at d: not held", "at a: rolled_back"],
    ["destroyed", "at d: not held", "at -: destroyed"],
    ["force_pushed", "at a: not held", "at b: force_pushed"],
];

async fn upgraded(story: &str) -> Upgraded {
    let layout = match story {
        "failed_in_staging" | "skipped_in_staging" | "rolled_back_in_staging" => STAGES,
        "rejected_outputs" => PLATFORM,
        _ => "",
    };
    let fixture: Value = serde_json::from_str(FIXTURE).unwrap();
    Upgraded::new(layout, &fixture[story], 'd').await
}

#[tokio::test]
async fn ledgers_keep_their_holds_and_commits() {
    let mut found = Vec::new();
    for &[story, ..] in STORIES {
        let upgraded = upgraded(story).await;
        let network = upgraded.standing("network").await;
        found.push([story.to_owned(), network, upgraded.standing("service").await]);
    }
    assert_eq!(found, STORIES);
}

#[tokio::test]
async fn a_quiet_estate_keeps_its_files_and_applies_its_next_push() {
    let upgraded = upgraded("quiet").await;
    assert_eq!(upgraded.push("docs", 'd', 'e').await, []);
    assert_eq!(upgraded.rig.scene.started.runs(), []);
    let [run] = &upgraded.push("service", 'e', 'f').await[..] else { panic!() };
    assert_eq!(run.estate, estate("service"));
}

#[tokio::test]
async fn a_needed_override_becomes_a_hold() {
    let upgraded = upgraded("skipped_in_staging").await;
    assert_eq!(upgraded.push("service", 'd', 'e').await, []);
    let run = upgraded.open_run("service").await.unwrap();
    assert_eq!(run.status(), Status::WaitingForApproval);
    assert!(run.request.hold.contains(&HoldReason::OpenChange) && !run.request.needs_override());
}

#[tokio::test]
async fn a_blocked_estate_waits_and_no_push_lifts_that() {
    for (story, expected) in [
        ("failed_upstream", "network"),
        ("rejected_upstream", "network"),
        ("rejected_outputs", "platform"),
        ("failed_in_staging", "network"),
        ("rolled_back_in_staging", "network"),
    ] {
        let upgraded = upgraded(story).await;
        assert_eq!(upgraded.push("service", 'd', 'e').await, [], "{story}");
        let run = upgraded.open_run("service").await.unwrap();
        assert_eq!(run.progress.waiting_for.expect(story).estate, estate(expected), "{story}");
    }
}

#[tokio::test]
async fn setbacks_hold_after_the_fix() {
    for (story, problems) in [
        // A failure holds only later stages.
        ("failed_upstream", &[][..]),
        ("rejected_upstream", &[Problem::Declined]),
        // The fix does not concern production, so it has also superseded the push.
        ("failed_in_staging", &[Problem::Failed, Problem::Superseded]),
    ] {
        let upgraded = upgraded(story).await;
        let scene = &upgraded.rig.scene;
        assert_eq!(upgraded.push("network", 'd', 'e').await, [], "{story}");
        let fix = upgraded.open_run("network").await.unwrap().reference();
        scene.approve(&fix).await;
        scene.report(&fix, Outcome::Applied, None).await;
        assert_eq!(upgraded.execute().await, [], "{story}");

        let mut expected = Vec::new();
        for problem in problems {
            expected.push(HoldReason::Earlier(EarlierProblem {
                estate: estate("network"),
                is_in_stage: story == "failed_in_staging",
                push: Push::Commit(sha('d')),
                problem: *problem,
            }));
        }
        expected.push(HoldReason::OpenChange);
        let run = upgraded.open_run("service").await.unwrap();
        assert_eq!(run.status(), Status::WaitingForApproval, "{story}");
        assert_eq!(Vec::from_iter(run.request.hold.iter().cloned()), expected, "{story}");
    }
}

#[tokio::test]
async fn branch_checks_start_no_apply() {
    for &[story, ..] in STORIES {
        let upgraded = upgraded(story).await;
        assert_eq!(upgraded.check().await, [], "{story}");
        let started = upgraded.rig.scene.started.runs();
        assert_eq!(upgraded.check().await, [], "{story}");
        assert_eq!(upgraded.rig.scene.started.runs(), started, "{story}");
        let host = &upgraded.rig.host;
        assert!(host.count("git/ref/heads/main") >= 2, "{story}: the branch was not checked");
        assert_eq!(host.count("compare/"), 0, "{story}: old commits were compared again");
    }
}

#[tokio::test]
async fn two_functions_may_convert_at_once() {
    let alone = upgraded("failed_upstream").await;
    let together = upgraded("failed_upstream").await;
    let (first, second) = tokio::join!(together.rig.scene.board(), together.rig.scene.board());
    assert_eq!(first, second);
    assert_eq!(first, alone.rig.scene.board().await);
}

#[tokio::test]
async fn an_early_approval_opens() {
    let upgraded = upgraded("approved_early").await;
    let states = upgraded.rig.scene.environment.run_states().await.unwrap();
    let run = RunId::from_stored("3d62933b34c352d4a91fb5a93255dafa");
    let approval = states.early_approval(&estate("service"), &run).await.unwrap().unwrap();
    assert_eq!(approval.principal.as_str(), "grace");
}
