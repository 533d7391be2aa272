//! Short summaries of a plan.

use super::{Counts, Danger, PlanKind, PlanReport};
use crate::colour::Colour;
use crate::visible::named;
use std::io::{self, Write};

/// How many dangerous changes are listed on a terminal.
const LISTED: usize = 20;

/// A plan in one line: `1 to add, 2 to replace, 1 to destroy`. Unlike Terraform's summary, it
/// counts a replacement once.
pub fn summary_line(plan: &PlanReport) -> String {
    // A plan made with `-invoke` does nothing else.
    match plan.changes.iter().filter(|change| change.is_invocation()).count() {
        0 => {}
        1 => return "1 action to invoke".to_owned(),
        n => return format!("{n} actions to invoke"),
    }
    if plan.kind == PlanKind::RefreshOnly {
        return match plan.drift.len() {
            0 => "no drift".to_owned(),
            1 => "1 object has drifted".to_owned(),
            n => format!("{n} objects have drifted"),
        };
    }
    let Counts { import, create, update, replace, destroy, forget, read: _, moved } = plan.counts;
    let parts = [
        (import, "to import"),
        (create, "to add"),
        (update, "to change"),
        (replace, "to replace"),
        (destroy, "to destroy"),
        (forget, "to forget"),
        (moved, "to move"),
    ];
    let mut parts: Vec<String> = parts
        .iter()
        .filter(|(count, _)| *count > 0)
        .map(|(count, label)| format!("{count} {label}"))
        .collect();
    if parts.is_empty() && !plan.outputs.is_empty() {
        parts.push(match plan.outputs.len() {
            1 => "1 output changes".to_owned(),
            n => format!("{n} outputs change"),
        });
    }
    match plan.changes.iter().filter(|change| change.is_command()).count() {
        0 => {}
        1 => parts.push("1 command to run".to_owned()),
        n => parts.push(format!("{n} commands to run")),
    }
    if parts.is_empty() { "no changes".to_owned() } else { parts.join(", ") }
}

/// Writes a short summary of a plan for a terminal, with its dangerous changes, most dangerous
/// first.
///
/// # Errors
/// If the writer fails.
pub fn write_summary(plan: &PlanReport, colour: Colour, out: &mut dyn Write) -> io::Result<()> {
    let line = summary_line(plan);
    writeln!(out, "{}", colour.paint("[bold]Summary:[reset] {}.", &[&line]))?;
    for limit in plan.limits() {
        writeln!(out, "{}", colour.paint("  [yellow]! {}[reset]", &[limit]))?;
    }
    let dangerous = plan.dangerous();
    for (_, change) in dangerous.iter().take(LISTED) {
        let holds = change.holds.as_deref().map(|kind| format!(" ({kind})")).unwrap_or_default();
        let reason = change.reason.as_deref().map(|reason| format!(": {}", named(reason)));
        let name = named(&change.name());
        let reason = reason.unwrap_or_default();
        let template = match change.danger {
            Danger::LosesData => "  [bold][red]! {}[reset] {}{}{}",
            Danger::Destroys | Danger::Replaces => "  [red]! {}[reset] {}{}{}",
            Danger::Forgets | Danger::None => "  [yellow]! {}[reset] {}{}{}",
        };
        let verb = format!("{:<7}", change.verb());
        writeln!(out, "{}", colour.paint(template, &[&verb, &name, &holds, &reason]))?;
    }
    if dangerous.len() > LISTED {
        writeln!(out, "  and {} more", dangerous.len() - LISTED)?;
    }
    Ok(())
}
