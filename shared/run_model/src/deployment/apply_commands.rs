//! The commands that an estate runs around its applies: `before_apply` and `after_apply`.

use super::{CommandTable, DeployedEstate, Deployment, DeploymentError};
use engine_model::record_format::body::fields::{CommandId, CommandMoment};
use engine_model::record_format::key::EstateName;
use engine_model::saved_plan::PlannedCommand;
use std::collections::BTreeSet;

impl DeployedEstate {
    fn command_lists(&self) -> [(CommandMoment, &[String]); 2] {
        [
            (CommandMoment::BeforeApply, &self.before_apply),
            (CommandMoment::AfterApply, &self.after_apply),
        ]
    }

    pub(super) fn applies_with(&self, command: &str) -> bool {
        self.before_apply.iter().chain(&self.after_apply).any(|name| name == command)
    }
}

/// The commands of an estate's full apply, in the order in which they run.
pub fn apply_commands(deployment: &Deployment, estate: &DeployedEstate) -> Vec<PlannedCommand> {
    let mut commands = Vec::new();
    for (moment, names) in estate.command_lists() {
        for name in names {
            // Reading the settings has checked that each is defined.
            if let Some(table) = deployment.commands.get(name) {
                commands.push(planned(CommandId { moment, name: name.clone() }, table));
            }
        }
    }
    commands
}

fn planned(id: CommandId, table: &CommandTable) -> PlannedCommand {
    let variables = table.environment.iter();
    PlannedCommand {
        id,
        run: table.run.clone(),
        environment: variables
            .map(|(name, input)| (name.clone(), serde_json::json!(input)))
            .collect(),
        time_out: table.time_out(),
        is_safe_to_repeat: table.safe_to_repeat,
    }
}

/// Checks that an estate lists only commands that it may run, and each once.
pub(super) fn check(
    deployment: &Deployment,
    name: &EstateName,
    estate: &DeployedEstate,
) -> Result<(), DeploymentError> {
    for (moment, commands) in estate.command_lists() {
        let mut listed = BTreeSet::new();
        for command in commands {
            let problem = match deployment.commands.get(command) {
                None => format!(", which is not defined; add [commands.{command:?}] with a `run`"),
                Some(table) if !table.is_for(name) => {
                    ", which is only for other estates; add this one to its `estates`".to_owned()
                }
                Some(table) if table.planning_role => {
                    ", whose `planning_role` is only for `prepare`; remove that setting".to_owned()
                }
                Some(_) if !listed.insert(command) => " twice; remove one".to_owned(),
                Some(_) => continue,
            };
            return Err(DeploymentError::Entry {
                table: format!("estates.{name}"),
                problem: format!("`{}` names the command {command:?}{problem}", moment.setting()),
            });
        }
    }
    Ok(())
}
