//! The rules of a run's lifecycle, checked in every state that any sequence of events can reach.

use engine_model::environment::identifiers::{PlanId, Principal, RunId};
use run_model::artifact::ArtifactReference;
use run_model::counts::PlanCounts;
use run_model::reference::{Outcome, PlanReference};
use run_model::run::StoredRun;
use run_model::run::lifecycle::{
    Effect, Event, PlanResult, Stop, Transition, Turn, handle, pending_effect,
};
use run_model::state::RunState;
use run_model::status::Status;
use serde_json::json;
use std::collections::BTreeSet;

fn archive() -> ArtifactReference {
    ArtifactReference { key: "bundles/a".into(), digest: "a".into() }
}

fn requested(mode: &str, author: serde_json::Value) -> StoredRun {
    let state = json!({
        "format": 1,
        "write_id": "w",
        "run": "r",
        "estate": "app",
        "mode": mode,
        "source": {"bundle": archive()},
        "author": author, "status": "requested", "requested": 0, "updated": 0,
    });
    serde_json::from_value::<RunState>(state).unwrap().into()
}

fn deploy() -> StoredRun {
    requested("deploy", json!({"principal": "ada"}))
}

fn reported(outcome: Outcome, code: Option<&str>) -> Event {
    Event::Reported { outcome, code: code.map(str::to_owned) }
}

fn cancelled() -> Event {
    Event::CancelledBy(Principal::from_stored("ada"))
}

fn superseded() -> Event {
    Event::SupersededBy(RunId::from_stored("newer"))
}

fn waiting(needs_person: bool) -> Event {
    Event::Placed(Turn::Waiting {
        needs_person,
        waiting_for: None,
        stage: None,
        is_reader: false,
        is_paused: false,
        is_planning: false,
    })
}

fn after(events: &[Event]) -> Transition {
    let start = Transition { state: deploy(), effect: None };
    events.iter().fold(start, |before, event| handle(before.state, event))
}

/// Every reachable state, with each event and its result.
fn transitions() -> Vec<(StoredRun, Event, Transition)> {
    use Outcome::*;
    let planned = |result| Event::Planned { changes: PlanCounts::default(), result };
    let plan = PlanReference {
        id: PlanId::from_stored("p"),
        plan_digest: "d".into(),
        artifact: archive(),
    };
    let mut events = vec![
        Event::Fetched(archive()),
        planned(PlanResult::Shown { has_changes: false }),
        planned(PlanResult::Rejected { code: "policy".into() }),
        planned(PlanResult::Saved(plan)),
        Event::RenderingMissing,
        Event::Planning,
        Event::Placed(Turn::Planning),
        waiting(false),
        waiting(true),
        Event::Placed(Turn::Admitted),
        Event::Validated,
        Event::ApplyBegan,
        Event::ApplyDeferred,
        Event::ApplyPutOff,
        cancelled(),
        superseded(),
        Event::NeverStarted,
        Event::Abandoned,
    ];
    let outcomes = [Applied, Planned, Rejected, Declined, Superseded, TimedOut, Cancelled, Failed];
    events.extend(outcomes.map(|outcome| reported(outcome, None)));
    let mut found = Vec::new();
    let mut seen = BTreeSet::new();
    let mut open = vec![deploy()];
    while let Some(state) = open.pop() {
        for event in &events {
            let transition = handle(state.clone(), event);
            if seen.insert(serde_json::to_string(&RunState::from(&transition.state)).unwrap()) {
                open.push(transition.state.clone());
            }
            found.push((state.clone(), event.clone(), transition));
        }
    }
    found
}

#[test]
fn every_transition_keeps_the_rules() {
    let mut statuses = BTreeSet::new();
    for (before, event, Transition { state: after, effect }) in transitions() {
        statuses.insert(after.status().to_string());
        let case = (before.status(), &event);
        let enters = |status| before.status() != status && after.status() == status;
        if before.status().is_final() {
            assert_eq!((&after, &effect), (&before, &None), "an ended run changed: {case:?}");
        }
        if before.is_stopped() {
            assert!(after.is_stopped(), "a stop was lost: {case:?}");
            assert!(!enters(Status::Applying) && !enters(Status::WaitingForApproval), "{case:?}");
        }
        assert!(
            after.status() != Status::Applying || !after.is_stopped(),
            "an apply was stopped: {case:?}"
        );
        if enters(Status::Approved) {
            assert_eq!(event, Event::Placed(Turn::Admitted));
        }
        if enters(Status::Applied) {
            assert_eq!(event, reported(Outcome::Applied, None));
        }
        // A function may die between its write and its effect, or repeat both.
        assert!(effect.is_none() || effect == pending_effect(&after), "{case:?}");
        assert_eq!(handle(after.clone(), &event).state, after, "a repetition changed it: {case:?}");
    }
    assert_eq!(statuses.len(), 16, "every status is reached: {statuses:?}");
}

#[test]
fn stopping_a_run_ends_its_wait_or_starts_it() {
    let mut waits = deploy();
    waits.progress.task_token = Some("token".into());
    let wake = |stop| Some(Effect::Wake { task_token: "token".into(), stop });
    assert_eq!(handle(waits.clone(), &cancelled()).effect, wake(Stop::Cancelled));
    assert_eq!(handle(waits, &superseded()).effect, wake(Stop::Superseded));
    assert_eq!(after(&[cancelled()]).effect, Some(Effect::Start(deploy().reference())));
    let applying = after(&[Event::ApplyBegan, superseded()]);
    assert!(!applying.state.is_stopped());
    assert_eq!(applying.effect, None);
}

#[test]
fn a_scheduled_check_is_started_only_by_its_scan() {
    assert_eq!(pending_effect(&requested("drift", json!("schedule"))), None);
    // A principal that happens to be named `schedule` is not the scheduler.
    assert!(pending_effect(&requested("drift", json!({"principal": "schedule"}))).is_some());
}

#[test]
fn a_failure_keeps_its_most_specific_reason() {
    let changes = PlanCounts::default();
    let rejected =
        Event::Planned { changes, result: PlanResult::Rejected { code: "policy".into() } };
    let state = after(&[rejected, reported(Outcome::Failed, Some("States.Timeout"))]).state;
    assert_eq!(state.status(), Status::Failed);
    assert_eq!(state.progress.code.as_deref(), Some("policy"));
    assert_eq!(
        after(&[reported(Outcome::Failed, Some("cancelled"))]).state.status(),
        Status::Cancelled
    );
}
