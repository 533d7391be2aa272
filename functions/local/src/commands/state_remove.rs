//! `plumb state rm`: removes records without destroying their objects.

use super::record_edit::{self, Editable};
use crate::environment::ProcessEnvironment;
use crate::failure::Failure;
use crate::flags::{Flags, UsageError};
use crate::invocation::Invocation;
use crate::session::Session;
use backends::RunError;
use engine_model::target::Target;
use engine_transaction::editing::forget;
use engine_transaction::estate::EstateReading;
use values::address::{ResourceInstance, shown};
use values::quote::shell_quoted;
use values::remedy::PLUMB;

pub(super) async fn run(invocation: &Invocation, environment: ProcessEnvironment) -> u8 {
    super::run_in_session(invocation, environment, remove).await
}

async fn remove(session: &Session, flags: &Flags) -> Result<u8, Failure> {
    if flags.positional.is_empty() {
        let detail = format!(
            "Give the modules, resources or instances to remove: {PLUMB} state rm ADDRESS..."
        );
        return Err(UsageError::other("At least one address is required.", detail).into());
    }
    let targets = flags
        .positional
        .iter()
        .map(|text| record_edit::target(text))
        .collect::<Result<Vec<Target>, Failure>>()?;
    let editable = Editable::open(session).await?;
    let print_instances = |instances: &[ResourceInstance], word: &str| {
        for address in instances {
            session.reporter.print(&format!("{word} {}\n", shown(address)));
        }
    };
    let reading = editable.estate.read().await.map_err(RunError::from)?;
    let vanished = editable.estate.vanished(&reading).await.map_err(RunError::from)?;
    // Removing an instance whose record has vanished confirms the loss.
    let decide = |reading: &EstateReading| {
        let mut state = (*reading.state).clone();
        for address in &vanished {
            state.instances.entry(address.clone()).or_default();
        }
        forget(&state, &targets)
    };
    if flags.switch("dry-run", false) {
        match decide(&reading) {
            Ok((forgotten, _)) => print_instances(&forgotten, "Would remove"),
            Err(_) => session.reporter.print("Would have removed nothing.\n"),
        }
        return Ok(0);
    }
    editable.back_up(session, flags).await?;
    crate::signals::finish_edit();
    let editor = editable.editor(session);
    let addresses: Vec<String> = targets.iter().map(shell_quoted).collect();
    let edited = editor.edit_all(&format!("state rm {}", addresses.join(" ")), decide).await?;
    let (forgotten, complete) = record_edit::report(session, edited);
    if !complete {
        return Ok(1);
    }
    print_instances(&forgotten, "Removed");
    let count = forgotten.len();
    session.reporter.print(&format!("Successfully removed {count} resource instance(s).\n"));
    Ok(0)
}
