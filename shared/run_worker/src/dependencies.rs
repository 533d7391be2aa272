//! Records the estates whose outputs a plan has read.

use backends::planned_outputs::StateName;
use backends::terraform::{BackendSettings, estate_backend};
use engine_model::plan::Plan;
use engine_model::plan::changes::Action;
use language::Dialect;
use language::files::{ConfinedDisk, Disk};
use language::module::read_module;
use language::source::Sources;
use project_settings::workspace::WorkspaceName;
use project_settings::{EstateTable, Project};
use run_model::deployment::{DeployedEstate, Deployment};
use run_model::reference::EstateReference;
use run_step::environment::estate_inputs::EstateInputs;
use run_step::environment::function::OpenBundle;
use run_step::error::StepError;
use run_step::output::StepOutput;
use run_step::step::Step;
use std::collections::BTreeSet;
use std::path::Path;

/// The data sources that read the outputs of another estate.
const STATE_READERS: [&str; 2] = ["terraform_remote_state", "tfe_outputs"];

/// Records the estates that a plan has read. Returns whether the run has to be ordered again,
/// because it did not wait for one of them. Its plan may then depend on outputs that are about to
/// change.
pub(crate) async fn record_read(
    step: &mut Step<'_>,
    deployment: &Deployment,
    bundle: &OpenBundle,
    inputs: &EstateInputs,
) -> Result<bool, StepError> {
    let mut read = deployed_estates_read(step, deployment, bundle, inputs)?;
    read.remove(&step.run.estate);
    if let Some(draft) = &step.draft {
        // A draft cannot write the run's state, so `report` decides about a preview.
        draft.lock().0.dependencies.read = read;
        return Ok(false);
    }
    if step.state.kind().is_preview() || read == step.state.progress.read {
        return Ok(false);
    }
    let awaited = step.state.progress.awaited.as_ref();
    let is_early = awaited.is_some_and(|awaited| !read.is_subset(awaited));
    step.note(StepOutput::default(), |state| {
        if is_early {
            // The set only grows from one attempt to the next, so the number of attempts is finite.
            state.progress.read.extend(read.iter().cloned())
        } else {
            state.progress.read.clone_from(&read)
        }
    })
    .await?;
    Ok(is_early)
}

/// Records that a plan leaves the read of another state to the apply. The estates that it has read
/// are then not all that its estate depends on.
pub(crate) async fn record_postponed_read(
    step: &mut Step<'_>,
    plan: &Plan,
) -> Result<(), StepError> {
    let is_postponed = !plan.changes.deferred.is_empty()
        || plan.effective_changes().any(|change| {
            change.action == Action::Read && STATE_READERS.contains(&&*change.address.resource.ty)
        });
    if step.draft.is_some() || is_postponed == step.state.progress.has_postponed_read {
        return Ok(());
    }
    step.note(StepOutput::default(), |state| state.progress.has_postponed_read = is_postponed).await
}

/// Adds the estates whose outputs an apply has read in the place of its plan.
pub(crate) async fn record_read_by_apply(
    step: &mut Step<'_>,
    deployment: &Deployment,
    bundle: &OpenBundle,
    inputs: &EstateInputs,
) -> Result<(), StepError> {
    if !step.state.progress.has_postponed_read {
        return Ok(());
    }
    let mut read = deployed_estates_read(step, deployment, bundle, inputs)?;
    read.remove(&step.run.estate);
    step.note(StepOutput::default(), |state| state.progress.read.extend(read.iter().cloned())).await
}

fn deployed_estates_read(
    step: &Step<'_>,
    deployment: &Deployment,
    bundle: &OpenBundle,
    inputs: &EstateInputs,
) -> Result<BTreeSet<EstateReference>, StepError> {
    let names = inputs.estates_read.names();
    let absent = inputs.estates_read.absent();
    if names.is_empty() && absent.is_empty() {
        return Ok(BTreeSet::new());
    }
    let project = bundle.project(&step.run.estate.0)?;
    let read = deployment.estates.iter().filter_map(|(name, settings)| {
        let estate = EstateReference::try_from(name.clone()).ok()?;
        let workspace = workspace_of(deployment, &project, &estate)?;
        let is_awaited = || {
            if absent.is_empty() {
                return false;
            }
            let table = project.estates.get(name);
            let state = table.and_then(|table| declared_state(bundle, table, settings, &workspace));
            state.is_some_and(|state| absent.contains(&state))
        };
        let in_store = workspace.estate(&estate.0, &project).ok()?;
        (names.contains(&in_store) || is_awaited()).then_some(estate)
    });
    Ok(read.collect())
}

pub(crate) fn workspace_of(
    deployment: &Deployment,
    project: &Project,
    estate: &EstateReference,
) -> Option<WorkspaceName> {
    let settings = deployment.estates.get(estate.0.as_str())?;
    match (&settings.workspace, project.estates.get(estate.0.as_str())) {
        (None, Some(table)) => Some(table.workspace.clone().unwrap_or_default()),
        _ => settings.workspace_name().ok(),
    }
}

/// The state that an estate's committed files and settings name. An estate without records can be
/// recognized only by that.
fn declared_state(
    bundle: &OpenBundle,
    table: &EstateTable,
    settings: &DeployedEstate,
    workspace: &WorkspaceName,
) -> Option<StateName> {
    if table.terragrunt {
        return None;
    }
    let directory = bundle.root.join(&table.directory);
    let files = ConfinedDisk::new(Disk::new(directory.clone()), &[bundle.root.as_path()]);
    let (module, _) = read_module(Dialect::detect(&files), &files, Path::new(""), &Sources::new());
    let storage = module.settings.storage.as_ref();
    let written = BackendSettings::of_storage(storage);
    let defined = estate_backend(table, storage.map(|_| written.kind.as_str()), &files).ok()?;
    let mut backend = written.overridden_by(defined);
    for (name, value) in &settings.backend_config {
        backend.set(name, value);
    }
    Some(StateName::new(&backend, workspace, &directory, &bundle.root))
}
