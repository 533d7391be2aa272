//! `plumb import`: records an existing object for an instance.

use crate::context::OperationContext;
use crate::state_edits::adopt::ObjectRequest;
use crate::state_edits::edit::{Edited, Editor};
use backends::RunError;
use engine_model::environment::identifiers::Principal;
use engine_transaction::editing::{EditError, record_import};
use engine_transaction::estate::EstateReading;
use language::diagnostics::Diagnostics;

/// Imports an object through its provider, and records it. Returns `None` if the provider did not
/// find it, or the configuration has errors.
///
/// # Errors
/// If the instance has an object or another run is using it, or if the store violates its contract
/// or fails.
pub async fn import(
    context: &OperationContext,
    request: ObjectRequest,
    principal: Principal,
) -> Result<(Option<Edited<()>>, Diagnostics), RunError> {
    let ObjectRequest { source, variables, address, id } = request;
    let estate = &context.estate;
    let state = estate.read().await?.state;
    // Check this before calling a provider.
    if state.instances.contains_key(&address) {
        return Err(EditError::AlreadyManaged(Box::new(address)).into());
    }
    let engine = context.context();
    let (object, diagnostics) =
        engine.import(&source.configuration, variables, state, &address, &id).await;
    let Some(object) = object else { return Ok((None, diagnostics)) };
    let editor =
        Editor { estate, contract: context.contract.as_ref(), terms: context.terms, principal };
    let decide =
        |reading: &EstateReading| Ok(((), record_import(&reading.state, &address, &object)?));
    Ok((Some(editor.edit(decide).await?), diagnostics))
}
