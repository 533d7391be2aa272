//! `plumb state push`: replaces the records with a Terraform state file.

use super::record_edit;
use crate::environment::ProcessEnvironment;
use crate::failure::Failure;
use crate::flags::{Flags, UsageError};
use crate::invocation::Invocation;
use crate::session::Session;
use crate::waiting;
use backends::git::checked_out_commit;
use backends::resolver::{Intent, Occasion};
use engine_transaction::estate::PushRules;
use handlers::state_edits::edit::Editor;
use records::Opening;
use std::io::{self, Read};
use values::remedy::PLUMB;

pub(super) async fn run(invocation: &Invocation, environment: ProcessEnvironment) -> u8 {
    super::run_in_session(invocation, environment, push).await
}

async fn push(session: &Session, flags: &Flags) -> Result<u8, Failure> {
    let [name] = flags.positional.as_slice() else {
        let detail = format!(
            "Give a Terraform state file, or \"-\" for standard input: {PLUMB} state push FILE."
        );
        return Err(UsageError::other("Exactly one argument expected", detail).into());
    };
    let file = read(session, name).map_err(|error| {
        Failure::error("Failed to open the given state file", format!("{name}: {error}."))
    })?;
    session.refuse_second_copy(Intent::Restore).await?;
    session.require_store(&session.resolve().await?).await?;
    let opened = session.estate(Opening::Create).await?;
    let (estate, contract) = opened.ok_or_else(record_edit::no_records)?;
    waiting::wait_for_all(session, &estate).await?;
    let estate = estate.with_commit(checked_out_commit(&session.directory.path));
    let editor = Editor {
        estate: &estate,
        contract: contract.as_ref(),
        terms: session.project()?.project.terms(),
        principal: session.principal(),
    };
    let rules = if flags.switch("force", false) { PushRules::Forced } else { PushRules::Checked };
    let pushed = handlers::state_edits::push::push(&editor, name, &file, rules).await?;
    session.reporter.report(pushed.warnings);
    session.register(&session.workspace, Occasion::Migration).await?;
    Ok(0)
}

fn read(session: &Session, name: &str) -> io::Result<Vec<u8>> {
    if name != "-" {
        return std::fs::read(session.directory.path.join(name));
    }
    let mut file = Vec::new();
    io::stdin().lock().read_to_end(&mut file)?;
    Ok(file)
}
