//! Records the estates whose outputs a plan has read.

use run_model::deployment::Deployment;
use run_model::kind::RunKind;
use run_model::reference::EstateReference;
use run_step::environment::estate_inputs::EstateInputs;
use run_step::environment::function::OpenBundle;
use run_step::error::StepError;
use run_step::output::StepOutput;
use run_step::step::Step;
use std::collections::BTreeSet;

/// Records the estates that a plan has read. Returns whether the run has to be ordered again, because it did not wait
/// for one of them. Its plan may then depend on outputs that are about to change.
pub(crate) async fn note_read(
    step: &mut Step<'_>,
    deployment: &Deployment,
    bundle: &OpenBundle,
    inputs: &EstateInputs,
) -> Result<bool, StepError> {
    let mut read = deployed_estates_read(step, deployment, bundle, inputs)?;
    read.remove(&step.run.estate);
    if step.state.kind() == RunKind::Preview
        || step.draft.is_some()
        || read == step.state.progress.read
    {
        return Ok(false);
    }
    let awaited = step.state.progress.awaited.as_ref();
    let is_early = awaited.is_some_and(|awaited| !read.is_subset(awaited));
    step.note(StepOutput::default(), |state| match is_early {
        // The set only grows from one attempt to the next, so the number of attempts is finite.
        true => state.progress.read.extend(read.iter().cloned()),
        false => state.progress.read.clone_from(&read),
    })
    .await?;
    Ok(is_early)
}

fn deployed_estates_read(
    step: &Step<'_>,
    deployment: &Deployment,
    bundle: &OpenBundle,
    inputs: &EstateInputs,
) -> Result<BTreeSet<EstateReference>, StepError> {
    let names = inputs.estates_read.names();
    if names.is_empty() {
        return Ok(BTreeSet::new());
    }
    let project = bundle.project(&step.run.estate.0)?;
    let read = deployment.estates.iter().filter_map(|(name, settings)| {
        let estate = EstateReference::try_from(name.clone()).ok()?;
        let workspace = match (&settings.workspace, project.estates.get(name)) {
            (None, Some(table)) => table.workspace.clone().unwrap_or_default(),
            _ => settings.workspace_name().ok()?,
        };
        let in_store = workspace.estate(&estate.0, &project).ok()?;
        names.contains(&in_store).then_some(estate)
    });
    Ok(read.collect())
}
