//! `plumb state push`: replaces an estate's records with a state file.

use crate::contract;
use crate::state_edits::edit::Editor;
use backends::RunError;
use engine_model::state_file;
use engine_transaction::estate::PushRules;
use language::diagnostics::Diagnostic;
use sha2::{Digest, Sha256};

/// How many hex digits of the file's digest are recorded to identify it.
const DIGITS: usize = 12;

/// The result of a push.
#[derive(Debug)]
pub struct Pushed {
    /// The number of records written. Zero if they already matched the file.
    pub written: usize,
    /// Warnings about the store's contract and the state's unknown fields.
    pub warnings: Vec<Diagnostic>,
}

/// Makes an estate's records match a Terraform state file exactly.
///
/// # Errors
/// If any part of the file cannot be read, its lineage or serial does not allow the push, another
/// run is using the estate, or the store violates its contract or fails.
pub async fn push(
    editor: &Editor<'_>,
    name: &str,
    file: &[u8],
    rules: PushRules,
) -> Result<Pushed, RunError> {
    let estate = &match rules {
        PushRules::Forced => editor.estate.clone().skipping_damaged(),
        PushRules::Checked => editor.estate.clone(),
    };
    let editor = &Editor { estate, principal: editor.principal.clone(), ..*editor };
    let read = |source| RunError::StateFile { file: name.to_owned(), source };
    let (state, foreign) = state_file::read_whole(file).map_err(read)?;
    let mut warnings = contract::assert(editor.contract).await?;
    warnings.extend(foreign.warning(name));
    // An empty transaction removes dead runs from the estate's list of active transactions, if it
    // can.
    if let Ok(Some(header)) = estate.read_header().await
        && !header.under_way.is_empty()
    {
        let transaction = editor.begin().await?;
        let reading = estate.read().await?;
        transaction.execute(reading, None).await?.commit().await?;
    }
    let digest = hex::encode(Sha256::digest(file));
    let from = format!("{name} (SHA-256 {}...)", digest.get(..DIGITS).unwrap_or_default());
    let written = estate.push(&state, &foreign, &from, &editor.principal, rules).await?;
    Ok(Pushed { written, warnings })
}
