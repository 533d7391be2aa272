//! Records the dependencies between estates that the fetch step finds, so that [`crate::order`] can
//! run the estates in order.

use crate::order::previews::ProposedOrder;
use crate::order::{self, Graph, OtherDeclarations};
use engine_model::source::Source;
use run_model::used_outputs::UsedOutputs;
use run_step::environment::function::OpenBundle;
use run_step::error::StepError;
use run_step::output::StepOutput;
use run_step::step::Step;

/// Stores the dependencies between estates that the fetched commit declares with `depends_on`. A
/// pull request's run does not change the stored dependencies. Its `depends_on` settings order only
/// the previews of its commit.
pub(super) async fn record_fetched(
    step: &mut Step<'_>,
    bundle: &OpenBundle,
    source: &Source,
) -> Result<(), StepError> {
    let Some(commit) = step.state.commit().cloned() else { return Ok(()) };
    let deployment = step.environment.deployment().await?;
    let tables = &bundle.estates;
    let requested = step.state.request.requested;
    let mut progress = step.state.progress.clone();
    if !step.origin()?.kind().is_preview() {
        let is_rollback = step.origin()?.is_submitted_rollback();
        let others = if is_rollback { OtherDeclarations::Kept } else { OtherDeclarations::Dropped };
        order::record_declared(&step.states, &deployment, &commit, tables, requested, others)
            .await?;
        progress.uses = if bundle.settings.is_prepared() {
            UsedOutputs::All
        } else {
            UsedOutputs::from_configuration(&source.bundle)
        };
    } else if step.origin()?.proposed_commit().is_some() {
        let proposed = ProposedOrder::declare(&step.states, &deployment, &commit, tables).await?;
        progress.downstream = proposed.all_downstream(&step.run.estate);
    }
    if progress == step.state.progress {
        return Ok(());
    }
    step.note(StepOutput::default(), |state| {
        state.progress.uses.clone_from(&progress.uses);
        state.progress.downstream.clone_from(&progress.downstream);
    })
    .await
}

/// Records the estates downstream of a destroy or a rollback. They go into the run's trusted
/// `Origin`, so that no provider can hide them from an approver.
pub(super) async fn record_endangered(step: &mut Step<'_>) -> Result<(), StepError> {
    if !step.origin()?.may_break_downstream() {
        return Ok(());
    }
    let deployment = step.environment.deployment().await?;
    let mut downstream =
        Graph::read(&step.states, &deployment).await?.all_downstream(&step.run.estate);
    downstream.remove(&step.run.estate);
    step.change_origin(|origin| origin.downstream.clone_from(&downstream)).await
}
