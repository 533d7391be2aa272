//! Runs that are cancelled between steps or during one.

use super::origin::assert_ends;
use super::{DEPLOYMENT, FILES, scene, success};
use engine_model::environment::clock::Clock;
use engine_model::environment::identifiers::Principal;
use jiff::Timestamp;
use run_model::reference::{Answer, Mode, Outcome, RunReference};
use run_model::run::StoredRun;
use run_model::run::lifecycle::Event;
use run_model::status::Status;
use run_store::states::RunStates;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;
use test_runs::apply_event;

/// Changes the state as a cancel request does.
fn stop(state: &mut StoredRun) {
    apply_event(state, &Event::CancelledBy(Principal::from_stored("grace")));
}

/// A clock that cancels a run when it is first read.
struct StopsMeanwhile {
    clock: Arc<dyn Clock>,
    states: RunStates,
    run: RunReference,
    stopped: AtomicBool,
}

impl Clock for StopsMeanwhile {
    fn now(&self) -> Timestamp {
        if !self.stopped.swap(true, Ordering::SeqCst) {
            let states = self.states.clone();
            let run = self.run.clone();
            let stopping = std::thread::spawn(move || {
                let runtime = tokio::runtime::Runtime::new().unwrap();
                runtime.block_on(states.change_run(&run.estate, &run.run, stop)).unwrap();
            });
            stopping.join().unwrap();
        }
        self.clock.now()
    }
    fn elapsed(&self) -> Duration {
        self.clock.elapsed()
    }
}

#[tokio::test]
async fn a_run_that_is_stopped_while_apply_gets_ready_changes_nothing() {
    let mut scene = scene(DEPLOYMENT);
    let run = scene.begin("r1", Mode::Deploy).await;
    let run = success(scene.fetch(&run, FILES).await);
    let run = scene.plan_for_approval(&run).await;
    scene.approve(&run).await;
    let run = success(scene.validate(&run).await);
    let states = scene.environment.run_states().await.unwrap();
    let clock = scene.environment.clock.clone();
    let stopped = AtomicBool::new(false);
    let meanwhile = StopsMeanwhile { clock, states, run: run.clone(), stopped };
    scene.environment.clock = Arc::new(meanwhile);
    let Answer::Failed { code, run } = scene.apply(&run).await else { panic!("it is applied") };
    assert_eq!(code, "cancelled");
    let report = scene.report(&run, Outcome::Failed, Some(&code)).await;
    assert_eq!(report.status, Status::Cancelled);
}

#[tokio::test]
async fn nobody_is_asked_to_approve_a_run_that_was_stopped() {
    let scene = scene(DEPLOYMENT);
    let run = scene.begin("r1", Mode::Deploy).await;
    let run = success(scene.fetch(&run, FILES).await);
    let run = scene.sign(&run).await;
    scene.change(&run, stop).await;
    assert_ends(&scene.render(&run).await, "cancelled");
    assert_eq!(scene.state(&run).await.status(), Status::Planned);
    let report = scene.report(&run, Outcome::Failed, Some("cancelled")).await;
    assert_eq!(report.status, Status::Cancelled);
}

#[tokio::test]
async fn a_run_that_was_stopped_begins_nothing_more() {
    let scene = scene(DEPLOYMENT);
    let run = scene.begin("r1", Mode::Deploy).await;
    let run = success(scene.fetch(&run, FILES).await);
    let states = scene.environment.run_states().await.unwrap();
    states.change_run(&run.estate, &run.run, stop).await.unwrap();
    let Answer::Failed { code, run } = scene.plan(&run).await else { panic!("it goes on") };
    let report = scene.report(&run, Outcome::Failed, Some(&code)).await;
    assert_eq!(report.status, Status::Cancelled);
    // A final status does not change, whatever the state machine reports afterwards.
    let again = scene.report(&run, Outcome::Applied, None).await;
    assert_eq!(again.status, Status::Cancelled);
}
