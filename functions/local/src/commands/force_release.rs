//! `plumb force-release`: releases the claims of a crashed run before its lease expires.

use super::record_edit::Editable;
use crate::environment::ProcessEnvironment;
use crate::failure::Failure;
use crate::flags::{Flags, UsageError};
use crate::invocation::Invocation;
use crate::prompt;
use crate::session::Session;
use handlers::state_edits::force_release;
use values::remedy::PLUMB;

pub(super) async fn run(invocation: &Invocation, environment: ProcessEnvironment) -> u8 {
    super::run_in_session(invocation, environment, release).await
}

async fn release(session: &Session, flags: &Flags) -> Result<u8, Failure> {
    let [name] = flags.positional.as_slice() else {
        let detail = format!(
            "Give the ID of the plan or run to release, or a unique prefix of it: {PLUMB} force-release PLAN."
        );
        return Err(UsageError::other("Expected a single argument", detail).into());
    };
    let editable = Editable::open_unchecked(session).await?;
    let editor = editable.editor(session);
    let found = force_release::find(&editor, name).await?;
    if !flags.switch("force", false) {
        let title = format!(
            "Do you really want to release the claims of run {} by {}?",
            found.run, found.principal
        );
        let description = "Other runs will be able to change these resources, even if that run is still active.\nIf it has updates or deletes in flight, Plumbline first waits for up to transactions.margin.\nOnly 'yes' will be accepted to confirm.";
        let answer =
            prompt::ask(&session.stop, session.reporter.messages, title, description.to_owned())
                .await;
        let answer = answer.map_err(|error| {
            let detail = format!("Could not read the answer: {error}. Nothing was changed. To skip the prompt, use -force.");
            Failure::error("Error asking for confirmation", detail)
        })?;
        if answer != "yes" {
            session.reporter.print("force-release cancelled.\n");
            return Ok(1);
        }
    }
    let force_release::Released { creates: doubted, actions } =
        force_release::force_release(&editor, &found.plan).await?;
    session.reporter.print(&format!(
        "Released the claims of run {}. Its plan {} can no longer be applied.\n",
        found.run, found.plan
    ));
    if !doubted.is_empty() {
        let listed: String = doubted.iter().map(|address| format!("\n  - {address}")).collect();
        session.reporter.say(&format!(
            "\nThe run may have created objects that are not in the state:{listed}\n\nCheck whether each object exists. If it does, run \"{PLUMB} adopt ADDRESS ID\"; if not, run \"{PLUMB} dismiss ADDRESS\".\n"
        ));
    }
    if !actions.is_empty() {
        let listed: String =
            actions.iter().map(|action| format!("\n  - {}", action.shown)).collect();
        session.reporter.say(&format!(
            "\nThe run started these actions, and their outcome is unknown:{listed}\n\nCheck the effect of each. To invoke one again, run \"{PLUMB} apply -invoke=ADDRESS\".\n"
        ));
    }
    Ok(0)
}
