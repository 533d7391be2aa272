//! `plumb state restore`: restores records from the history.

use super::record_edit::{self, Editable};
use super::state_history::{report_caveats, selection};
use crate::environment::ProcessEnvironment;
use crate::failure::Failure;
use crate::flags::{Flags, UsageError};
use crate::invocation::Invocation;
use crate::session::Session;
use engine_model::environment::clock::moment;
use engine_transaction::estate::history::{ChangeKind, Subject};
use handlers::state_edits::restore::Restore;
use std::io::{self, Write};
use values::quote::shell_quoted;
use values::remedy::PLUMB;
use views::state_history;

pub(super) async fn run(invocation: &Invocation, environment: ProcessEnvironment) -> u8 {
    super::run_in_session(invocation, environment, restore).await
}

async fn restore(session: &Session, flags: &Flags) -> Result<u8, Failure> {
    let Some(name) = flags.value("to") else {
        let detail =
            format!("Give a run from \"{PLUMB} state history\": {PLUMB} state restore -to=RUN.");
        return Err(UsageError::other("The -to option is required", detail).into());
    };
    let selection = selection(flags)?;
    let editable = Editable::open(session).await?;
    let addresses: String =
        flags.positional.iter().map(|text| format!(" {}", shell_quoted(text))).collect();
    let restore = Restore::prepare(&editable.estate, name, selection, &addresses).await?;
    report_caveats(&restore.past);
    if restore.is_empty() {
        let name = &restore.past.name;
        session
            .reporter
            .print(&format!("Nothing to restore: no selected record differs from {name}.\n"));
        return Ok(0);
    }
    session.reporter.write(|out| write_preview(&restore, out));
    if flags.switch("dry-run", false) {
        return Ok(0);
    }
    if !record_edit::approved(session, flags).await? {
        session.reporter.print("Restore cancelled.\n");
        return Ok(1);
    }
    crate::signals::finish_edit();
    let edited = restore.carry_out(&editable.editor(session)).await?;
    let (run, complete) = record_edit::report(session, edited);
    if !complete {
        return Ok(1);
    }
    session.reporter.print(&format!(
        "\nRestored. Run \"{PLUMB} plan\" to compare the records with real infrastructure.\n"
    ));
    if let Some(run) = run
        && !restore.starts_halfway
    {
        session
            .reporter
            .print(&format!("To undo: {PLUMB} state restore -to=before-{run}{addresses}\n"));
    }
    Ok(0)
}

fn write_preview(restore: &Restore, out: &mut dyn Write) -> io::Result<()> {
    let name = &restore.past.name;
    let time = moment(restore.past.time);
    writeln!(out, "Plumbline will restore these records to {name} ({time}):\n")?;
    state_history::write_changes(&restore.changes, out)?;
    for (address, guard) in &restore.lost_guards {
        writeln!(out, "  ! {address} loses {guard}, until you apply a block that has it")?;
    }
    for record in &restore.damaged {
        writeln!(out, "  ! {} is damaged, and its content will be discarded", record.key)?;
    }
    for command in &restore.abandoned {
        writeln!(out, "  ! `{PLUMB} {command}` has not finished, and will no longer stop plans")?;
    }
    writeln!(out, "\nReal infrastructure is not changed.")?;
    let abandons_objects = restore.changes.iter().any(|change| {
        let is_other_object = change.attributes.iter().any(|name| name == "id");
        matches!(change.subject, Subject::Instance(_))
            && (change.kind == ChangeKind::Removed || is_other_object)
    });
    if abandons_objects {
        writeln!(
            out,
            "Objects whose record is removed, or gets another id, are no longer managed."
        )?;
    }
    Ok(())
}
