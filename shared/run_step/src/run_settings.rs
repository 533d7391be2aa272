//! Combines an estate's entry in `deployment.toml` with its definition in the commit's
//! `plumb.toml`.

use crate::environment::function::{FunctionEnvironmentError, OpenBundle};
use engine_model::record_format::key::EstateName;
use language::diagnostics::{Diagnostic, Diagnostics};
use language::module::Module;
use project_settings::Project;
use project_settings::workspace::{WorkspaceError, WorkspaceName};
use run_model::deployment::{DeployedEstate, Deployment};

/// Which of an estate's credentials and variables a step gets.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Phase {
    /// Every step before the apply.
    Plan,
    Apply,
}

/// The file that names a run's workspace.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum WorkspaceSource {
    Deployment,
    /// `plumb.toml`, which anyone who can push may have changed.
    Commit,
    /// Neither file names a workspace other than the default one.
    Implied,
}

/// The settings of a run's estate in one phase.
pub struct RunSettings {
    /// The deployment's entry, with the phase's variables, and with the commit's workspace unless
    /// it names one.
    pub estate: DeployedEstate,
    pub workspace_source: WorkspaceSource,
}

impl RunSettings {
    /// # Errors
    /// If either file lacks the estate, or the commit's workspace leads to the records of another
    /// estate.
    pub fn new(
        deployment: &Deployment,
        bundle: &OpenBundle,
        name: &EstateName,
        phase: Phase,
    ) -> Result<RunSettings, FunctionEnvironmentError> {
        let mut estate = deployment.estate(name)?.clone();
        let defined =
            bundle.settings.workspace.as_ref().filter(|workspace| !workspace.is_default());
        let workspace_source = match (&estate.workspace, defined) {
            (Some(_), _) => WorkspaceSource::Deployment,
            (None, None) => WorkspaceSource::Implied,
            (None, Some(workspace)) => {
                refuse_other_estate(deployment, name, workspace)?;
                estate.workspace = Some(workspace.to_string());
                WorkspaceSource::Commit
            }
        };
        estate.variables.extend(match phase {
            Phase::Plan => estate.plan.variables.clone(),
            Phase::Apply => estate.apply.variables.clone(),
        });
        Ok(RunSettings { estate, workspace_source })
    }

    /// Refuses a variable that differs between the phases and is not ephemeral. The apply would use
    /// the planned value.
    pub fn check_variables(&self, module: &Module) -> Diagnostics {
        let declared =
            self.estate.step_variables().into_iter().filter_map(|name| module.variables.get(name));
        let refusals = declared.filter(|variable| !variable.ephemeral).map(|variable| {
            let detail = format!(
                "deployment.toml sets \"{}\" in plan.variables or apply.variables, but a saved plan is applied with the values that it was \
                 made with. Declare the variable with ephemeral = true, or give it one value in `variables`.",
                variable.name
            );
            Diagnostic::error("Only ephemeral variables can differ between plan and apply", detail)
                .at(variable.span)
        });
        refusals.collect()
    }
}

/// Refuses a workspace whose records are those of another estate of the deployment. The check of
/// `plumb.toml` is not enough, because a commit can remove the other estate from that file.
fn refuse_other_estate(
    deployment: &Deployment,
    estate: &EstateName,
    workspace: &WorkspaceName,
) -> Result<(), WorkspaceError> {
    let records = workspace.estate(estate, &Project::default())?;
    if deployment.estates.contains_key(records.as_str()) {
        Err(WorkspaceError::Deployed {
            workspace: workspace.to_string(),
            estate: estate.to_string(),
            owner: records.to_string(),
        })
    } else {
        Ok(())
    }
}
