//! Locks Terraform's state and writes a pointer into it. The pointer marks the state as migrated
//! and says where the records are.

use crate::failure::Failure;
use crate::local_state::LocalState;
use crate::mirror;
use crate::session::Session;
use backends::RunError;
use backends::error::sentence;
use backends::handover::{self, HandoverError, Written};
use backends::pointer::Pointer;
use backends::terraform::{BackendError, BackendSettings, Held, LockHolder, StateBackend};
use bytes::Bytes;
use engine_model::state_file;
use engine_transaction::estate::{Estate, EstateHeader};
use language::diagnostics::Diagnostic;
use project_settings::workspace::WorkspaceName;
use values::remedy::PLUMB;

/// Opens a workspace's state for writing. Takes no lock.
pub(crate) async fn open(
    session: &Session,
    settings: &BackendSettings,
    workspace: &WorkspaceName,
    operation: &str,
) -> Result<Box<dyn StateBackend>, BackendError> {
    if settings.kind != BackendSettings::LOCAL {
        let holder = LockHolder::new(
            &session.environment.user(),
            operation,
            &*session.clock,
            &*session.random,
        );
        return Box::pin(session.backends().open(settings, workspace.as_str(), holder)).await;
    }
    let Some(file) = LocalState::locate(&session.directory, settings, workspace) else {
        let problem = format!(
            "it is in Terragrunt's cache, which may be deleted at any time. Give the unit a backend outside the cache, then run `{PLUMB} init -keep-records` and this command again"
        );
        return Err(BackendError::Unwritable { place: "the state file".to_owned(), problem });
    };
    Ok(Box::new(file))
}

/// Opens the selected workspace's state and takes Terraform's lock. The caller must [`unlock`] it.
pub(crate) async fn lock(
    session: &Session,
    settings: &BackendSettings,
    operation: &str,
) -> Result<Box<dyn StateBackend>, BackendError> {
    let backend = open(session, settings, &session.workspace, operation).await?;
    crate::signals::defer();
    backend.lock().await?;
    Ok(backend)
}

/// The content of the selected workspace's state, if it exists and can be read.
pub(crate) async fn content(session: &Session, settings: &BackendSettings) -> Option<Bytes> {
    if settings.kind == BackendSettings::LOCAL {
        Some(
            LocalState::locate(&session.directory, settings, &session.workspace)?
                .read()
                .await
                .ok()??
                .content,
        )
    } else {
        session.backends().read(settings, session.workspace.as_str()).await.ok()?.file
    }
}

/// Releases Terraform's lock. A failure is only a warning, because the command's work is done.
pub(crate) async fn unlock(session: &Session, backend: &dyn StateBackend) {
    if let Err(error) = backend.unlock().await {
        let detail = sentence(&error.to_string());
        session.reporter.report([Diagnostic::warning("Terraform's state is still locked", detail)]);
    }
}

pub(crate) fn failure(summary: &str, error: HandoverError) -> Failure {
    match error {
        HandoverError::Records(error) => error.into(),
        error @ HandoverError::Backend(BackendError::Locked { .. }) => {
            Failure::from_error("Error acquiring the state lock", &error)
        }
        error => Failure::from_error(summary, &error),
    }
}

/// Writes the pointer to the selected estate into a locked state.
///
/// # Errors
/// The outer error means that the settings are invalid, the inner one that the write failed.
pub(crate) async fn leave_pointer(
    session: &Session,
    backend: &dyn StateBackend,
    held: Held,
    estate: &Estate,
) -> Result<Result<Option<Written>, HandoverError>, Failure> {
    let resolution = session.locate(&session.workspace).await?;
    let store = resolution.store_in_pointer(estate);
    let header = estate.read_header().await.map_err(RunError::from)?;
    let mirrored = header.is_some_and(|header| mirror::is_reliable(session, &header, backend));
    Ok(Box::pin(handover::leave_pointer(backend, held, estate, &store, mirrored)).await)
}

/// Names the records' new store in the pointer, if Terraform's state has one to them. An outdated
/// pointer still protects the records.
pub(crate) async fn update_pointer(session: &Session, estate: &Estate) -> Result<(), Failure> {
    let settings = session.estate_backend()?;
    let pointer = content(session, &settings).await.and_then(|file| Pointer::find(&file));
    let handover =
        estate.origin().await.map_err(RunError::from)?.and_then(|origin| origin.handover);
    if pointer.is_none_or(|pointer| Some(pointer.id) != handover) {
        return Ok(());
    }
    let summary = "The pointer in Terraform's state names the old store";
    rewrite_pointer(session, estate, "plumb migrate-store", summary).await
}

/// Puts back the pointer that an apply by Terraform has dropped, if the records have since taken
/// in that state. Another store could otherwise migrate it again.
pub(crate) async fn renew_pointer(
    session: &Session,
    estate: &Estate,
    header: &EstateHeader,
) -> Result<(), Failure> {
    // The update of the mirror restores it too.
    if !header.has_written_pointer() || header.mirrors_state() {
        return Ok(());
    }
    let file = content(session, &session.estate_backend()?).await;
    let Some(file) = file.filter(|file| Pointer::find(file).is_none()) else { return Ok(()) };
    let is_own =
        state_file::read(&file).is_ok_and(|state| state.lineage.as_ref() == Some(&header.lineage));
    if !is_own {
        return Ok(());
    }
    rewrite_pointer(session, estate, "plumb apply", "The state does not point to the records").await
}

/// Writes the pointer into the state under its lock. A failure is a warning with this summary.
async fn rewrite_pointer(
    session: &Session,
    estate: &Estate,
    operation: &str,
    summary: &str,
) -> Result<(), Failure> {
    let updated = match lock(session, &session.estate_backend()?, operation).await {
        Ok(backend) => {
            let updated = match backend.read().await {
                Ok(Some(held)) => leave_pointer(session, &*backend, held, estate).await,
                Ok(None) => Ok(Ok(None)),
                Err(error) => Ok(Err(error.into())),
            };
            unlock(session, &*backend).await;
            updated?
        }
        Err(error) => Err(error.into()),
    };
    if let Err(error) = updated {
        let detail =
            format!("{} To update it, run `{PLUMB} migrate`.", sentence(&error.to_string()));
        session.reporter.report([Diagnostic::warning(summary, detail)]);
    }
    Ok(())
}

/// The message that says where the previous state was backed up, if it was.
pub(crate) fn backup_note(written: &Written) -> String {
    let note = |key| format!("The previous state is kept among the store's artifacts as {key}.\n");
    written.backup.as_ref().map(note).unwrap_or_default()
}
