//! The summary of the estates that `plumb setup` prints. Its length does not depend on their
//! number; `plumb.toml` has the details.

use super::enumeration::first_few;
use super::layout::Layout;
use crate::survey::EstateSurvey;
use project_settings::EstateTable;
use values::quote::shell_word;

/// How many estates get a line.
const LISTED: usize = 10;

/// The estates, and what setup could not decide.
pub(super) fn text(layout: &Layout) -> String {
    let listed = || layout.surveyed().take(LISTED);
    let width = listed().map(|(table, _)| table.name.len()).max().unwrap_or_default();
    let mut text = match layout.estates.len() {
        0 => "No estate is known yet.\n".to_owned(),
        _ => "Estates:\n".to_owned(),
    };
    for (table, estate) in listed() {
        text += &format!("  {:width$}  {}\n", table.name, description(table, estate));
    }
    if let omitted @ 1.. = layout.estates.len().saturating_sub(LISTED) {
        text += &format!("  and {omitted} more\n");
    }
    let notes: String = layout.notes.iter().map(|note| format!("{note}\n")).collect();
    if notes.is_empty() { format!("{text}\n") } else { format!("{text}\n{notes}\n") }
}

fn description(table: &EstateTable, estate: &EstateSurvey) -> String {
    let directory = shell_word(&table.directory.to_string_lossy());
    let mut text = format!("in {directory}, {} backend", estate.backend.kind);
    if !estate.workspace.is_default() {
        text += &format!(", workspace {}", estate.workspace);
    }
    let files: Vec<String> = table
        .var_files
        .iter()
        .chain(&table.backend_files)
        .map(|file| shell_word(&file.to_string_lossy()))
        .collect();
    if !files.is_empty() {
        text += &format!(", with {}", first_few(&files));
    }
    if estate.is_unit() {
        text += ", Terragrunt";
    }
    if !table.depends_on.is_empty() {
        text += &format!(", depends on {}", first_few(&table.depends_on));
    }
    text
}
