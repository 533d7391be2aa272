//! Deletes a workspace's state from its backend. Otherwise the workspace would come back, as it was
//! before its migration or with a pointer to deleted records.

use crate::failure::Failure;
use crate::handover;
use crate::resolver::CommandFacts;
use crate::session::Session;
use backends::RunError;
use backends::handover::{HandoverError, accounted_serial, was_set_aside};
use backends::resolver::{Caller, Lookup, Resolution, RootModule};
use backends::state_comparison::require_own_pointer;
use backends::state_content::is_empty;
use backends::terraform::{BackendSettings, StateBackend, StateObjects};
use engine_model::state_file;
use engine_transaction::estate::Estate;
use language::diagnostics::Diagnostic;
use values::remedy::PLUMB;

pub(super) const NOT_DELETED: &str = "The workspace was not deleted";

/// Like [`delete`], but a state that cannot be deleted safely is left where it is, with a warning.
pub(super) async fn delete_or_leave(
    session: &Session,
    resolution: &Resolution,
    estate: Option<&Estate>,
) -> Result<(), Failure> {
    match delete(session, resolution, estate).await {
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
    resolution: &Resolution,
    estate: Option<&Estate>,
) -> Result<(), Failure> {
    let RootModule { backend, workspace, .. } = &resolution.module;
    let facts = CommandFacts::new(session, resolution);
    let has_states = match &*backend.kind {
        BackendSettings::LOCAL => facts.local_state().is_some(),
        "s3" => StateObjects::of(backend).is_some(),
        _ => backend.has_workspaces(),
    };
    if !has_states {
        return Ok(());
    }
    let state = handover::open(session, backend, workspace, "plumb workspace delete")
        .await
        .map_err(failed)?;
    let Some(held) = state.read().await.map_err(failed)? else { return Ok(()) };
    if backend.kind != "s3" && !is_empty(&held.content) {
        let detail = format!(
            "The workspace has a Terraform state in {}, which Plumbline does not delete. If it was migrated, run `{PLUMB} migrate -back` in it. Then delete it with `terraform workspace delete`.",
            state.place()
        );
        return Err(Failure::error(NOT_DELETED, detail));
    }
    crate::signals::defer();
    state.lock().await.map_err(failed)?;
    let deleted = Box::pin(delete_locked(&*state, facts.lookup(), estate)).await;
    handover::unlock(session, &*state).await;
    deleted
}

async fn delete_locked(
    state: &dyn StateBackend,
    lookup: Lookup<'_>,
    estate: Option<&Estate>,
) -> Result<(), Failure> {
    let Some(held) = state.read().await.map_err(failed)? else { return Ok(()) };
    let location = state.place();
    let file = held.content.clone();
    if file.is_empty() || lookup.is_dangling(&file).await {
        return state.delete(held).await.map_err(failed);
    }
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
            accounted_serial(estate, &header, &location, &file).await.map_err(failed)?;
            if was_set_aside(&header, &file) {
                let detail = format!(
                    "Terraform's state in {location} has objects that the records may lack. Destroy them with Terraform, or add -force to delete only the records."
                );
                return Err(Failure::error("Workspace is not empty", detail));
            }
        }
        None => {
            require_own_pointer(None, &location, &file).map_err(RunError::from)?;
            if !state_file::read(&file).is_ok_and(|state| state.instances.is_empty()) {
                let detail = format!(
                    "Terraform's state in {location} is not empty and has not been migrated. Delete the workspace with Terraform. If its objects still exist, you can also select it and run `{PLUMB} migrate`."
                );
                return Err(Failure::error("Workspace is not empty", detail));
            }
        }
    }
    state.delete(held).await.map_err(failed)
}

fn failed(error: impl Into<HandoverError>) -> Failure {
    handover::failure(NOT_DELETED, error.into())
}
