//! Deletes a workspace's state from an `s3` backend. Otherwise the workspace would come back as it was before its migration.

use crate::failure::Failure;
use crate::handover;
use crate::session::Session;
use backends::RunError;
use backends::handover::{HandoverError, accounted_serial, was_set_aside};
use backends::state_comparison::require_own_pointer;
use backends::terraform::{BackendSettings, S3State, StateBackend, StateObjects};
use engine_model::state_file;
use engine_transaction::estate::Estate;
use language::diagnostics::Diagnostic;
use project_settings::workspace::WorkspaceName;
use values::remedy::PLUMB;

pub(super) const NOT_DELETED: &str = "The workspace was not deleted";

/// Like [`delete`], but a state that cannot be deleted safely is left where it is, with a warning.
pub(super) async fn delete_or_leave(
    session: &Session,
    workspace: &WorkspaceName,
    estate: Option<&Estate>,
) -> Result<(), Failure> {
    match delete(session, workspace, estate).await {
        Err(Failure::Diagnostics(errors, _) | Failure::Refused(_, errors)) => {
            let causes: Vec<&str> = errors.iter().map(|error| &*error.detail).collect();
            let detail = format!(
                "{}\n\nThe workspace stays listed until you delete it with Terraform.",
                causes.join("\n\n")
            );
            let summary = "Terraform's state of the workspace was not deleted";
            session.reporter.report([Diagnostic::warning(summary, detail)]);
            Ok(())
        }
        outcome => outcome,
    }
}

/// Deletes the workspace's state under Terraform's lock.
///
/// # Errors
/// If the state has anything that the records lack, is locked, or cannot be read or deleted.
pub(super) async fn delete(
    session: &Session,
    workspace: &WorkspaceName,
    estate: Option<&Estate>,
) -> Result<(), Failure> {
    let settings = session.estate_backend()?;
    if settings.has_workspaces() && settings.kind != "s3" {
        return require_absent(session, &settings, workspace).await;
    }
    if StateObjects::of(&settings).is_none() {
        return Ok(());
    }
    let (backends, holder) =
        (session.backends(), handover::lock_holder(session, "plumb workspace delete"));
    let state = Box::pin(backends.open_s3(&settings, workspace.as_str(), holder)).await;
    let state = state.map_err(failed)?;
    if state.read().await.map_err(failed)?.is_none() {
        return Ok(());
    }
    crate::signals::defer();
    state.lock().await.map_err(failed)?;
    let deleted = Box::pin(delete_locked(&state, estate)).await;
    handover::unlock(session, &state).await;
    deleted
}

/// Fails if the workspace has a state. Left behind, it would bring the workspace back, with a
/// pointer to deleted records.
async fn require_absent(
    session: &Session,
    settings: &BackendSettings,
    workspace: &WorkspaceName,
) -> Result<(), Failure> {
    let state =
        Box::pin(session.backends().read(settings, workspace.as_str())).await.map_err(failed)?;
    if state.file.is_none() {
        return Ok(());
    }
    let detail = format!(
        "The workspace has a Terraform state in {}, which Plumbline does not delete. If it was migrated, run `{PLUMB} migrate -back` in it. Then delete it with `terraform workspace delete`.",
        state.place
    );
    Err(Failure::error(NOT_DELETED, detail))
}

async fn delete_locked(state: &S3State, estate: Option<&Estate>) -> Result<(), Failure> {
    let Some(held) = state.read().await.map_err(failed)? else { return Ok(()) };
    let (place, file) = (state.place(), held.content);
    let header = match estate {
        Some(estate) => estate.read_header().await.map_err(RunError::from)?,
        None => None,
    };
    match estate.zip(header.filter(|header| header.has_history())) {
        Some((estate, header)) => {
            if let Some(plan) = header.under_way.first() {
                let detail = format!(
                    "Plan {plan} is being applied to it. Wait for it to finish; if it crashed, run `{PLUMB} force-release {plan}`."
                );
                return Err(Failure::error(NOT_DELETED, detail));
            }
            accounted_serial(estate, &header, &place, &file).await.map_err(failed)?;
            if was_set_aside(&header, &file) {
                let detail = format!(
                    "Terraform's state in {place} has objects that the records may lack. Destroy them with Terraform, or add -force to delete only the records."
                );
                return Err(Failure::error("Workspace is not empty", detail));
            }
        }
        None => {
            require_own_pointer(None, &place, &file).map_err(RunError::from)?;
            if !state_file::read(&file).is_ok_and(|state| state.instances.is_empty()) {
                let detail = format!(
                    "Terraform's state in {place} is not empty and has not been migrated. Delete the workspace with Terraform. If its objects still exist, you can also select it and run `{PLUMB} migrate`."
                );
                return Err(Failure::error("Workspace is not empty", detail));
            }
        }
    }
    state.delete().await.map_err(failed)
}

fn failed(error: impl Into<HandoverError>) -> Failure {
    handover::failure(NOT_DELETED, error.into())
}
