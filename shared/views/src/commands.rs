//! The commands around an apply, as a plan shows them.

use crate::diff::{DiffRow, RowValue};
use crate::product::NAME;
use crate::run_report::{COMMAND_TYPE, ChangeReport, Danger, PlanReport};
use crate::visible::named;
use engine_model::durations::format;
use engine_model::plan::changes::Action;
use engine_model::record_format::body::fields::{CommandMoment, Unfinished};
use engine_model::saved_plan::{PlannedCommand, PlannedCommands};

/// Lists the commands in a report, before and after its changes.
pub fn add_to_report(planned: &PlannedCommands, plan: &mut PlanReport) {
    let at = |moment| planned.at(moment).map(|command| report(planned, command));
    plan.changes.splice(..0, at(CommandMoment::BeforeApply));
    plan.changes.extend(at(CommandMoment::AfterApply));
}

/// The text that follows a plan's changes. Empty if there are no commands.
pub fn text(planned: &PlannedCommands) -> String {
    if planned.is_empty() {
        return String::new();
    }
    let mut text = format!("\n{NAME} will run these commands:\n");
    for command in &planned.commands {
        let note = note(planned, command).map(|note| format!(" ({note})")).unwrap_or_default();
        text.push_str(&format!("\n  # {}{note}\n", command.id));
        text.extend(definition(command).iter().map(|line| format!("    {line}\n")));
    }
    named(&text)
}

/// The script, and the settings that matter to an approver. The values of variables are left out.
pub fn definition(command: &PlannedCommand) -> Vec<String> {
    let mut settings = vec![format!("time limit {}", format(command.time_out))];
    if command.is_safe_to_repeat {
        settings.push("safe to repeat".to_owned());
    }
    if !command.environment.is_empty() {
        let names: Vec<&str> = command.environment.keys().map(String::as_str).collect();
        settings.push(format!("sets {}", names.join(", ")));
    }
    let mut lines: Vec<String> = command.run.trim().lines().map(str::to_owned).collect();
    lines.push(format!("# {}", settings.join("; ")));
    lines
}

fn note(planned: &PlannedCommands, command: &PlannedCommand) -> Option<String> {
    let left = planned.left_by(command)?;
    Some(match left.standing {
        Unfinished::Owed => format!("owed since run {}", left.run),
        Unfinished::InDoubt => format!("run {} was interrupted in it", left.run),
    })
}

fn report(planned: &PlannedCommands, command: &PlannedCommand) -> ChangeReport {
    let row = |line| DiffRow { value: RowValue::Line(line), ..DiffRow::note("") };
    ChangeReport {
        address: command.id.to_string(),
        module: String::new(),
        ty: COMMAND_TYPE.to_owned(),
        data: false,
        action: Action::NoOp,
        moved_from: None,
        deposed: None,
        imported: None,
        reason: note(planned, command),
        danger: Danger::None,
        holds: None,
        resource: None,
        rows: definition(command).into_iter().map(row).collect(),
    }
}
