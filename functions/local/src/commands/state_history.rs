//! `plumb state history`, `plumb state purge` and `plumb state retention`.

use super::record_edit::{self, Editable};
use crate::environment::ProcessEnvironment;
use crate::failure::Failure;
use crate::flags::{Flags, UsageError};
use crate::invocation::Invocation;
use crate::reporter::to_stderr;
use crate::session::Session;
use backends::RunError;
use engine_transaction::estate::history::{PastState, Selection};
use project_settings::Seconds;
use views::state_history;

pub(super) async fn history(invocation: &Invocation, environment: ProcessEnvironment) -> u8 {
    super::run_in_session(invocation, environment, show).await
}

async fn show(session: &Session, flags: &Flags) -> Result<u8, Failure> {
    let selection = selection(flags)?;
    let estate = session.shown_estate().await?.ok_or_else(record_edit::no_records)?;
    estate.read_header().await.map_err(RunError::from)?;
    let log = estate.history_outline().await.map_err(RunError::from)?;
    for key in log.damaged() {
        to_stderr(&format!("Warning: the history entry {key} is damaged, and is left out.\n"));
    }
    let points = log.points(&selection);
    session.reporter.write(|out| {
        if flags.switch("json", false) {
            writeln!(out, "{}", state_history::points_json(&points))
        } else if points.is_empty() {
            writeln!(out, "The history has no such changes.")
        } else {
            state_history::write_points(&points, &selection, out)
        }
    });
    Ok(0)
}

pub(super) async fn purge(invocation: &Invocation, environment: ProcessEnvironment) -> u8 {
    super::run_in_session(invocation, environment, remove_values).await
}

async fn remove_values(session: &Session, flags: &Flags) -> Result<u8, Failure> {
    let selection = selection(flags)?;
    let editable = Editable::open(session).await?;
    let subject = if selection.is_everything() {
        "all records".to_owned()
    } else {
        flags.positional.join(", ")
    };
    session.reporter.print(&format!(
        "Plumbline will remove all earlier values of {subject} from the history. They cannot be restored afterwards.\n"
    ));
    if !record_edit::approved(session, flags).await? {
        session.reporter.print("Purge cancelled.\n");
        return Ok(1);
    }
    let purged = editable.estate.purge_history(&selection, &session.principal()).await;
    session.reporter.print(&format!(
        "\nPurged values from {} history entries. Current values are kept. Saved plans, state mirrors, backups and the old \
         versions in a versioned bucket are not changed.\n",
        purged.map_err(RunError::from)?
    ));
    Ok(0)
}

pub(super) async fn retention(invocation: &Invocation, environment: ProcessEnvironment) -> u8 {
    super::run_in_session(invocation, environment, show_or_set_retention).await
}

async fn show_or_set_retention(session: &Session, flags: &Flags) -> Result<u8, Failure> {
    flags.at_most(1, "Give one duration, such as 30d, or none to show the retention.")?;
    let estate = Editable::open(session).await?.estate;
    if let Some(text) = flags.positional.first() {
        let Some(Seconds(seconds)) = Seconds::parse(text) else {
            let detail = format!(
                "{text:?} is not a duration. Use a positive number and a unit (s, m, h or d), such as 30d."
            );
            return Err(UsageError::other("Invalid retention", detail).into());
        };
        estate.set_history_retention(seconds).await.map_err(RunError::from)?;
    }
    let header = estate.read_header().await.map_err(RunError::from)?;
    let seconds = header.ok_or_else(record_edit::no_records)?.history_retention();
    let units = [(86_400, 'd'), (3_600, 'h'), (60, 'm')];
    let (length, unit) = units.into_iter().find(|(n, _)| seconds % n == 0).unwrap_or((1, 's'));
    let count = seconds / length;
    session.reporter.print(&format!("The history keeps replaced values for {count}{unit}.\n"));
    Ok(0)
}

/// The records that a command's arguments select.
pub(super) fn selection(flags: &Flags) -> Result<Selection, Failure> {
    let mut selection = Selection::default();
    for text in &flags.positional {
        selection.add(text).map_err(|error| {
            UsageError::other("Invalid address", format!("{text}: {}.", error.reason))
        })?;
    }
    Ok(selection)
}

/// Reports how a past state may differ from what a reader expects.
pub(super) fn report_caveats(past: &PastState) {
    for plan in &past.concurrent {
        to_stderr(&format!(
            "Note: plan {plan} had not finished at that time, so this state may have some of its changes.\n"
        ));
    }
    for subject in &past.missing {
        to_stderr(&format!(
            "Note: the record of {subject} was missing or damaged at that time. This state has its last known values.\n"
        ));
    }
}
