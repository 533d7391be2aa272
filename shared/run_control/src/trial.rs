//! Reports a run of a [trial](run_model::trial), which tests a deployment by applying a built-in
//! configuration.

use run_model::reference::RunReference;
use run_step::environment::function::FunctionEnvironment;
use run_step::error::StepError;
use run_store::artifact::ArtifactError;

/// Stores a marker that the execution of a trial's run will read and write nothing more. That holds
/// because the state machine invokes no other Lambda function after the report.
pub(crate) async fn mark_finished(
    environment: &FunctionEnvironment,
    run: &RunReference,
) -> Result<(), StepError> {
    let artifacts = environment.stores(&run.estate.0).await?.artifacts;
    let marked = run_store::trial::mark_finished(&*artifacts, &run.run).await;
    Ok(marked.map_err(ArtifactError::from)?)
}
