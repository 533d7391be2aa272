//! `plumb state replace-provider`: changes the provider address in records.

use super::record_edit::{self, Editable};
use crate::environment::ProcessEnvironment;
use crate::failure::Failure;
use crate::flags::{Flags, UsageError};
use crate::invocation::Invocation;
use crate::session::Session;
use backends::RunError;
use engine_transaction::editing::replace_provider;
use values::address::ProviderAddress;
use values::remedy::PLUMB;

pub(super) async fn run(invocation: &Invocation, environment: ProcessEnvironment) -> u8 {
    super::run_in_session(invocation, environment, replace).await
}

async fn replace(session: &Session, flags: &Flags) -> Result<u8, Failure> {
    let [from, to] = flags.positional.as_slice() else {
        let detail = format!(
            "Give the current and the new provider source address: {PLUMB} state replace-provider FROM TO."
        );
        return Err(UsageError::other("Exactly two arguments expected.", detail).into());
    };
    let from = provider(session, "from", from)?;
    let to = provider(session, "to", to)?;
    let editable = Editable::open(session).await?;
    let reading = editable.estate.read().await.map_err(RunError::from)?;
    let (resources, _) = replace_provider(&reading.state, &from, &to);
    if resources.is_empty() {
        session.reporter.print("No matching resources found.\n");
        return Ok(0);
    }
    let listed: String = resources.iter().map(|resource| format!("  {resource}\n")).collect();
    session.reporter.print(&format!(
        "Plumbline will perform the following actions:\n\n  ~ Updating provider:\n    - {from}\n    + {to}\n\nChanging {} resources:\n\n{listed}",
        resources.len(),
    ));
    if !record_edit::approved(session, flags).await? {
        session.reporter.print("Cancelled replacing providers.\n");
        return Ok(0);
    }
    editable.back_up(session, flags).await?;
    crate::signals::finish_edit();
    let editor = editable.editor(session);
    let edited = editor.edit(|reading| Ok(replace_provider(&reading.state, &from, &to))).await?;
    let (replaced, complete) = record_edit::report(session, edited);
    if !complete {
        return Ok(1);
    }
    let count = replaced.len();
    session.reporter.print(&format!("\nSuccessfully replaced provider for {count} resources.\n"));
    Ok(0)
}

fn provider(session: &Session, which: &str, source: &str) -> Result<ProviderAddress, Failure> {
    session.dialect().parse_provider(source).map_err(|error| {
        Failure::error(format!("Invalid {which:?} provider {source:?}"), format!("{error}."))
    })
}
