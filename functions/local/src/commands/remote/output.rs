//! Reads the responses of a deployment, and prints them as text or JSON.

use crate::failure::Failure;
use crate::flags::Flags;
use crate::session::Session;
use run_api::responses::{Open, RunView};
use run_model::status::Status;
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::Value;
use views::visible::named_line;

pub(super) fn parse<T: DeserializeOwned>(response: &Value) -> Result<T, Failure> {
    T::deserialize(response).map_err(incompatible)
}

fn incompatible(problem: impl std::fmt::Display) -> Failure {
    let detail = format!(
        "The deployment's response could not be read: {problem}. Use the same version of plumb as the deployment."
    );
    Failure::error("Incompatible deployment version", detail)
}

/// Prints a response as text. With `-json` it is printed as it came, so that the fields of a newer
/// deployment are kept.
pub(super) fn show<T: DeserializeOwned>(
    session: &Session,
    flags: &Flags,
    response: &Value,
    text: impl FnOnce(&T) -> String,
) -> Result<(), Failure> {
    if flags.switch("json", false) {
        session.reporter.print(&format!("{response}\n"));
    } else {
        session.reporter.print(&text(&parse(response)?));
    }
    Ok(())
}

/// A table without the columns that are empty in every row.
pub(super) fn columns<const N: usize>(header: [&str; N], rows: &[[String; N]]) -> String {
    let mut widths = [0; N];
    for row in rows {
        for (column, cell) in row.iter().enumerate().filter(|(_, cell)| !cell.is_empty()) {
            widths[column] = widths[column].max(cell.chars().count()).max(header[column].len());
        }
    }
    let mut text = String::new();
    for row in [header.map(str::to_owned)].iter().chain(rows) {
        let shown = row.iter().zip(widths).filter(|(_, width)| *width > 0);
        let cells: Vec<String> = shown.map(|(cell, width)| format!("{cell:<width$}")).collect();
        text += &named_line(cells.join("  ").trim_end());
    }
    text
}

/// A value of an enum as the API spells it.
pub(super) fn api_name(value: impl Serialize) -> String {
    let value = serde_json::to_value(value).unwrap_or_default();
    value.as_str().unwrap_or_default().to_owned()
}

/// A one-line summary of a run.
pub(super) fn line(run: &RunView) -> String {
    format!("{}  {}: {}\n", run.run, run.headline, run.plain_status())
}

/// The status of a run, for a command that has to know whether the run has ended.
pub(super) fn known_status(run: &RunView) -> Result<Status, Failure> {
    match &run.status {
        Open::Known(status) => Ok(*status),
        Open::Newer(status) => Err(incompatible(format!("unknown status {status:?}"))),
    }
}
