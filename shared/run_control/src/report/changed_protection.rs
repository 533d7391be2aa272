//! Explains the failure of a run whose estate has moved to the other set of workers. The worker
//! cannot do that, because IAM denies it the run's state.

use run_model::reference::{Answer, Invocation, RunReference};
use run_model::status::Status;
use run_step::environment::function::FunctionEnvironment;
use run_step::error::StepError;
use run_step::output::StepOutput;
use run_step::step::step;
use run_store::states::RunStates;

/// Adds an error to a failed run if its estate's protection has changed since `fetch`.
pub(super) async fn explain(
    environment: &FunctionEnvironment,
    states: &RunStates,
    run: &RunReference,
) -> Result<(), StepError> {
    let is_protected = environment.protected_estates().contains(&run.estate.0);
    let origin = states.origin(&run.estate, &run.run).await?;
    if origin.is_none_or(|origin| origin.archive.is_none() || origin.is_protected == is_protected) {
        return Ok(());
    }
    let noting = step(environment, Invocation { run: run.clone() }, async |step| {
        let was_applying = step.state.status() == Status::Applying;
        let error = StepError::ProtectionChanged { is_protected, was_applying };
        let output = StepOutput::error(step.describe(&error));
        step.note(output, |_| {}).await?;
        Ok(Answer::Success { run: step.run.clone() })
    });
    Box::pin(noting).await.map(drop)
}
