//! `plumb state mv`: moves records to another address.

use super::record_edit::{self, Editable};
use crate::environment::ProcessEnvironment;
use crate::failure::Failure;
use crate::flags::{Flags, UsageError};
use crate::invocation::Invocation;
use crate::session::Session;
use backends::RunError;
use engine_transaction::editing::{Relocation, relocate};
use values::address::shown;
use values::quote::shell_quoted;
use values::remedy::PLUMB;

pub(super) async fn run(invocation: &Invocation, environment: ProcessEnvironment) -> u8 {
    super::run_in_session(invocation, environment, relocate_objects).await
}

async fn relocate_objects(session: &Session, flags: &Flags) -> Result<u8, Failure> {
    let [source, target] = flags.positional.as_slice() else {
        let detail = format!(
            "Give the current address and the new address: {PLUMB} state mv SOURCE DESTINATION."
        );
        return Err(UsageError::other("Exactly two arguments expected.", detail).into());
    };
    let source = record_edit::target(source)?;
    let target = record_edit::target(target)?;
    let editable = Editable::open(session).await?;
    let print_moves = |relocations: &[Relocation], word: &str| {
        for Relocation { from, to } in relocations {
            let from = shown(from);
            let to = shown(to);
            session.reporter.print(&format!("{word} {from:?} to {to:?}\n"));
        }
    };
    let reading = editable.estate.read().await.map_err(RunError::from)?;
    editable.estate.refuse_vanished(&reading).await.map_err(RunError::from)?;
    if flags.switch("dry-run", false) {
        let (moved, _) = relocate(&reading, &source, &target).map_err(RunError::from)?;
        print_moves(&moved, "Would move");
        return Ok(0);
    }
    editable.back_up(session, flags).await?;
    crate::signals::finish_edit();
    let editor = editable.editor(session);
    let command = format!("state mv {} {}", shell_quoted(&source), shell_quoted(&target));
    let edited = editor.edit_all(&command, |reading| relocate(reading, &source, &target)).await?;
    let (moved, complete) = record_edit::report(session, edited);
    if !complete {
        return Ok(1);
    }
    print_moves(&moved, "Move");
    session.reporter.print(&format!("Successfully moved {} object(s).\n", moved.len()));
    Ok(0)
}
