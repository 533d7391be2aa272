//! `plumb migrate -back`: writes the records back as a Terraform state, and removes them.

use crate::failure::Failure;
use crate::handover;
use crate::local_state::LocalState;
use crate::resolver::saved_answer;
use crate::session::Session;
use backends::RunError;
use backends::error::sentence;
use backends::handover::{HandoverError, give_back};
use backends::terraform::BackendSettings;
use records::Opening;
use values::quote::shell_word;
use values::remedy::PLUMB;
use views::product::TERRAFORM_VERSION;

const FAILED: &str = "Failed to return the state to Terraform";

pub(super) async fn run(session: &Session) -> Result<u8, Failure> {
    if !session.directory.has_configuration() {
        return Err(super::no_configuration(
            "The configuration's backend says where the state goes.",
        ));
    }
    // A syntax error may hide the backend block.
    session.refuse_unparsed_backend()?;
    let Some((estate, _)) = session.estate(Opening::Existing).await? else {
        let detail = "This estate has no records in its store, so there is nothing to return.";
        return Err(Failure::error(FAILED, detail));
    };
    let settings = session.estate_backend()?;
    if estate.origin().await.map_err(RunError::from)?.is_some_and(|origin| origin.has_history) {
        refuse_tracked_file(session, &settings)?;
    }
    let backend =
        handover::lock(session, &settings, "plumb migrate -back").await.map_err(failed)?;
    let written = Box::pin(give_back(&*backend, &estate, TERRAFORM_VERSION)).await;
    handover::unlock(session, &*backend).await;
    let written = written.map_err(failed)?;
    saved_answer::forget_records(session)?;
    session.reporter.say(&format!(
        "Returned the state to {}, and removed the records from {} (estate {}).\n{}\nRun \"terraform plan\" to confirm that there are no changes.\n",
        backend.place(),
        estate.location(),
        estate.name(),
        handover::backup_note(&written),
    ));
    Ok(0)
}

fn refuse_tracked_file(session: &Session, settings: &BackendSettings) -> Result<(), Failure> {
    if settings.kind == BackendSettings::LOCAL
        && let Some(state) = LocalState::locate(&session.directory, settings, &session.workspace)
        && state.is_tracked()
    {
        let path = state.path_from(&session.environment.started_in).to_string_lossy();
        let detail = format!(
            "Git tracks {path}, so the next commit would publish every secret in the records. Nothing was changed.\n\nRun `git rm --cached {}`, add the file to .gitignore, and run the same command again. If you do want the state in Git, add it back afterwards.",
            shell_word(&path)
        );
        return Err(Failure::error(FAILED, detail));
    }
    Ok(())
}

fn failed(error: impl Into<HandoverError>) -> Failure {
    match error.into() {
        HandoverError::Backend(error) if !error.is_ever_writable() => Failure::error(
            FAILED,
            format!(
                "{} Run `{PLUMB} state pull | terraform state push -` instead.",
                sentence(&error.to_string())
            ),
        ),
        error => handover::failure(FAILED, error),
    }
}
