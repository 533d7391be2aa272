//! States of runs and approvals.

use engine_model::environment::identifiers::{PlanId, Principal, RunId};
use engine_model::record_format::key::EstateName;
use project_settings::Approvals;
use records::testing::{Answer, ObservedStore, Write};
use records::{CountingStore, MemoryStore};
use run_model::approvers::{Occasion, Refusal};
use run_model::artifact::ArtifactReference;
use run_model::author::Author;
use run_model::board::{Board, View};
use run_model::deployment::Deployment;
use run_model::kind::RunKind;
use run_model::reference::{EstateReference, PlanReference};
use run_model::run::StoredRun;
use run_model::source::{Commit, RunSource};
use run_model::state::{NewRun, RunState};
use run_model::status::Status;
use run_store::approval;
use run_store::approval::{ApprovalError, Decision};
use run_store::states::{Begun, RunStateError, RunStates};
use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use test_environment::{Counter, SetClock};
use test_runs::forge_status;

const DEPLOYMENT: &str = r#"
[repositories."github.com/acme/infra"]

[estates.network]
repository = "github.com/acme/infra"

[estates.service]
repository = "github.com/acme/infra"
approvals = { author_may_approve = true }

[principals."arn:aws:iam::111122223333:user/ada"]
estates = ["network", "service"]
actions = ["approve"]
git_logins = ["ada"]

[principals."arn:aws:sts::111122223333:assumed-role/Deployer/*"]
estates = ["*"]
actions = ["approve"]
"#;
const DIGEST: &str = "5eb63bbbe01eeda093cb22bb8f5acdc3";

fn states() -> (RunStates, Arc<SetClock>) {
    let clock = Arc::new(SetClock::at(1_000_000));
    let store = Arc::new(MemoryStore::new());
    (RunStates::new(store, clock.clone(), Arc::new(Counter::default())), clock)
}

fn estate(name: &str) -> EstateReference {
    EstateReference(EstateName::new(name).unwrap())
}

fn new(run: &str, estate_name: &str, author: Author) -> NewRun {
    let commit = Commit {
        repository: "github.com/acme/infra".into(),
        sha: "1a2b".into(),
        branch: "main".into(),
        pull_request: None,
    };
    NewRun {
        run: RunId::from_stored(run),
        estate: estate(estate_name),
        kind: RunKind::Push,
        source: RunSource::Commit(commit),
        before: None,
        author,
        authors: BTreeSet::new(),
        bundle: None,
        plan: None,
    }
}

async fn begin(states: &RunStates, new: NewRun) -> Result<(StoredRun, Begun), RunStateError> {
    states.begin_run(states.new_origin(&new)).await
}

fn plan() -> PlanReference {
    PlanReference {
        id: PlanId::from_stored("p1"),
        plan_digest: DIGEST.into(),
        artifact: ArtifactReference { key: "network/plans/p1".into(), digest: "00".into() },
    }
}

async fn waiting(states: &RunStates, estate_name: &str, author: Author) -> StoredRun {
    let (state, _) = begin(states, new("r1", estate_name, author)).await.unwrap();
    let wait = |state: &mut StoredRun| {
        state.progress.plan = Some(plan());
        forge_status(state, Status::WaitingForApproval);
        state.progress.task_token = Some("token".into());
    };
    states.change_run(&state.estate, &state.id, wait).await.unwrap()
}

#[tokio::test]
async fn the_same_run_begins_once() {
    let (states, clock) = states();
    let author = Author::Login("ada".into());
    let (first, begun) = begin(&states, new("r1", "network", author.clone())).await.unwrap();
    assert_eq!(begun, Begun::New);
    assert_eq!(first.status(), Status::Requested);
    clock.advance(60);
    let (again, begun) = begin(&states, new("r1", "network", author)).await.unwrap();
    assert_eq!(begun, Begun::Repeated);
    assert_eq!(RunState::from(&again), RunState::from(&first));
}

#[tokio::test]
async fn what_ended_stays_as_it_ended() {
    let (states, _) = states();
    let state = waiting(&states, "network", Author::Schedule).await;
    let end = |status| move |state: &mut StoredRun| forge_status(state, status);
    let ended = states.change_run(&state.estate, &state.id, end(Status::Superseded)).await.unwrap();
    assert_eq!(ended.progress.task_token, None, "nobody waits any more");
    let refused = states.change_run(&state.estate, &state.id, end(Status::Applied)).await;
    assert!(matches!(refused, Err(RunStateError::Ended { status: Status::Superseded, .. })));
    let other = states.stored_run(&state.estate, &RunId::from_stored("r2")).await;
    assert!(matches!(other, Err(RunStateError::Absent { .. })));
}

#[tokio::test]
async fn changes_at_the_same_time_are_all_kept() {
    let (states, _) = states();
    let (state, _) = begin(&states, new("r1", "network", Author::Schedule)).await.unwrap();
    let change = |n: usize| {
        let states = states.clone();
        let state = state.clone();
        async move {
            let note = ArtifactReference { key: format!("notes/{n}"), digest: n.to_string() };
            let add = |state: &mut StoredRun| state.progress.notes.push(note.clone());
            states.change_run(&state.estate, &state.id, add).await.unwrap();
        }
    };
    tokio::join!(change(1), change(2), change(3), change(4));
    assert_eq!(states.stored_run(&state.estate, &state.id).await.unwrap().progress.notes.len(), 4);
}

#[tokio::test]
async fn runs_are_listed_by_estate_the_newest_first() {
    let (states, clock) = states();
    for (run, name) in [("r1", "network"), ("r2", "network/a"), ("r3", "network")] {
        begin(&states, new(run, name, Author::Schedule)).await.unwrap();
        clock.advance(1);
    }
    // Repeating a request does not create a newer run.
    begin(&states, new("r1", "network", Author::Schedule)).await.unwrap();
    let newest = |most| {
        let states = states.clone();
        async move {
            let listed = states.newest_runs(&estate("network"), most).await.unwrap();
            listed.iter().map(|state| state.id.to_string()).collect::<Vec<_>>().join(" ")
        }
    };
    assert_eq!(newest(10).await, "r3 r1");
    assert_eq!(newest(1).await, "r3");
}

#[tokio::test]
async fn runs_of_one_second_keep_their_order() {
    let (states, clock) = states();
    // The last run is in the next second.
    for (run, pause) in [("r2", 0), ("r4", 1), ("r1", 950), ("r3", 48), ("r5", 1)] {
        clock.advance_milliseconds(pause);
        begin(&states, new(run, "network", Author::Schedule)).await.unwrap();
    }
    let listed = states.newest_runs(&estate("network"), 10).await.unwrap();
    let runs: Vec<&str> = listed.iter().map(|state| state.id.as_str()).collect();
    assert_eq!(runs, ["r5", "r3", "r1", "r4", "r2"]);
}

#[tokio::test]
async fn a_run_is_listed_before_it_is_there_and_once() {
    let clock = Arc::new(SetClock::at(1_000_000));
    let torn_off = Arc::new(AtomicBool::new(true));
    let answer = {
        let torn_off = torn_off.clone();
        // The first request is interrupted after its first write.
        move |_: &Write| {
            if torn_off.swap(false, Ordering::SeqCst) { Answer::Lose } else { Answer::Deliver }
        }
    };
    let store = Arc::new(ObservedStore::new(MemoryStore::new(), answer));
    let states = RunStates::new(store, clock.clone(), Arc::new(Counter::default()));
    let request = || begin(&states, new("r1", "network", Author::Schedule));
    assert!(request().await.is_err());
    assert!(states.newest_runs(&estate("network"), 10).await.unwrap().is_empty());
    clock.advance(60);
    request().await.unwrap();
    request().await.unwrap();
    let listed = states.newest_runs(&estate("network"), 10).await.unwrap();
    assert_eq!(listed.len(), 1, "{listed:?}");
    assert_eq!(listed[0].unverified_request().requested, 1_000_060);
}

#[tokio::test]
async fn repeated_requests_displace_no_run() {
    let clock = Arc::new(SetClock::at(1_000_000));
    let is_interrupted = Arc::new(AtomicBool::new(false));
    let answer = {
        let is_interrupted = is_interrupted.clone();
        move |write: &Write| {
            let is_entry = write.key.as_str().contains("/recent/");
            if is_entry && is_interrupted.load(Ordering::SeqCst) {
                Answer::Lose
            } else {
                Answer::Deliver
            }
        }
    };
    let store = Arc::new(ObservedStore::new(MemoryStore::new(), answer));
    let states = RunStates::new(store, clock.clone(), Arc::new(Counter::default()));
    for run in ["r1", "r2", "r3"] {
        for attempt in (0..30).rev() {
            is_interrupted.store(attempt > 0, Ordering::SeqCst);
            clock.advance_milliseconds(1);
            let begun = begin(&states, new(run, "network", Author::Schedule)).await;
            assert_eq!(begun.is_ok(), attempt == 0);
        }
    }
    for (limit, expected) in [(2, ["r3", "r2"].as_slice()), (5, &["r3", "r2", "r1"])] {
        let listed = states.newest_runs(&estate("network"), limit).await.unwrap();
        let runs: Vec<&str> = listed.iter().map(|state| state.id.as_str()).collect();
        assert_eq!(runs, expected);
    }
}

fn ada() -> Principal {
    Principal::from_stored("arn:aws:iam::111122223333:user/ada")
}

#[tokio::test]
async fn an_approval_names_the_plan_that_was_looked_at() {
    let (states, _) = states();
    let state = waiting(&states, "network", Author::Login("grace".into())).await;
    let state = states.verify(state).await.unwrap();
    let check = |digest| approval::waiting_plan(&state, digest).map(drop);
    assert!(check(DIGEST).is_ok());
    assert!(matches!(check("other"), Err(ApprovalError::OtherPlan { .. })));
    assert!(matches!(check(""), Err(ApprovalError::OtherPlan { .. })));
}

/// Checks whether the principal may approve a run.
async fn approve(
    states: &RunStates,
    state: &StoredRun,
    principal: &Principal,
) -> Result<(), ApprovalError> {
    let deployment = Deployment::parse(DEPLOYMENT).unwrap();
    let state = states.verify(state.clone()).await?;
    approval::waiting_plan(&state, DIGEST)?;
    let board = Board::default();
    approval::check(states, &deployment, &View::new(&board), &state, principal, Occasion::Waiting)
        .await
        .map(drop)
}

#[tokio::test]
async fn an_author_does_not_approve_a_change_of_their_own() {
    let (states, _) = states();
    let state = waiting(&states, "network", Author::Login("Ada".into())).await;
    let refused = approve(&states, &state, &ada()).await;
    assert!(matches!(refused, Err(ApprovalError::Refused(Refusal::OwnChange { .. }))));
    // Without a known git login, it cannot be ruled out that the approver is the author.
    let unmapped = Principal::from_stored("arn:aws:sts::111122223333:assumed-role/Deployer/x");
    let refused = approve(&states, &state, &unmapped).await;
    assert!(matches!(refused, Err(ApprovalError::Refused(Refusal::Unmapped { .. }))));

    let mut own_state = state.clone();
    own_state.request_copy_mut().author = Author::Principal(ada());
    let refused = approve(&states, &own_state, &ada()).await;
    assert!(matches!(refused, Err(ApprovalError::Refused(Refusal::OwnChange { .. }))));
    // An estate's settings can allow authors to approve.
    own_state.estate = estate("service");
    assert!(approve(&states, &own_state, &ada()).await.is_ok());
}

#[tokio::test]
async fn who_wrote_a_commit_that_somebody_else_pushed_does_not_approve_it() {
    let (states, _) = states();
    let grace = Author::Login("grace".into());
    let state = waiting(&states, "network", grace.clone()).await;
    assert!(approve(&states, &state, &ada()).await.is_ok());
    let (states, _) = self::states();
    let authors = ["eve", "ADA"].map(str::to_owned).into();
    begin(&states, NewRun { authors, ..new("r1", "network", grace.clone()) }).await.unwrap();
    let state = waiting(&states, "network", grace).await;
    let refused = approve(&states, &state, &ada()).await;
    let Err(ApprovalError::Refused(Refusal::OwnChange { author, .. })) = refused else {
        panic!("{refused:?}")
    };
    assert_eq!(author, "ADA");
}

#[tokio::test]
async fn the_first_decision_counts() {
    let (states, _) = states();
    let state = waiting(&states, "network", Author::Login("grace".into())).await;
    let eve = Principal::from_stored("eve");
    let record = |decision, principal| {
        let states = states.clone();
        let state = state.clone();
        async move {
            approval::record(&states, &state.estate, &state.id, &plan(), decision, &principal).await
        }
    };
    let first = record(Decision::Approved, ada()).await.unwrap();
    assert_eq!(record(Decision::Approved, ada()).await.unwrap(), first, "a repeated request");
    for (decision, principal) in [(Decision::Declined, ada()), (Decision::Approved, eve)] {
        let refused = record(decision, principal).await;
        assert!(matches!(refused, Err(ApprovalError::Decided(_))), "{refused:?}");
    }
}

#[tokio::test]
async fn apply_believes_approvals_and_no_status() {
    let (states, _) = states();
    let state = waiting(&states, "network", Author::Login("grace".into())).await;
    let approve = |state: &mut StoredRun| forge_status(state, Status::Approved);
    let state = states.change_run(&state.estate, &state.id, approve).await.unwrap();
    let policy = Approvals::default();
    let require = |plan: PlanReference| {
        let states = states.clone();
        let policy = policy.clone();
        let state = state.clone();
        async move { approval::require(&states, &policy, &state.estate, &state.id, &plan).await }
    };
    assert!(matches!(require(plan()).await, Err(ApprovalError::Missing { .. })));
    approval::record(&states, &state.estate, &state.id, &plan(), Decision::Approved, &ada())
        .await
        .unwrap();
    assert_eq!(require(plan()).await.unwrap(), Some(ada()));
    let other = PlanReference { plan_digest: "other".into(), ..plan() };
    assert!(matches!(require(other).await, Err(ApprovalError::OtherPlan { .. })));
}

#[tokio::test]
async fn nobody_has_to_approve_where_the_policy_says_so() {
    let (states, _) = states();
    let policy = Approvals { required: false, ..Approvals::default() };
    let run = RunId::from_stored("r1");
    let required = approval::require(&states, &policy, &estate("network"), &run, &plan()).await;
    assert_eq!(required.unwrap(), None);
}

#[tokio::test]
async fn a_change_starts_from_the_invocations_copy_and_keeps_what_another_has_written_since() {
    let store = Arc::new(CountingStore::new(Arc::new(MemoryStore::new())));
    let clock = Arc::new(SetClock::at(1_000_000));
    let random = Arc::new(Counter::default());
    let own = RunStates::new(store.clone(), clock.clone(), random.clone());
    let other = RunStates::new(store.clone(), clock, random);
    let new = new("r1", "network", Author::Login("ada".into()));
    own.begin_run(own.new_origin(&new)).await.unwrap();
    let NewRun { estate, run, .. } = &new;
    let ada = Principal::from_stored("ada");

    let before = store.counts().total();
    own.recall_run(estate, run).await.unwrap();
    own.change_run(estate, run, |state| state.progress.has_changes = true).await.unwrap();
    own.change_origin(estate, run, |origin| origin.on_branch = true).await.unwrap();
    assert_eq!(store.counts().total() - before, 2);

    other.change_run(estate, run, |state| state.progress.is_paused = true).await.unwrap();
    other.change_origin(estate, run, |origin| origin.stopped_by = Some(ada.clone())).await.unwrap();
    let state = own.change_run(estate, run, |_| {}).await.unwrap();
    let origin = own.change_origin(estate, run, |_| {}).await.unwrap();
    assert!(state.progress.is_paused && origin.stopped_by.is_some());

    other.change_origin(estate, run, |origin| origin.on_branch = false).await.unwrap();
    assert!(!own.read_run(estate, run).await.unwrap().request.on_branch);
}
