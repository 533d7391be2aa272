//! Records the dependencies between estates that the fetch step finds, so that [`crate::order`] can run the estates in order.

use crate::order::{self, Graph};
use handlers::source::Source;
use run_model::reference::Mode;
use run_model::used_outputs::UsedOutputs;
use run_step::environment::function::OpenBundle;
use run_step::error::StepError;
use run_step::output::StepOutput;
use run_step::step::Step;

/// Stores the dependencies between estates that the fetched commit declares with `depends_on`. A pull request's run does not change the
/// stored dependencies. It only works out which estates would be downstream after the merge, to name them in its comment.
pub(super) async fn note_fetched(
    step: &mut Step<'_>,
    bundle: &OpenBundle,
    source: &Source,
) -> Result<(), StepError> {
    let Some(commit) = step.state.commit().cloned() else { return Ok(()) };
    let deployment = step.environment.deployment().await?;
    let (tables, requested) = (&bundle.estates, step.state.requested);
    let mut order = step.state.order.clone();
    if step.origin()?.mode != Mode::Plan {
        order::note_declared(&step.states, &deployment, &commit, tables, requested).await?;
        order.uses = match bundle.settings.is_prepared() {
            true => UsedOutputs::All,
            false => UsedOutputs::of(&source.bundle),
        };
    } else if commit.pull_request.is_some() {
        let mut proposed = Graph::read(&step.states, &deployment).await?;
        proposed.declare(&deployment, &commit, tables, i64::MAX);
        order.downstream = proposed.all_downstream(&step.run.estate);
    }
    if order == step.state.order {
        return Ok(());
    }
    step.note(StepOutput::default(), |state| {
        state.order.uses.clone_from(&order.uses);
        state.order.downstream.clone_from(&order.downstream);
    })
    .await
}

/// Records the estates downstream of a run that destroys. They go into the run's trusted `Origin`, so that no provider can hide them
/// from an approver.
pub(super) async fn note_affected_by_destroy(step: &mut Step<'_>) -> Result<(), StepError> {
    if !step.options().destroy {
        return Ok(());
    }
    let deployment = step.environment.deployment().await?;
    let mut downstream =
        Graph::read(&step.states, &deployment).await?.all_downstream(&step.run.estate);
    downstream.remove(&step.run.estate);
    let recorded = step.states.change_origin(&step.run.estate, &step.run.run, |origin| {
        origin.downstream.clone_from(&downstream);
    });
    step.origin = Some(recorded.await?);
    Ok(())
}
