//! `plumb adopt`: records a provider's result that a run could not write to its record, or an
//! object whose create is in doubt.

use crate::context::OperationContext;
use backends::RunError;
use engine_model::environment::identifiers::{Principal, RunId};
use engine_model::plan::options::Variables;
use engine_model::record_format::body::Candidate;
use engine_model::source::Source;
use engine_transaction::estate::{Adopted, Estate};
use language::diagnostics::{Diagnostic, Diagnostics};
use values::address::ResourceInstance;
use values::quote::quoted;
use values::remedy::PLUMB;

/// Records a stray: a result that a run had to store next to the instance's record. `run` selects
/// one if there are several.
///
/// # Errors
/// If there is no stray, or a transaction is using the instance.
pub async fn adopt_stray(
    estate: &Estate,
    address: &ResourceInstance,
    run: Option<&RunId>,
    principal: &Principal,
) -> Result<Adopted, RunError> {
    Ok(estate.adopt_stray(address, run, principal).await?)
}

/// Records a result that was saved to a file because it could not be written to the store.
///
/// # Errors
/// If the file is not such a result, or a transaction is using the instance.
pub async fn adopt_file(
    estate: &Estate,
    address: &ResourceInstance,
    file: &str,
    content: &[u8],
    principal: &Principal,
) -> Result<Adopted, RunError> {
    Ok(estate.adopt_file(address, file, content, principal).await?)
}

/// A request to record an existing object, identified by its provider's import ID.
#[derive(Clone, Debug)]
pub struct ObjectRequest {
    /// The configuration, which is needed to configure the provider.
    pub source: Source,
    /// Values of root variables.
    pub variables: Variables,
    /// The instance to record the object for.
    pub address: ResourceInstance,
    /// The object's import ID.
    pub id: String,
}

/// Imports an object through its provider, and records it for an instance whose create is in doubt.
/// Returns `None` if the provider did not find it, or the configuration has errors.
///
/// # Errors
/// If nothing is in doubt, the instance has an object, or a transaction is using it.
pub async fn adopt_object(
    context: &OperationContext,
    request: ObjectRequest,
    principal: &Principal,
) -> Result<(Option<Adopted>, Diagnostics), RunError> {
    let ObjectRequest { source, variables, address, id } = request;
    // Check this before calling a provider.
    context.estate.check_doubtful(&address).await?;
    let reading = context.estate.read().await?;
    let doubt = reading.records.get(&address).and_then(|facts| facts.doubt.as_ref());
    let is_unprovisioned = doubt.is_some_and(|doubt| doubt.unprovisioned);
    let candidates = reading.candidates(&address);
    let engine = context.context();
    let (object, mut diagnostics) =
        engine.import_created(&source.configuration, variables, reading.state, &address, &id).await;
    let Some(object) = object else { return Ok((None, diagnostics)) };
    let adopted = context.estate.adopt_object(&address, &id, &object, principal).await?;
    if is_unprovisioned {
        diagnostics.push(unprovisioned(&address));
    }
    let others = candidates.iter().filter(|candidate| candidate.is_other_than(&id, &object));
    diagnostics.extend(duplicates(&address, others));
    Ok((Some(adopted), diagnostics))
}

/// Names the other objects that the doubt had found, because no later plan does.
fn duplicates<'c>(
    address: &ResourceInstance,
    others: impl Iterator<Item = &'c Candidate>,
) -> Option<Diagnostic> {
    let ids = others.filter_map(|candidate| candidate.id.as_deref());
    let lines: Vec<String> = ids.map(|id| format!("\n  - {}", quoted(id))).collect();
    if lines.is_empty() {
        return None;
    }
    let detail = format!(
        "The create of {address} may also have made these objects, for example because its provider repeated a request. This estate does not record them, and no plan will mention them again:\n{}\n\nCheck in the cloud's audit log who created each. Delete those that this create made, and leave the others.",
        lines.concat()
    );
    Some(Diagnostic::warning("Duplicates may remain", detail))
}

fn unprovisioned(address: &ResourceInstance) -> Diagnostic {
    let detail = format!(
        "The create of {address} was interrupted before its provisioners started, and they do not run for an adopted object. Do their work yourself, or run `{PLUMB} taint {}` to have the next apply replace the object.",
        values::quote::shell_quoted(address)
    );
    Diagnostic::warning("Provisioners were not run", detail)
}
