//! Records an estate's dependencies as the steps discover them, for [`crate::order`].

use super::output::StepOutput;
use super::{Step, StepError};
use crate::deployment::Deployment;
use crate::environment::estate_inputs::EstateInputs;
use crate::environment::function::OpenBundle;
use crate::order::{self, Graph, UsedOutputs};
use crate::run::reference::{EstateReference, Mode};
use operations::project::Project;
use operations::source::Source;
use std::collections::BTreeSet;

/// Stores the dependencies that a fetched commit declares. A pull request changes none: it only learns which estates would be
/// downstream, for its comment.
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
        order.uses = UsedOutputs::of(&source.bundle);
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

/// Records the estates downstream of a run that destroys. They go into the origin, so that no provider can hide them from an approver.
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

/// Notes the estates that a plan has read. Returns whether the run has to pass the gate again, because it did not wait for one of
/// them. Its plan may then depend on outputs that are about to change.
pub(super) async fn note_read(
    step: &mut Step<'_>,
    deployment: &Deployment,
    bundle: &OpenBundle,
    inputs: &EstateInputs,
) -> Result<bool, StepError> {
    let mut read = deployed_estates_read(deployment, bundle, inputs);
    read.remove(&step.run.estate);
    if step.run.mode == Mode::Plan || read == step.state.order.read {
        return Ok(false);
    }
    let awaited = step.state.order.awaited.as_ref();
    let is_early = awaited.is_some_and(|awaited| !read.is_subset(awaited));
    step.note(StepOutput::default(), |state| match is_early {
        // The set only grows from one attempt to the next, so the attempts end.
        true => state.order.read.extend(read.iter().cloned()),
        false => state.order.read.clone_from(&read),
    })
    .await?;
    Ok(is_early)
}

fn deployed_estates_read(
    deployment: &Deployment,
    bundle: &OpenBundle,
    inputs: &EstateInputs,
) -> BTreeSet<EstateReference> {
    let names = inputs.estates_read.names();
    if names.is_empty() {
        return BTreeSet::new();
    }
    let project = Project { estates: bundle.estates.clone(), ..Project::default() };
    let read = deployment.estates.iter().filter_map(|(name, settings)| {
        let estate = EstateReference::try_from(name.clone()).ok()?;
        let in_store = settings.workspace_name().ok()?.estate(&estate.0, &project).ok()?;
        names.contains(&in_store).then_some(estate)
    });
    read.collect()
}
