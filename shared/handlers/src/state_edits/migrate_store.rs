//! Moves an estate to another store.

use crate::contract;
use backends::RunError;
use backends::stores::ContractTerms;
use engine_transaction::estate::Estate;
use language::diagnostics::Diagnostic;

/// A request to move an estate from one store to another.
pub struct StoreMigration<'a> {
    /// The estate in the old store.
    pub from: &'a Estate,
    /// The estate in the new store.
    pub to: &'a Estate,
    /// The settings that the new store must have.
    pub terms: Option<&'a ContractTerms>,
}

/// The result of a [`StoreMigration`].
#[derive(Debug)]
pub struct Migrated {
    /// The number of records. `None` if an earlier call had already finished.
    pub records: Option<usize>,
    /// Warnings from checking the new store's contract.
    pub warnings: Vec<Diagnostic>,
}

impl StoreMigration<'_> {
    /// Copies and verifies all records, and seals the old estate so that it cannot be used. If it
    /// is interrupted, repeating the call resumes.
    ///
    /// # Errors
    /// If the new store violates its contract, either estate is in use, or a store fails.
    pub async fn run(&self) -> Result<Migrated, RunError> {
        let warnings = contract::assert(self.terms).await?;
        let records = self.from.copy_to(self.to).await?;
        Ok(Migrated { records, warnings })
    }

    /// Abandons an unfinished migration.
    ///
    /// # Errors
    /// If the migration has finished, or a store fails.
    pub async fn abandon(&self) -> Result<(), RunError> {
        Ok(self.from.abandon_copy_to(self.to).await?)
    }
}
