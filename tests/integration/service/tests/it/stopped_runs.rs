//! Runs that start no further step: a newer push has superseded them, or they started too long
//! after their request.

use crate::steps::{FILES, scene, success};
use engine_model::environment::identifiers::RunId;
use run_control::notify::{Notifier, NotifyError, comment};
use run_model::reference::{Answer, Mode, Outcome, ReportInvocation};
use run_model::run::Run;
use run_model::run::StoredRun;
use run_model::run::lifecycle::Event;
use run_model::status::Status;
use run_step::error::StepError;
use std::sync::Arc;
use test_environment::SetClock;
use test_runs::apply_event;

const DEPLOYMENT: &str = r#"
[repositories."github.com/acme/infra"]
[estates.network]
repository = "github.com/acme/infra"
"#;

/// Changes the state as a newer push does.
fn give_way(state: &mut StoredRun) {
    apply_event(state, &Event::SupersededBy(RunId::from_stored("r2")));
}

#[tokio::test]
async fn a_run_that_gave_way_to_a_newer_push_ends_at_its_next_step_and_says_so() {
    let scene = scene(DEPLOYMENT);
    let states = |run: &run_model::reference::RunReference| {
        let environment = &scene.environment;
        let run = run.clone();
        async move {
            let states = environment.run_states().await.unwrap();
            states.change_run(&run.estate, &run.run, give_way).await.unwrap();
        }
    };
    let begun = scene.begin("r1", Mode::Deploy).await;
    let fetched = success(scene.fetch(&begun, FILES).await);
    states(&fetched).await;
    let Answer::Failed { code, run } = scene.plan(&fetched).await else { panic!("it is planned") };
    assert_eq!(code, "superseded");
    let report = scene.report(&run, Outcome::Failed, Some(&code)).await;
    assert_eq!(report.status, Status::Superseded);
    assert!(report.text.contains("newer push") && report.text.contains("r2"), "{}", report.text);
    let details = report.details.as_deref().unwrap();
    assert!(details.facts.iter().any(|fact| fact.name == "Superseded by run"), "{details:?}");
}

#[tokio::test]
async fn nobody_is_asked_to_approve_what_gave_way_to_a_newer_push() {
    let scene = scene(DEPLOYMENT);
    let run = scene.begin("r1", Mode::Deploy).await;
    let run = success(scene.fetch(&run, FILES).await);
    let Answer::ApprovalRequired { run } = scene.plan(&run).await else { panic!("no plan") };
    let states = scene.environment.run_states().await.unwrap();
    states.change_run(&run.estate, &run.run, give_way).await.unwrap();
    let outcome = Outcome::Waiting;
    let task_token = Some("token".to_owned());
    let invocation =
        ReportInvocation { run: run.clone(), outcome, code: None, task_token, machine: None };
    let notifiers = async |_state: Run| Vec::<Result<Box<dyn Notifier>, NotifyError>>::new();
    let response =
        run_control::report::report(&scene.environment, invocation, None, notifiers).await;
    let error = response.unwrap_err();
    assert!(matches!(error, StepError::Superseded { .. }), "{error}");
    assert_eq!(scene.state(&run).await.progress.task_token, None);
    let report = scene.report(&run, Outcome::Superseded, None).await;
    assert_eq!(report.status, Status::Superseded);
}

#[tokio::test]
async fn a_run_that_begins_a_day_late_changes_nothing_and_says_how_to_go_on() {
    const DAY: i64 = 24 * 60 * 60;
    for (age, begins) in [(DAY, true), (DAY + 1, false)] {
        let mut scene = scene(DEPLOYMENT);
        let run = scene.begin("r1", Mode::Deploy).await;
        scene.environment.clock = Arc::new(SetClock::at(1_000_000 + age));
        let code = match scene.fetch(&run, FILES).await {
            Answer::Success { .. } if begins => continue,
            Answer::Failed { code, .. } if !begins => code,
            other => panic!("{age}: {other:?}"),
        };
        assert_eq!(code, "late");
        // Only the first step checks the run's age.
        let report = scene.report(&run, Outcome::Failed, Some(&code)).await;
        assert_eq!(report.status, Status::Failed);
        assert_eq!(report.code.as_deref(), Some("late"));
        let comment_text = comment(&report);
        assert!(
            comment_text.contains("plumb -estate=network submit")
                && comment_text.contains("nothing was changed"),
            "{comment_text}"
        );
        let again = scene.try_to_plan(&run).await.unwrap();
        assert!(matches!(again, Answer::Failed { .. }), "{again:?}");
    }
}
