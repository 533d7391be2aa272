//! Notices a rollback that removes what the estates downstream may still use.

use engine_model::plan::Plan;
use run_step::error::StepError;
use run_step::output::StepOutput;
use run_step::removals::only_removes;
use run_step::step::Step;

const NOTE: &str = "This rollback removes objects or outputs, so it is planned again after any \
                    rollbacks of the estates downstream.";

/// Returns whether the run has to be ordered again, because it should go after those estates.
pub(super) async fn record(step: &mut Step<'_>, plan: &Plan) -> Result<bool, StepError> {
    let request = &step.state.request;
    let may_go_last = request.is_submitted_rollback()
        && request.options.is_empty()
        && !request.downstream.is_empty()
        && step.draft.is_none();
    if !may_go_last || step.state.progress.goes_last || !only_removes(plan) {
        return Ok(false);
    }
    step.note(StepOutput::default().line(NOTE), |state| state.progress.goes_last = true).await?;
    Ok(true)
}
