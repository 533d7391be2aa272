//! Finds out whether a person has cancelled or stopped the run while a step works.

use engine_model::environment::identifiers::Principal;
use run_model::runner::StepName;
use run_step::step::Step;

/// The person who has asked this step to end, if any. A failed read returns `None`, and the next
/// poll tries again.
pub(crate) async fn requester(step: &Step<'_>, name: StepName) -> Option<Principal> {
    let estate = &step.run.estate;
    let run = &step.run.run;
    match name {
        // A stop request for an apply is read from the run's trusted `Origin` and not from its
        // state, which any function that runs providers can write.
        StepName::Apply => match &step.state.request.stopped_by {
            Some(known) => Some(known.clone()),
            None => {
                step.states
                    .origin(estate, run)
                    .await
                    .inspect_err(
                        |error| tracing::warn!(%error, "cannot check whether the run was stopped"),
                    )
                    .ok()??
                    .stopped_by
            }
        },
        _ => step
            .states
            .stored_run(estate, run)
            .await
            .inspect_err(
                |error| tracing::warn!(%error, "cannot check whether the run was cancelled"),
            )
            .ok()?
            .cancelled_by()
            .cloned(),
    }
}
