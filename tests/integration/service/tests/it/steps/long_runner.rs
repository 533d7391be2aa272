//! Steps that do not fit into one invocation.

use super::{DEPLOYMENT, FILES, Scene, scene, success};
use engine_model::environment::identifiers::Principal;
use engine_model::environment::stop::Deadline;
use jiff::SignedDuration;
use run_control::build_quota::{RefusalInvocation, after_refusal};
use run_model::reference::{Answer, Invocation, Mode, Outcome, RunReference};
use run_model::run::lifecycle::Event;
use run_model::runner::{BuildTimeout, Compute, Runner, StepAnswer, StepName};
use run_model::status::Status;
use run_worker::apply::apply_on;
use run_worker::plan::plan_on;
use run_worker::validate::validate_on;
use std::sync::Arc;
use std::time::Duration;
use test_environment::SetClock;

const SLOW: &str = "[durations]\nterraform_data = \"2h\"\n";
pub(super) const LONG: Duration = Duration::from_secs(10 * 60 * 60);

fn runner(scene: &Scene, compute: Compute, time: SignedDuration) -> Runner {
    let now = scene.environment.clock.now();
    Runner::new(compute, now, Deadline::at(now + time))
}

pub(super) fn lambda(scene: &Scene) -> Runner {
    runner(scene, Compute::Lambda, SignedDuration::from_mins(15))
}

pub(super) fn build(scene: &Scene) -> Runner {
    runner(scene, Compute::CodeBuild { build: "stack:1".into() }, SignedDuration::from_hours(10))
}

/// An invocation that has time for any plan.
pub(super) fn unhurried(scene: &Scene) -> Runner {
    runner(scene, Compute::Lambda, SignedDuration::from_hours(7 * 24))
}

/// An invocation that has no time left.
fn expired(scene: &Scene) -> Runner {
    let now = scene.environment.clock.now();
    Runner::new(Compute::Lambda, now, Deadline { end: now, threshold: Duration::ZERO })
}

pub(super) fn invocation(run: &RunReference) -> Invocation {
    Invocation { run: run.clone() }
}

#[track_caller]
pub(super) fn stays(answer: StepAnswer) -> Answer {
    match answer {
        StepAnswer::Other(answer) => answer,
        StepAnswer::LongRunner { .. } => panic!("the step moves to the long runner"),
    }
}

async fn fetched(scene: &Scene) -> RunReference {
    success(scene.fetch(&scene.begin("r1", Mode::Deploy).await, FILES).await)
}

async fn approved(scene: &Scene) -> RunReference {
    let runner = lambda(scene).with_long_runner(LONG);
    let run = fetched(scene).await;
    let planned = plan_on(&scene.environment, invocation(&run), &runner).await;
    let run = scene.await_approval(&run, &stays(planned.unwrap())).await;
    scene.approve(&run).await;
    run
}

#[tokio::test]
async fn slow_changes_are_applied_on_the_long_runner_and_the_report_says_so() {
    let scene = scene(&format!("{DEPLOYMENT}{SLOW}"));
    let environment = &scene.environment;
    let run = approved(&scene).await;
    let answer =
        apply_on(environment, invocation(&run), &lambda(&scene).with_long_runner(LONG)).await;
    assert_eq!(answer.unwrap(), StepAnswer::LongRunner { run: run.clone() });
    assert_eq!(scene.state(&run).await.status(), Status::Validated);

    success(stays(apply_on(environment, invocation(&run), &build(&scene)).await.unwrap()));
    let report = scene.report(&run, Outcome::Applied, None).await;
    for text in ["terraform_data.a", "The apply step moves to the long runner", "2 added"] {
        assert!(report.text.contains(text), "{}", report.text);
    }
    let facts = report.details.unwrap().facts;
    let fact = |name: &str| &facts.iter().find(|fact| fact.name == name).unwrap().value;
    assert_eq!(fact("Plan ran on"), "Lambda");
    assert_eq!(fact("Apply ran on"), "Lambda, then the long runner (CodeBuild build stack:1)");
}

#[tokio::test]
async fn an_estates_duration_overrides_the_deployments() {
    let scene = scene(&format!("{DEPLOYMENT}durations.terraform_data = \"10s\"\n{SLOW}"));
    let run = approved(&scene).await;
    let runner = lambda(&scene).with_long_runner(LONG);
    success(stays(apply_on(&scene.environment, invocation(&run), &runner).await.unwrap()));
}

#[tokio::test]
async fn a_plan_that_no_runner_has_time_for_is_rejected_and_not_kept() {
    for (long_runner, remedy) in [
        (None, "Set the stack parameter LongRunner to enabled"),
        (Some(Duration::from_secs(60 * 60)), "LongRunnerTimeoutMinutes"),
    ] {
        let scene = scene(&format!("{DEPLOYMENT}{SLOW}"));
        let runner = long_runner.into_iter().fold(lambda(&scene), Runner::with_long_runner);
        let answer = plan_on(&scene.environment, invocation(&fetched(&scene).await), &runner).await;
        let Answer::Rejected { run, code } = stays(answer.unwrap()) else { panic!("not rejected") };
        assert_eq!(&*code, "too_long");
        assert_eq!(&run.plan, &None);
        let text = scene.report(&run, Outcome::Rejected, Some(&code)).await.text;
        assert!(text.contains("  - terraform_data.b") && text.contains(remedy), "{text}");
    }
}

#[tokio::test]
async fn an_apply_fails_instead_of_looping_if_the_long_runner_was_turned_off_after_the_plan() {
    let scene = scene(&format!("{DEPLOYMENT}{SLOW}"));
    let run = approved(&scene).await;
    let answer = apply_on(&scene.environment, invocation(&run), &lambda(&scene)).await;
    assert_eq!(stays(answer.unwrap()), Answer::Failed { run, code: "too_long".into() });
}

#[tokio::test]
async fn a_plan_that_runs_out_of_time_moves_to_the_long_runner_or_fails() {
    let scene = scene(DEPLOYMENT);
    let environment = &scene.environment;
    let run = fetched(&scene).await;
    let answer =
        plan_on(environment, invocation(&run), &expired(&scene).with_long_runner(LONG)).await;
    assert_eq!(answer.unwrap(), StepAnswer::LongRunner { run: run.clone() });
    assert_eq!(scene.state(&run).await.progress.code, None);
    let answer = stays(plan_on(environment, invocation(&run), &build(&scene)).await.unwrap());
    assert!(success(answer).plan.is_some());

    let answer = plan_on(environment, invocation(&run), &expired(&scene)).await;
    assert_eq!(stays(answer.unwrap()), Answer::Failed { run, code: "too_long".into() });
}

#[tokio::test]
async fn after_a_validation_on_the_long_runner_neither_validate_nor_apply_tries_lambda() {
    let scene = scene(DEPLOYMENT);
    let environment = &scene.environment;
    let run = approved(&scene).await;
    success(stays(validate_on(environment, invocation(&run), &build(&scene)).await.unwrap()));
    let runner = lambda(&scene).with_long_runner(LONG);
    let moves = StepAnswer::LongRunner { run: run.clone() };
    assert_eq!(validate_on(environment, invocation(&run), &runner).await.unwrap(), moves);
    assert_eq!(apply_on(environment, invocation(&run), &runner).await.unwrap(), moves);
    assert_eq!(scene.state(&run).await.status(), Status::Validated);
}

#[tokio::test]
async fn a_parallelism_that_is_not_a_positive_number_fails_the_run() {
    let mut scene = scene(DEPLOYMENT);
    scene.environment.variables.insert("PLUMB_PARALLELISM".into(), "0".into());
    let run = fetched(&scene).await;
    assert_eq!(scene.plan(&run).await, Answer::Failed { run, code: "deployment".into() });
}

/// A run whose slow apply has moved to the long runner, which has not started yet.
async fn waiting_for_a_build(scene: &Scene) -> RunReference {
    let run = approved(scene).await;
    let runner = lambda(scene).with_long_runner(LONG);
    let answer = apply_on(&scene.environment, invocation(&run), &runner).await;
    assert_eq!(answer.unwrap(), StepAnswer::LongRunner { run: run.clone() });
    run
}

/// Reports that CodeBuild has refused the run's build, because the account may queue only `builds`
/// builds.
pub(super) async fn refused(scene: &Scene, run: &RunReference, builds: u32) -> StepAnswer {
    let refusal = format!(
        "Cannot have more than {builds} builds in queue for the account (Service: AWSCodeBuild)"
    );
    let invocation = RefusalInvocation { run: run.clone(), step: StepName::Apply, refusal };
    after_refusal(&scene.environment, invocation).await.unwrap()
}

#[tokio::test]
async fn an_account_without_builds_fails_the_run_at_once_and_names_the_quota() {
    let scene = scene(&format!("{DEPLOYMENT}{SLOW}"));
    let run = waiting_for_a_build(&scene).await;
    let Answer::Failed { code, .. } = stays(refused(&scene, &run, 0).await) else { panic!() };
    assert_eq!(code, "build_quota");
    let text = scene.report(&run, Outcome::Failed, Some(&code)).await.text;
    for expected in ["Concurrently running builds for", "/Small", "Nothing was changed"] {
        assert!(text.contains(expected), "{text}");
    }
}

#[tokio::test]
async fn a_run_waits_eight_hours_for_the_builds_of_others() {
    let mut scene = scene(&format!("{DEPLOYMENT}{SLOW}"));
    let run = waiting_for_a_build(&scene).await;
    let start = scene.environment.clock.seconds();
    for (hours, waits) in [(0, true), (4, true), (7, true), (8, false)] {
        scene.environment.clock = Arc::new(SetClock::at(start + hours * 60 * 60));
        let answer = refused(&scene, &run, 1).await;
        assert_eq!(matches!(answer, StepAnswer::LongRunner { .. }), waits, "{hours}: {answer:?}");
    }
    let text = scene.report(&run, Outcome::Failed, None).await.text;
    assert_eq!(text.matches("waits for other builds").count(), 1, "{text}");
}

#[tokio::test]
async fn a_run_that_waits_for_a_build_can_be_cancelled() {
    let scene = scene(&format!("{DEPLOYMENT}{SLOW}"));
    let environment = &scene.environment;
    let run = waiting_for_a_build(&scene).await;
    let cancel = Event::CancelledBy(Principal::from_stored("ada"));
    environment.run_states().await.unwrap().handle(&run.estate, &run.run, &cancel).await.unwrap();
    let cancelled = Answer::Failed { run: run.clone(), code: "cancelled".into() };
    assert_eq!(stays(refused(&scene, &run, 1).await), cancelled);
    // A build that was queued starts nothing either.
    let answer = apply_on(environment, invocation(&run), &build(&scene)).await;
    assert_eq!(stays(answer.unwrap()), cancelled);
}

/// The stop request came while the run was `applying`, just before it moved to the long runner. The
/// request is therefore stored, but has not cancelled the run.
#[tokio::test]
async fn a_stop_just_before_the_move_cancels_the_run_without_a_build() {
    let scene = scene(&format!("{DEPLOYMENT}{SLOW}"));
    let run = waiting_for_a_build(&scene).await;
    scene.stop(&run).await;
    assert_eq!(stays(refused(&scene, &run, 1).await), Answer::Continue { run: run.clone() });
    let runner = lambda(&scene).with_long_runner(LONG);
    let answer = apply_on(&scene.environment, invocation(&run), &runner).await;
    assert_eq!(stays(answer.unwrap()), Answer::Failed { run, code: "cancelled".into() });
}

#[tokio::test]
async fn a_call_that_would_outlast_a_shortened_build_is_not_started() {
    let scene = scene(&format!("{DEPLOYMENT}{SLOW}"));
    let run = waiting_for_a_build(&scene).await;
    let compute = Compute::CodeBuild { build: "stack:1".into() };
    let short = runner(&scene, compute, SignedDuration::from_mins(40))
        .with_build_timeout(BuildTimeout::Shortened { minutes: 45 });
    let answer = stays(apply_on(&scene.environment, invocation(&run), &short).await.unwrap());
    assert_eq!(answer, Answer::Failed { run: run.clone(), code: "too_long".into() });
    let text = scene.report(&run, Outcome::Failed, None).await.text;
    assert!(text.contains("after 45 minutes") && text.contains("AWS Support"), "{text}");
}
