//! Keeps the objects of a store in a bucket in line with its settings: their encryption, and the
//! tag that lifecycle rules select.

use crate::contract;
use backends::stores::ContractTerms;
use engine_transaction::estate::{Estate, EstateError, EstateHeader, Rewritten};
use language::diagnostics::Diagnostic;
use records::contract::{Decision, NoteKind, Setting};

const FORMER_KEY: &str = "Some records still have their former encryption";

/// Names the keys that records may need, although the store's settings no longer do.
///
/// # Errors
/// If the store has to be read, and that fails.
pub async fn former_keys(
    estate: &Estate,
    header: &EstateHeader,
) -> Result<Option<String>, EstateError> {
    let former = estate.former_encryptions(header).await?;
    let names: Vec<String> = former.iter().map(ToString::to_string).collect();
    Ok((!names.is_empty()).then(|| names.join(" and ")))
}

/// The warning of a plan whose records need a former key.
pub(crate) async fn before_writing(
    estate: &Estate,
    header: &EstateHeader,
) -> Result<Option<Diagnostic>, EstateError> {
    let Some(keys) = former_keys(estate, header).await? else { return Ok(None) };
    let detail = format!(
        "They were written with {keys}. An apply writes them again with the present key, even if it has no changes. Keep the former key enabled until plans no longer show this warning."
    );
    Ok(Some(Diagnostic::warning(FORMER_KEY, detail)))
}

/// Whether the estate has records that an apply would give the present encryption.
///
/// # Errors
/// If the store fails.
pub async fn needs_rewrite(estate: &Estate) -> Result<bool, EstateError> {
    let Some(header) = estate.read_header().await? else { return Ok(false) };
    estate.needs_rewrite(&header).await
}

/// Runs after an apply has committed, so a failure is only a warning.
pub(crate) async fn after_writing(
    estate: &Estate,
    header: &EstateHeader,
    terms: Option<&ContractTerms>,
) -> Vec<Diagnostic> {
    let mut warnings = Vec::new();
    if let Err(problem) = Box::pin(encrypt_again(estate, header)).await {
        let detail = format!(
            "They were not all written again, because {problem}. Keep the former key enabled. The next apply tries again."
        );
        warnings.push(Diagnostic::warning(FORMER_KEY, detail));
    }
    // The check before the first write could not know that tags are refused.
    if estate.has_omitted_tags()
        && let Some(terms) = terms
        && let Decision::Proceed(mut notes) = terms.inspect().await.decide()
    {
        notes.retain(|note| note.setting == Setting::Lifecycle && note.kind == NoteKind::Warned);
        warnings.extend(contract::warnings(notes));
    }
    warnings
}

async fn encrypt_again(estate: &Estate, header: &EstateHeader) -> Result<(), String> {
    let failed = |error: EstateError| format!("a request failed: {error}");
    if !estate.needs_rewrite(header).await.map_err(failed)? {
        return Ok(());
    }
    match estate.rewrite_records().await.map_err(failed)? {
        Rewritten::All => Ok(()),
        Rewritten::Interrupted => Err("another run is using the estate".to_owned()),
    }
}
