//! Taking over the state of Terraform, and giving it back.

use crate::backends::state_comparison::parse;
use crate::contract::{self, ContractTerms};
use crate::error::RunError;
use engine::environment::identifiers::Principal;
use engine::estate::Estate;
use engine::state_file;
use language::diagnostics::Diagnostic;
use std::sync::Arc;

/// A state file on its way into an estate.
pub struct Migration<'a> {
    /// The file's content.
    pub file: &'a [u8],
    /// What the file is called, for messages and for the estate's record.
    pub name: &'a str,
    /// Where the records go.
    pub to: &'a Estate,
    /// What the store has to guarantee.
    pub terms: Option<&'a ContractTerms>,
}

/// What was taken over.
#[derive(Debug)]
pub struct TakenOver {
    /// How many records there are; `None` where this state was taken over before.
    pub records: Option<usize>,
    /// What the store's contract says.
    pub warnings: Vec<Diagnostic>,
}

#[derive(serde::Deserialize)]
struct Writer {
    terraform_version: String,
}

impl Migration<'_> {
    /// Records all that the file holds. Killed anywhere, the estate stays sealed and the same call begins anew.
    ///
    /// # Errors
    /// Where the file cannot be read as a whole, the store is refused, or the estate has other records.
    pub async fn run(&self, principal: &Principal) -> Result<TakenOver, RunError> {
        let read = |source| RunError::StateFile { file: self.name.to_owned(), source };
        let state = state_file::read(self.file).map_err(read)?;
        let warnings = contract::assert(self.terms).await?;
        let records = self.to.take_over(&state, self.name, principal).await?;
        if let Some(Writer { terraform_version }) = parse(self.file) {
            self.to.note_terraform_version(&terraform_version).await?;
        }
        Ok(TakenOver { records, warnings })
    }
}

/// An estate's state as a file of Terraform, as `terraform_version` would write it.
///
/// # Errors
/// Where the store fails, or a record cannot be read or said in such a file.
pub async fn state_as_file(estate: &Estate, terraform_version: &str) -> Result<Vec<u8>, RunError> {
    let reading = estate.read().await?;
    let mut state = Arc::unwrap_or_clone(reading.state);
    if let Some(header) = &reading.header {
        header.fit_to_terraform(&mut state);
    }
    state_file::write(&state, terraform_version).map_err(RunError::StateUnwritable)
}
