//! How many checks events cause, when those start, and what happens if a function dies.

use super::{Fixture, Machine, group};
use crate::steps::{FILES, success};
use async_trait::async_trait;
use engine_model::environment::clock::Clock;
use records::RecordStore;
use records::testing::{Answer, ObservedStore, Write};
use run_api::intake::receive;
use run_control::window::Windows;
use run_model::reference::{Mode, Outcome};
use run_model::run::StoredRun;
use run_model::status::Status;
use run_store::states::RunStates;
use serde_json::Value;
use state_machine::executions::{ExecutionError, Executions};
use std::sync::Arc;
use std::sync::atomic::{AtomicI64, Ordering};
use test_runs::forge_status;
use tokio::sync::Notify;

fn targets(check: &StoredRun) -> Vec<&str> {
    check
        .unverified_request()
        .options
        .targets
        .iter()
        .map(|target| target.trim_start_matches("aws_security_group."))
        .collect()
}

#[tokio::test]
async fn a_burst_of_a_thousand_events_causes_at_most_five_checks() {
    for (resources, seconds) in [(1, 0), (1, 200), (1_000, 0), (1_000, 200)] {
        let fixture = Fixture::new(&Vec::from_iter((0..resources).map(group))).await;
        let mut checks = Vec::new();
        for batch in 0..20 {
            let events =
                (batch * 50..batch * 50 + 50).map(|index| fixture.opened_port(index % resources));
            assert_eq!(fixture.send(&Vec::from_iter(events)).await.matched, 50);
            fixture.clock.advance(seconds / 20);
            for check in fixture.poll().await {
                fixture.finds(&check, &[]).await;
                checks.push(check);
            }
        }
        let last_event = fixture.clock.seconds() - seconds / 20;
        while let Some(check) = fixture.next_check().await {
            fixture.finds(&check, &[]).await;
            checks.push(check);
        }
        assert!(checks.len() <= 5, "{resources} resources in {seconds} s: {}", checks.len());
        let last = checks.last().unwrap();
        assert!(last.unverified_request().requested > last_event);
        assert_eq!(targets(last), if resources == 1 { vec!["g0"] } else { vec![] });
    }
}

#[tokio::test]
async fn a_check_starts_after_ten_seconds_and_a_repeated_event_starts_no_other() {
    let fixture = Fixture::new(&[group(1), group(2), group(3)]).await;
    let events = [fixture.opened_port(1), fixture.opened_port(2)];
    let sent = fixture.clock.seconds();
    fixture.send(&events[1..]).await;
    fixture.send(&events).await;
    let check = fixture.next_check().await.unwrap();
    assert_eq!(check.unverified_request().mode(), Mode::Drift);
    assert_eq!(check.unverified_request().requested - sent, 10);
    assert_eq!(targets(&check), ["g1", "g2"]);
    fixture.finds(&check, &[]).await;
    fixture.send(&[events[0]["detail"].clone(), events[1].clone()]).await;
    assert_eq!(fixture.next_check().await, None);
}

#[tokio::test]
async fn the_next_check_waits_for_the_previous_one_and_for_its_reads() {
    let fixture = Fixture::new(&Vec::from_iter((0..600).map(group))).await;
    fixture.send(&Vec::from_iter((0..101).map(|number| fixture.opened_port(number)))).await;
    let full_check = fixture.next_check().await.unwrap();
    fixture.finds(&full_check, &[]).await;
    fixture.send(&[fixture.opened_port(1)]).await;
    let slow = fixture.next_check().await.unwrap();
    assert_eq!(
        slow.unverified_request().requested - full_check.unverified_request().requested,
        120,
        "600 reads take two minutes"
    );

    fixture.send(&[fixture.opened_port(2)]).await;
    assert_eq!(fixture.next_check().await, None);
    fixture.finds(&slow, &[]).await;
    assert_eq!(targets(&fixture.next_check().await.unwrap()), ["g2"]);
}

#[tokio::test]
async fn no_check_starts_during_an_apply_and_one_that_overlapped_an_apply_is_repeated() {
    let fixture = Fixture::new(&[group(1)]).await;
    let scene = &fixture.scene;
    // A plan would assume the estate's roles.
    let settings = Vec::from_iter(super::DEPLOYMENT.lines().filter(|line| !line.contains(".role")));
    let root = scene.environment.scratch.parent().unwrap();
    std::fs::write(root.join("deployment"), settings.join("\n")).unwrap();
    let apply = scene.begin("apply", Mode::Deploy).await;
    let apply = scene.plan_for_approval(&success(scene.fetch(&apply, FILES).await)).await;
    scene.approve(&apply).await;
    let applying = |state: &mut StoredRun| forge_status(state, Status::Applying);
    fixture.states.change_run(&apply.estate, &apply.run, applying).await.unwrap();
    fixture.send(&[fixture.opened_port(1)]).await;
    assert_eq!(fixture.next_check().await, None);
    fixture.end(&apply, Outcome::Failed, None).await;
    let check = fixture.next_check().await.unwrap();
    fixture.end(&check.reference(), Outcome::Failed, Some("superseded")).await;
    assert_eq!(targets(&fixture.next_check().await.unwrap()), ["g1"]);
}

#[tokio::test]
async fn a_failed_targeted_check_is_followed_by_one_of_the_whole_estate() {
    let fixture = Fixture::new(&[group(1)]).await;
    fixture.send(&[fixture.opened_port(1)]).await;
    for expected in [vec!["g1"], vec![]] {
        let check = fixture.next_check().await.unwrap();
        assert_eq!(targets(&check), expected);
        fixture.end(&check.reference(), Outcome::Failed, Some("plan")).await;
    }
    assert_eq!(fixture.next_check().await, None);
}

#[tokio::test]
async fn a_window_that_lost_its_execution_is_replaced_after_the_next_run() {
    let fixture = Fixture::new(&[group(1)]).await;
    fixture.send(&[fixture.opened_port(1)]).await;
    fixture.machine.windows.lock().unwrap().clear();
    fixture.clock.advance(3_600);
    fixture.end(&fixture.begin("network", Mode::Drift).await, Outcome::Failed, None).await;
    assert_eq!(targets(&fixture.next_check().await.unwrap()), ["g1"]);
}

#[tokio::test]
async fn an_estate_without_a_repository_is_only_marked() {
    let fixture = Fixture::new(&[]).await;
    fixture.applied("uploaded", &[group(1)]).await;
    assert_eq!(fixture.send(&[fixture.opened_port(1)]).await.matched, 1);
    assert!(fixture.machine.names.lock().unwrap().is_empty());
    assert!(fixture.stored().await.contains(super::ALICE));
}

/// Simulates a crash at one write or call, which takes effect but gets no response.
struct Life {
    left: AtomicI64,
    over: Notify,
}

impl Life {
    fn ends(&self) -> bool {
        let ends = self.left.fetch_sub(1, Ordering::SeqCst) <= 1;
        if ends {
            self.over.notify_one();
        }
        ends
    }
}

struct Mortal<'a>(&'a Machine, Arc<Life>);

#[async_trait]
impl Executions for Mortal<'_> {
    async fn start(&self, name: &str, input: &Value) -> Result<(), ExecutionError> {
        let started = self.0.start(name, input).await;
        if self.1.ends() { std::future::pending().await } else { started }
    }
    async fn succeed(&self, token: &str) -> Result<(), ExecutionError> {
        self.0.succeed(token).await
    }
    async fn fail(&self, token: &str, error: &str) -> Result<(), ExecutionError> {
        self.0.fail(token, error).await
    }
}

#[tokio::test]
async fn an_event_is_checked_once_whenever_a_function_dies() {
    for writes in 1.. {
        let fixture = Fixture::new(&[group(1)]).await;
        let environment = &fixture.scene.environment;
        let events = [fixture.opened_port(1)];
        let life = Arc::new(Life { left: AtomicI64::new(writes), over: Notify::new() });
        let executions = Mortal(&fixture.machine, life.clone());
        let observer = life.clone();
        let observe =
            move |_: &Write| if observer.ends() { Answer::Withhold } else { Answer::Deliver };
        let store: Arc<dyn RecordStore> =
            Arc::new(ObservedStore::new(fixture.store.clone(), observe));
        let states = RunStates::new(store, fixture.clock.clone(), environment.random.clone());
        let deployment = environment.deployment().await.unwrap();
        let mut is_received = false;
        let work = async {
            receive(environment, &states, &executions, &events).await.unwrap();
            is_received = true;
            let (window, _) =
                fixture.machine.windows.lock().unwrap().values().next().unwrap().clone();
            for _ in 0..2 {
                Windows::new(&states, &deployment, &executions).handle(&window).await.unwrap();
                fixture.clock.advance(10);
            }
        };
        let survived = tokio::select! { () = work => true, () = life.over.notified() => false };
        // The queue delivers a batch again until it is received, and the state machine retries its
        // tasks.
        if !is_received {
            fixture.send(&events).await;
        }
        let check = fixture.next_check().await.unwrap();
        assert_eq!(targets(&check), ["g1"], "after {writes} writes");
        fixture.finds(&check, &[]).await;
        assert_eq!(fixture.next_check().await, None, "after {writes} writes");
        if survived {
            assert!(writes > 7, "{writes}");
            break;
        }
    }
}
