//! `plumb dismiss`: discards an in-doubt create or a conflicting result.

use super::adopt::{address, estate, flags_first};
use crate::environment::ProcessEnvironment;
use crate::failure::Failure;
use crate::flags::{Flags, UsageError};
use crate::invocation::Invocation;
use crate::session::Session;
use engine_model::environment::identifiers::RunId;
use values::remedy::PLUMB;

pub(super) async fn run(invocation: &Invocation, environment: ProcessEnvironment) -> u8 {
    super::run_in_session(&flags_first(invocation), environment, dismiss).await
}

async fn dismiss(session: &Session, flags: &Flags) -> Result<u8, Failure> {
    let [text] = flags.positional.as_slice() else {
        let detail = format!("Give the address of one resource instance: {PLUMB} dismiss ADDRESS.");
        return Err(UsageError::other("Wrong number of arguments", detail).into());
    };
    let address = address(text)?;
    let run = flags.value("run").map(RunId::from_stored);
    let estate = estate(session).await?;
    let principal = session.principal();
    let terms = session.project()?.project.terms();
    let dismissed = handlers::state_edits::dismiss::dismiss(
        &estate,
        &address,
        run.as_ref(),
        &principal,
        &terms,
    )
    .await?;
    let subject = if dismissed == 1 { "the unresolved change" } else { "all unresolved changes" };
    session.reporter.say(&format!(
        "Dismissed {subject} of {address}. If an object was created, Plumbline does not track it.\n"
    ));
    Ok(0)
}
