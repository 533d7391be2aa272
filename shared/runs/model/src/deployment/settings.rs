//! All settings of a deployment.

use super::file::File;
use super::stages::Stages;
use super::{CheckoutSettings, Deployment, DeploymentError, Programs, StepVariables, patterns};
use std::collections::{BTreeMap, BTreeSet};

/// A [`Deployment`], and the settings that it has no field for.
#[derive(Clone, Debug, Default)]
pub struct Settings {
    pub deployment: Deployment,
    pub stages: Stages,
    pub programs: Programs,
    /// The repositories whose commits get one status for all estates.
    pub combined_statuses: BTreeSet<String>,
    /// The variables that differ between planning and applying, by estate.
    pub step_variables: BTreeMap<String, StepVariables>,
    /// The checkout settings, by repository.
    pub checkouts: BTreeMap<String, CheckoutSettings>,
}

impl Settings {
    /// Reads and checks a whole `deployment.toml`.
    pub fn parse(text: &str) -> Result<Settings, DeploymentError> {
        let (file, step_variables) = read(text)?;
        let combined = file.repositories.iter().filter(|(_, entry)| entry.combined_status);
        let combined_statuses = combined.map(|(name, _)| name.clone()).collect();
        let checkouts = CheckoutSettings::of(&file)?;
        let programs = Programs {
            tools: file.tools.clone(),
            commands: file.commands.clone(),
            checks: file.checks.clone(),
        };
        let (stages, deployment) = (file.stages.clone(), Deployment::from(file));
        deployment.check()?;
        programs.check(&deployment)?;
        for (name, estate) in &deployment.estates {
            let checked = step_variables.get(name).map_or(Ok(()), |it| it.check(estate));
            checked.map_err(|problem| DeploymentError::Entry {
                table: format!("estates.{name}"),
                problem,
            })?;
        }
        Ok(Settings {
            stages: Stages::new(stages, &deployment)?,
            deployment,
            programs,
            checkouts,
            combined_statuses,
            step_variables,
        })
    }
}

/// Reads the file with one complete table for each estate.
fn read(text: &str) -> Result<(File, BTreeMap<String, StepVariables>), DeploymentError> {
    let written: toml::Table = toml::from_str(text).map_err(DeploymentError::Invalid)?;
    let mut expanded = written.clone();
    patterns::expand(&mut expanded)?;
    let step_variables = StepVariables::take(&mut expanded)?;
    // Parse the original text if nothing was expanded, because only then do errors have line numbers.
    let file = if expanded == written { toml::from_str(text) } else { expanded.try_into() };
    Ok((file.map_err(DeploymentError::Invalid)?, step_variables))
}
