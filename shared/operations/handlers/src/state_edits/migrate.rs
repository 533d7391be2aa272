//! Converts a Terraform state file into records.

use crate::contract;
use backends::RunError;
use backends::state_content::parse;
use backends::stores::ContractTerms;
use engine_model::environment::identifiers::Principal;
use engine_model::state_file;
use engine_transaction::estate::Estate;
use language::diagnostics::Diagnostic;

/// A request to migrate a state file into an estate.
pub struct Migration<'a> {
    /// The file's content.
    pub file: &'a [u8],
    /// The file's name, for messages and for the estate's record.
    pub name: &'a str,
    /// The estate that receives the records.
    pub to: &'a Estate,
    /// The settings that the store must have.
    pub terms: Option<&'a ContractTerms>,
}

/// The result of a [`Migration`].
#[derive(Debug)]
pub struct TakenOver {
    /// The number of records. `None` if this state was already migrated.
    pub records: Option<usize>,
    /// Warnings about the store's contract and the state's unknown fields.
    pub warnings: Vec<Diagnostic>,
}

#[derive(serde::Deserialize)]
struct Writer {
    terraform_version: String,
}

impl Migration<'_> {
    /// Records everything in the file. If it is interrupted, the estate stays sealed (unusable),
    /// and repeating the call starts again.
    ///
    /// # Errors
    /// If any part of the file cannot be read, the store violates its contract, or the estate has
    /// other records.
    pub async fn run(&self, principal: &Principal) -> Result<TakenOver, RunError> {
        let read = |source| RunError::StateFile { file: self.name.to_owned(), source };
        let (state, foreign) = state_file::read_whole(self.file).map_err(read)?;
        let mut warnings = contract::assert(self.terms).await?;
        let records = self.to.take_over_whole(&state, &foreign, self.name, principal).await?;
        if records.is_some() {
            warnings.extend(foreign.warning(self.name));
        }
        if let Some(Writer { terraform_version }) = parse(self.file) {
            self.to.record_terraform_version(&terraform_version).await?;
        }
        Ok(TakenOver { records, warnings })
    }
}
