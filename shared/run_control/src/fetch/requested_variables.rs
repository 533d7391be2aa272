//! Checks the variables that a request sets.

use language::diagnostics::Diagnostics;
use language::module::Module;
use run_model::origin::Origin;
use run_step::error::StepError;
use run_step::output::StepOutput;
use run_step::step::Step;
use run_step::variables::check_requested;

/// Validates the variable values that were passed with the run's request, using
/// [`check_requested`]. If one is refused, it may be a secret, so all values are removed from the
/// run's stored request (`Origin`) and from its run state.
pub(super) async fn screen_requested(
    step: &mut Step<'_>,
    module: &Module,
) -> Result<Diagnostics, StepError> {
    let refusals = check_requested(&step.options(), module);
    if refusals.has_errors() {
        let remove = |request: &mut Origin| request.options = request.options.without_values();
        step.change_origin(remove).await?;
        step.note(StepOutput::default(), |state| remove(state.request_copy_mut())).await?;
    }
    Ok(refusals)
}
