//! The ledgers of format 3, as `plumb serve` of release 50ae709e wrote them. Each commit is renamed
//! to one repeated digit, and the head of the branch is `d`. `network` comes before `service`.

use super::released_holds::{NoExecutions, check_branch, restore};
use super::rig::{Rig, rig_with_repository};
use engine_model::environment::identifiers::RunId;
use run_control::order::objections::{Plan, recheck};
use run_control::order::{Coordinator, OrderAnswer};
use run_model::codes::BLOCKED;
use run_model::hold::{EarlierProblem, HoldReason, HoldReasons, Problem, Push};
use run_model::reference::{EstateReference, Outcome, RunReference};
use serde_json::Value;
use test_runs::fake_host::{GITHUB, sha};

const FIXTURE: &str = include_str!("order-50ae709e.json");
const STAGES: &str = "[[stages]]\nname = 'staging'\nestates = ['network']\n\
                      [[stages]]\nname = 'production'\nestates = ['service']\n";
/// An estate that reads the outputs of `network`, and whose outputs `service` reads.
const PLATFORM: &str =
    "[estates.platform]\nrepository = 'github.com/acme/infra'\npaths = ['platform']\n";

/// Each story, and the kind of the hold on `network` and on `service`.
const STORIES: &[(&str, Option<&str>, Option<&str>)] = &[
    ("quiet", None, None),
    ("failed_upstream", None, None),
    ("rejected_upstream", Some("declined"), None),
    ("rejected_outputs", None, None),
    ("failed_in_staging", None, None),
    ("skipped_in_staging", None, Some("earlier")),
    ("rolled_back_in_staging", Some("rolled_back"), None),
    ("rolled_back", None, Some("rolled_back")),
    ("destroyed", None, Some("destroyed")),
    ("force_pushed", None, Some("force_pushed")),
];

#[derive(Clone, Copy, Debug, PartialEq)]
enum Form {
    Released,
    Rewritten,
}

const FORMS: [Form; 2] = [Form::Released, Form::Rewritten];

fn estate(name: &str) -> EstateReference {
    name.to_owned().try_into().unwrap()
}

/// A deployment that requires no approvals, with the records of one story.
async fn upgraded(story: &str, form: Form) -> Rig {
    let layout = match story {
        "failed_in_staging" | "skipped_in_staging" | "rolled_back_in_staging" => STAGES,
        "rejected_outputs" => PLATFORM,
        _ => "",
    };
    let settings = format!("{layout}[approvals]\nrequired = false");
    let rig = rig_with_repository(GITHUB, "webhook_secret = 'hook'\n", &settings).await;
    let fixture: Value = serde_json::from_str(FIXTURE).unwrap();
    restore(&rig, &fixture[story]).await;
    rig.head('d');
    if form == Form::Rewritten {
        let states = rig.scene.environment.run_states().await.unwrap();
        states.renew_ledgers().await.unwrap();
    }
    rig
}

/// Pushes a change of one estate, and returns its fetched run.
async fn push(rig: &Rig, estate: &str, before: char, after: char) -> RunReference {
    let file = format!("{estate}/main.tf");
    rig.follows(before, after, &[(&file, &file)]);
    rig.fetched_push(estate, before, after).await
}

/// Lets a run plan, or returns the estate that blocks it.
async fn blocker(rig: &Rig, run: &RunReference, story: &'static str) -> Option<EstateReference> {
    let executions = NoExecutions(story);
    let coordinator = Coordinator::open(&rig.scene.environment, &executions).await.unwrap();
    let answer = Box::pin(coordinator.check(&run.estate, &run.run)).await.unwrap();
    if answer == OrderAnswer::Success {
        return None;
    }
    assert_eq!(answer, OrderAnswer::Failed { code: BLOCKED.to_owned() }, "{story}");
    let states = rig.scene.environment.run_states().await.unwrap();
    let state = states.read_run(&run.estate, &run.run).await.unwrap();
    Some(state.progress.blocked_by.unwrap().estate)
}

/// The causes for which a run's plan needs a person. None of them needs an override.
async fn hold_on(rig: &Rig, run: &RunReference) -> HoldReasons {
    let states = rig.scene.environment.run_states().await.unwrap();
    let deployment = rig.scene.environment.deployment().await.unwrap();
    let run = states.read_run(&run.estate, &run.run).await.unwrap();
    let origin = Box::pin(recheck(&states, &deployment, &run, Plan::New)).await.unwrap();
    assert!(!origin.needs_override());
    let mut hold = states.ledger(&run).await.unwrap().hold_on(&run.facts());
    hold.extend(origin.hold.iter().cloned());
    hold
}

fn in_network(commit: char, problem: Problem, is_in_stage: bool) -> HoldReason {
    let push = Push::Commit(sha(commit));
    HoldReason::Earlier(EarlierProblem { estate: estate("network"), is_in_stage, push, problem })
}

#[tokio::test]
async fn ledgers_keep_their_holds() {
    for &(story, network, service) in STORIES {
        for form in FORMS {
            let rig = upgraded(story, form).await;
            let states = rig.scene.environment.run_states().await.unwrap();
            for (name, kind) in [("network", network), ("service", service)] {
                let ledger = states.stored_ledger(&estate(name)).await.unwrap().unwrap();
                assert!(ledger.has_ever_applied(), "{story}, {form:?}, {name}");
                let hold = serde_json::to_value(ledger.hold()).unwrap();
                let reasons = hold.as_array().unwrap().iter();
                let kinds: Vec<_> = reasons.filter_map(|reason| reason["kind"].as_str()).collect();
                assert_eq!(kinds, kind.as_slice(), "{story}, {form:?}, {name}");
            }
        }
    }
}

#[tokio::test]
async fn a_needed_override_becomes_a_hold() {
    for (story, commit, problem) in [
        ("skipped_in_staging", 'b', Problem::Superseded),
        ("rolled_back_in_staging", 'd', Problem::RolledBack),
    ] {
        let expected = HoldReasons::from_iter([in_network(commit, problem, true)]);
        for form in FORMS {
            let rig = upgraded(story, form).await;
            let run = push(&rig, "service", 'd', 'e').await;
            assert_eq!(blocker(&rig, &run, story).await, None, "{story}, {form:?}");
            assert_eq!(hold_on(&rig, &run).await, expected, "{story}, {form:?}");
        }
    }
}

#[tokio::test]
async fn no_push_lifts_a_block() {
    for (story, expected) in [
        ("quiet", None),
        ("failed_upstream", Some("network")),
        ("rejected_upstream", Some("network")),
        ("rejected_outputs", Some("platform")),
        ("failed_in_staging", Some("network")),
    ] {
        for form in FORMS {
            let rig = upgraded(story, form).await;
            let run = push(&rig, "service", 'd', 'e').await;
            assert_eq!(blocker(&rig, &run, story).await, expected.map(estate), "{story}, {form:?}");
        }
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
        let is_in_stage = story == "failed_in_staging";
        let expected: HoldReasons =
            problems.iter().map(|problem| in_network('d', *problem, is_in_stage)).collect();
        for form in FORMS {
            let rig = upgraded(story, form).await;
            let fix = push(&rig, "network", 'd', 'e').await;
            rig.scene.report(&fix, Outcome::Applied, None).await;
            let run = push(&rig, "service", 'e', 'f').await;
            assert_eq!(blocker(&rig, &run, story).await, None, "{story}, {form:?}");
            assert_eq!(hold_on(&rig, &run).await, expected, "{story}, {form:?}");
        }
    }
}

#[tokio::test]
async fn branch_checks_start_no_run() {
    for &(story, ..) in STORIES {
        let rig = upgraded(story, Form::Released).await;
        // The second check reads the ledgers that the first has rewritten.
        check_branch(&rig, story).await;
        check_branch(&rig, story).await;
        assert!(rig.host.count("git/ref/heads/main") >= 2, "{story}: the branch was not checked");
        assert_eq!(rig.host.count("compare/"), 0, "{story}: old commits were compared again");
    }
}

#[tokio::test]
async fn an_early_approval_opens() {
    let rig = upgraded("approved_early", Form::Released).await;
    let states = rig.scene.environment.run_states().await.unwrap();
    let run = RunId::from_stored("3d62933b34c352d4a91fb5a93255dafa");
    let approval = states.early_approval(&estate("service"), &run).await.unwrap().unwrap();
    assert_eq!(approval.principal.as_str(), "grace");
}
