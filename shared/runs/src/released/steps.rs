//! The steps of a run. Each returns an error for a transient failure, and a response for everything
//! else.

use super::environment::FunctionEnvironment;
use super::repositories::RepositoryHosts;
use engine::Deadline;
use run_control::fetch::module_installation::ModuleNetwork;
use run_control::notify::{Notifier, NotifyError};
use run_control::render::RenderInvocation;
use run_control::report::Reported;
use run_control::sweep::SweepReported;
use run_model::reference::{Answer, Invocation, ReportInvocation};
use run_model::run::Run;
use run_model::runner::{Runner, StepAnswer};
use run_model::state::RunState;
use run_model::sweep::SweepInvocation;
use run_step::error::StepError;
use run_worker::preview::PreviewAnswer;
use vcs::repository::Repositories;

/// Fetches a run's source, with its modules and providers.
pub async fn fetch(
    environment: &FunctionEnvironment,
    repositories: &dyn Repositories,
    network: &ModuleNetwork,
    invocation: Invocation,
) -> Result<Answer, StepError> {
    run_control::fetch::fetch(&environment.working(), repositories, network, invocation).await
}

/// Plans a commit that is not on its estate's branch, within the time of a runner.
pub async fn preview_on(
    environment: &FunctionEnvironment,
    invocation: Invocation,
    runner: &Runner,
) -> Result<PreviewAnswer, StepError> {
    run_worker::preview::preview_on(&environment.working(), invocation, runner).await
}

/// Plans a run's configuration, and stores the plan.
pub async fn plan(
    environment: &FunctionEnvironment,
    invocation: Invocation,
) -> Result<Answer, StepError> {
    run_worker::plan::plan(&environment.working(), invocation).await
}

/// Like [`plan`], within the time of a runner.
pub async fn plan_on(
    environment: &FunctionEnvironment,
    invocation: Invocation,
    runner: &Runner,
) -> Result<StepAnswer, StepError> {
    run_worker::plan::plan_on(&environment.working(), invocation, runner).await
}

/// Checks a run's plan against its recorded request, renders it, and decides whether the run waits
/// for an approval.
pub async fn render(
    environment: &FunctionEnvironment,
    invocation: RenderInvocation,
) -> Result<Answer, StepError> {
    run_control::render::render(&environment.working(), invocation, None).await
}

/// Like [`render`]. With `hosts`, a pull request's review can approve the plan.
pub async fn render_with_reviews(
    environment: &FunctionEnvironment,
    invocation: RenderInvocation,
    hosts: Option<&RepositoryHosts>,
) -> Result<Answer, StepError> {
    let hosts = hosts.map(RepositoryHosts::working);
    run_control::render::render(&environment.working(), invocation, hosts.as_ref()).await
}

/// Runs every validation stage on a run's plan, without changing anything.
pub async fn validate(
    environment: &FunctionEnvironment,
    invocation: Invocation,
) -> Result<Answer, StepError> {
    run_worker::validate::validate(&environment.working(), invocation).await
}

/// Like [`validate`], within the time of a runner.
pub async fn validate_on(
    environment: &FunctionEnvironment,
    invocation: Invocation,
    runner: &Runner,
) -> Result<StepAnswer, StepError> {
    run_worker::validate::validate_on(&environment.working(), invocation, runner).await
}

/// Applies a run's plan, if it was approved or needs no approval.
pub async fn apply(
    environment: &FunctionEnvironment,
    invocation: Invocation,
    deadline: Deadline,
) -> Result<Answer, StepError> {
    run_worker::apply::apply(&environment.working(), invocation, deadline).await
}

/// Like [`apply`], within the time of a runner.
pub async fn apply_on(
    environment: &FunctionEnvironment,
    invocation: Invocation,
    runner: &Runner,
) -> Result<StepAnswer, StepError> {
    run_worker::apply::apply_on(&environment.working(), invocation, runner).await
}

/// Records a run's outcome, and sends its report.
pub async fn report<F>(
    environment: &FunctionEnvironment,
    invocation: ReportInvocation,
    api: Option<&str>,
    notifiers: impl FnOnce(RunState) -> F,
) -> Result<Reported, StepError>
where
    F: Future<Output = Vec<Result<Box<dyn Notifier>, NotifyError>>>,
{
    let notifiers = |run: Run| notifiers(RunState::from(&run));
    run_control::report::report(&environment.working(), invocation, api, notifiers).await
}

/// Sends the report of a drift scan.
pub async fn report_sweep(
    environment: &FunctionEnvironment,
    invocation: SweepInvocation,
    api: Option<&str>,
    notifiers: Vec<Result<Box<dyn Notifier>, NotifyError>>,
) -> Result<SweepReported, StepError> {
    run_control::sweep::report_sweep(&environment.working(), invocation, api, notifiers).await
}
