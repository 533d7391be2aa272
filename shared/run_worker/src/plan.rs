//! The plan step: turns a source archive into a saved plan.

mod conclude;
mod planning;
mod prepare;
mod purpose;
mod usage;

use crate::disk_lock::DiskAccess;
use crate::long_runner::restartable_step;
use crate::outside_files::Collector;
use crate::undeclared;
use purpose::Purpose;
use run_model::reference::{Answer, Invocation};
use run_model::runner::{Runner, StepAnswer, StepName};
use run_step::environment::function::FunctionEnvironment;
use run_step::error::StepError;
use run_step::output::StepOutput;
use run_step::step::Step;
use std::ops::ControlFlow::{Break, Continue};

const PLANNING_ALONE: &str = "A data source wrote a file outside the checkout while another step \
    was running, so the plan is made again while other steps wait. To avoid this, write the file \
    below ${path.module}.";

/// Plans a run's configuration, and stores the plan.
///
/// A plan that does not finish in time moves to the long runner, and a plan with a change that no
/// runner of the deployment has time for is rejected.
///
/// # Errors
/// On a transient failure. Other failures are returned as an [`Answer`].
pub async fn plan_on(
    environment: &FunctionEnvironment,
    invocation: Invocation,
    runner: &Runner,
) -> Result<StepAnswer, StepError> {
    restartable_step(environment, invocation, StepName::Plan, runner, async |step| {
        step.origin()?.check_trusted_source()?;
        make_plan(step, runner).await
    })
    .await
}

/// Plans, for both `plan` and `preview`. Only the final plan of a run in mode `deploy` is signed
/// and stored.
pub(crate) async fn make_plan(step: &mut Step<'_>, runner: &Runner) -> Result<Answer, StepError> {
    step.origin()?.check_archive(&step.run)?;
    if step.origin()?.is_undeclared {
        return Box::pin(undeclared::conclude(step)).await;
    }
    let deployment = &step.environment.deployment().await?;
    let purpose = Purpose::for_step(step);
    let mut access = DiskAccess::Shared;
    loop {
        // Box the futures: they are large, and a step has a limited stack.
        let mut prepared = match Box::pin(prepare::prepare(step, deployment, access)).await? {
            Continue(prepared) => prepared,
            Break(answer) => return Ok(answer),
        };
        let disk = step.environment.disk(&prepared.checkout.bundle);
        let outside = Collector::start(step.environment, disk)?;
        let planned =
            match Box::pin(planning::plan(step, deployment, purpose, &mut prepared)).await? {
                Continue(planned) => planned,
                Break(answer) => return Ok(answer),
            };
        if purpose == Purpose::Apply {
            prepared.checkout.preparation.outside =
                outside.collect(&planned.saved, &prepared.source.configuration);
        }
        if !(prepared.checkout.has_shared_disk() && outside.has_affected(&planned.saved)) {
            let concluding =
                conclude::conclude(step, deployment, purpose, &prepared, planned, runner);
            return Box::pin(concluding).await;
        }
        step.note(StepOutput::default().line(PLANNING_ALONE), |_| {}).await?;
        access = DiskAccess::Exclusive;
    }
}
