//! The history of an estate's records, and the changes that a restore will make.

use crate::visible::named;
use engine_model::environment::clock::moment;
use engine_transaction::estate::history::{ChangeKind, Point, RecordChange, Selection};
use serde_json::{Value as Json, json};
use std::io::{self, Write};

/// Writes each state with its changes, oldest first.
///
/// # Errors
/// If the writer fails.
pub fn write_points(
    points: &[Point],
    selection: &Selection,
    out: &mut dyn Write,
) -> io::Result<()> {
    for point in points {
        write!(out, "{}  {}", point.name, moment(point.time))?;
        if let Some(principal) = &point.principal {
            write!(out, "  by {}", named(principal.as_str()))?;
        }
        if let Some(commit) = &point.commit {
            write!(out, "  commit {}", named(commit.get(..12).unwrap_or(commit)))?;
        }
        writeln!(out, "{}", if point.intact { "" } else { "  (cannot be restored)" })?;
        let is_start =
            point.changes.first().is_some_and(|change| change.kind == ChangeKind::Present);
        if point.changes.is_empty() {
            writeln!(out, "  no changes")?;
        } else if is_start && selection.is_everything() {
            writeln!(out, "  the history starts here, with {} record(s)", point.changes.len())?;
        } else {
            write_changes(&point.changes, out)?;
        }
    }
    Ok(())
}

/// Writes one line for each change.
///
/// # Errors
/// If the writer fails.
pub fn write_changes(changes: &[RecordChange], out: &mut dyn Write) -> io::Result<()> {
    for change in changes {
        let (sign, note) = match &change.kind {
            ChangeKind::Present => ('=', String::new()),
            ChangeKind::Added => ('+', String::new()),
            ChangeKind::Changed => ('~', String::new()),
            ChangeKind::Removed => ('-', String::new()),
            ChangeKind::MovedFrom(from) => ('~', format!(" (moves back from {from})")),
        };
        let mut line = format!("  {sign} {}{note}", change.subject);
        if !change.attributes.is_empty() {
            line.push_str(&format!(": {}", change.attributes.join(", ")));
        }
        if let Some(by) = &change.by {
            line.push_str(&format!("  (run {} by {})", by.run, by.principal));
        }
        writeln!(out, "{}", named(&line))?;
    }
    Ok(())
}

/// The states with their changes as one JSON document.
pub fn points_json(points: &[Point]) -> Json {
    let history: Vec<_> = points.iter().map(point_json).collect();
    json!({ "format_version": "1.0", "history": history })
}

fn point_json(point: &Point) -> Json {
    json!({
        "run": point.name,
        "time": moment(point.time),
        "principal": point.principal,
        "commit": point.commit,
        "intact": point.intact,
        "changes": point.changes.iter().map(change_json).collect::<Vec<_>>(),
    })
}

fn change_json(change: &RecordChange) -> Json {
    let action = match change.kind {
        ChangeKind::Present => "present",
        ChangeKind::Added => "added",
        ChangeKind::Changed | ChangeKind::MovedFrom(_) => "changed",
        ChangeKind::Removed => "removed",
    };
    let writer = change.by.as_ref().map(|by| json!({ "run": by.run, "principal": by.principal }));
    json!({
        "address": change.subject.to_string(),
        "action": action,
        "attributes": change.attributes,
        "written_by": writer,
    })
}
