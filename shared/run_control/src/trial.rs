//! Reports a run of a [trial](run_model::trial), which tests a deployment by applying a built-in
//! configuration.

use crate::report;
use run_model::reference::{Answer, Outcome, ReportInvocation};
use run_step::environment::function::FunctionEnvironment;
use run_step::error::StepError;
use run_store::artifact::ArtifactError;

/// Records the status of a trial's run without sending notifications. If the run has ended, this
/// also stores a marker that its execution will read and write nothing more. That holds because the
/// state machine invokes no other Lambda function afterwards.
///
/// # Errors
/// As [`report::report`].
pub async fn report(
    environment: &FunctionEnvironment,
    invocation: ReportInvocation,
) -> Result<Answer, StepError> {
    let run = invocation.run.clone();
    let outcome = invocation.outcome;
    let reported = report::report(environment, invocation, None, async |_| Vec::new()).await?;
    if outcome != Outcome::Waiting {
        let artifacts = environment.stores(&run.estate.0).await?.artifacts;
        run_store::trial::mark_finished(&*artifacts, &run.run)
            .await
            .map_err(ArtifactError::from)?;
    }
    Ok(reported.answer)
}
