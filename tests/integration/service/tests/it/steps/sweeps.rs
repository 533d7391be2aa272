//! The end of a drift scan: one report of all its runs, however they ended.

use super::{DEPLOYMENT, PLUMB, scene, success};
use async_trait::async_trait;
use engine_model::environment::identifiers::RunId;
use run_control::notify::{Notifier, NotifyError, Report, SweepReport};
use run_model::reference::{Answer, Mode, Outcome, RunReference};
use run_model::run::StoredRun;
use run_model::status::Status;
use run_model::sweep::{SweepAnswer, SweepEnd, SweepInvocation, SweepReference};
use std::sync::{Arc, Mutex};
use test_runs::forge_status;

/// A notifier that records only the reports of drift scans.
struct SweepListener(Arc<Mutex<Vec<SweepReport>>>);

#[async_trait]
impl Notifier for SweepListener {
    async fn notify(&self, report: &Report) -> Result<(), NotifyError> {
        panic!("{report:?}");
    }
    async fn notify_of_sweep(&self, report: &SweepReport) -> Result<(), NotifyError> {
        self.0.lock().unwrap().push(report.clone());
        Ok(())
    }
}

#[tokio::test]
async fn a_sweep_is_told_once_and_ends_what_did_not_come_to_its_end() {
    let scene = scene(DEPLOYMENT);
    let clean = scene.begin("r1", Mode::Drift).await;
    let clean =
        success(scene.fetch(&clean, &[("plumb.toml", PLUMB), ("network/main.tf", "")]).await);
    let Answer::NothingToDo { run } = scene.plan(&clean).await else { panic!("it goes on") };
    scene.report(&run, Outcome::Planned, None).await;
    let broken = scene.begin("r2", Mode::Drift).await;
    let files = [("plumb.toml", PLUMB), ("network/main.tf", "resource {")];
    let Answer::Failed { code, run } = scene.fetch(&broken, &files).await else { panic!("read") };
    scene.report(&run, Outcome::Failed, Some(&code)).await;
    let drifted = scene.begin("r3", Mode::Drift).await;
    let states = scene.environment.run_states().await.unwrap();
    let differs = |state: &mut StoredRun| {
        state.progress.has_changes = true;
        forge_status(state, Status::Told);
    };
    states.change_run(&drifted.estate, &drifted.run, differs).await.unwrap();
    // An aborted execution has left its run unfinished.
    let unfinished = scene.begin("r4", Mode::Drift).await;
    let absent = RunReference { run: RunId::from_stored("r5"), ..unfinished.clone() };
    let id = RunId::from_stored("s1");
    let runs = vec![clean, broken, drifted, unfinished.clone(), absent];
    states.begin_sweep(&id, runs).await.unwrap();

    let heard = Arc::new(Mutex::new(Vec::new()));
    for _ in 0..2 {
        let drift = SweepReference { id: id.clone(), runs: "~drift/s1".to_owned() };
        let notifiers: Vec<Result<Box<dyn Notifier>, NotifyError>> = vec![
            Ok(Box::new(SweepListener(heard.clone()))),
            Err(NotifyError { to: "nobody".into(), problem: "is not there".into() }),
        ];
        let invocation = SweepInvocation { drift };
        let api = Some("https://api.example/");
        let reported =
            run_control::sweep::report_sweep(&scene.environment, invocation, api, notifiers)
                .await
                .unwrap();
        assert_eq!(reported.failures.len(), 1, "who is not told is no reason to fail");
        let answer = SweepEnd::Failed;
        let expected = SweepAnswer { answer, estates: 5, drifted: 1, not_checked: 3 };
        assert_eq!(reported.answer, expected);
    }
    let heard = heard.lock().unwrap().clone();
    assert_eq!((heard.len(), &heard[0]), (2, &heard[1]), "the same report for a repeated step");
    let report = &heard[0];
    assert_eq!(report.line(), "Drift: 1 of 5 estates has drifted, 3 could not be checked");
    assert_eq!(report.link.as_deref(), Some("https://api.example/drift"));
    let of = |run: &str| report.looks.iter().find(|look| look.look.run == run);
    assert!(of("r1").is_none(), "what is as recorded is a number");
    assert_eq!(report.looks[0].look.run, "r3", "what differs comes first");
    assert_eq!(of("r2").unwrap().look.code.as_deref(), Some("configuration"));
    assert_eq!(of("r4").unwrap().look.code.as_deref(), Some("abandoned"));
    assert_eq!(of("r5").unwrap().look.code.as_deref(), Some("absent"));
    let link = of("r2").unwrap().look.link.clone().unwrap();
    assert_eq!(link, "https://api.example/runs/r2?estate=network");
    assert_eq!(scene.state(&unfinished).await.status(), Status::Failed);
}

#[tokio::test]
async fn a_superseded_or_cancelled_check_does_not_fail_its_scan() {
    let scene = scene(DEPLOYMENT);
    let mut runs = Vec::new();
    for code in ["superseded", "cancelled"] {
        let run = scene.begin(code, Mode::Drift).await;
        scene.report(&run, Outcome::Failed, Some(code)).await;
        runs.push(run);
    }
    let drift = SweepReference { id: RunId::from_stored("s1"), runs: "~drift/s1".to_owned() };
    let states = scene.environment.run_states().await.unwrap();
    states.begin_sweep(&drift.id, runs).await.unwrap();
    let invocation = SweepInvocation { drift };
    let reported = run_control::sweep::report_sweep(&scene.environment, invocation, None, vec![]);
    let expected =
        SweepAnswer { answer: SweepEnd::Success, estates: 2, drifted: 0, not_checked: 2 };
    assert_eq!(reported.await.unwrap().answer, expected);
}
