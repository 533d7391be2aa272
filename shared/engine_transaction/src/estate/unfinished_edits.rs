//! Edits that nothing may build on until all their records are written. After half of a move, a
//! plan would replace the other half.

use super::{Estate, EstateError, EstateHeader, EstateReading};
use engine_model::record_format::body::fields::UNFINISHED_EDITS;
use std::collections::BTreeSet;

impl EstateHeader {
    /// The commands that have begun to edit several records, and have not ended.
    pub fn unfinished_edits(&self) -> BTreeSet<String> {
        UNFINISHED_EDITS.read(&self.unknown).unwrap_or_default()
    }

    /// # Errors
    /// If a command is unfinished.
    pub fn refuse_unfinished_edit(&self) -> Result<(), EstateError> {
        match self.unfinished_edits().pop_first() {
            Some(command) => Err(EstateError::UnfinishedEdit { command }),
            None => Ok(()),
        }
    }

    pub(super) fn change_unfinished_edits(&mut self, change: impl FnOnce(&mut BTreeSet<String>)) {
        let mut commands = self.unfinished_edits();
        change(&mut commands);
        UNFINISHED_EDITS.write(&mut self.unknown, (!commands.is_empty()).then_some(&commands));
    }
}

impl EstateReading {
    /// # Errors
    /// If a command is unfinished.
    pub fn refuse_unfinished_edit(&self) -> Result<(), EstateError> {
        self.header.as_ref().map_or(Ok(()), EstateHeader::refuse_unfinished_edit)
    }
}

impl Estate {
    /// Changes the commands that are unfinished. Makes no request if they stay the same.
    ///
    /// # Errors
    /// If the store fails.
    pub async fn change_unfinished_edits(
        &self,
        change: impl Fn(&mut BTreeSet<String>) + Send + Sync,
    ) -> Result<(), EstateError> {
        if let Some(header) = self.known_header().await? {
            self.change_header(Some(header), |header| header.change_unfinished_edits(&change))
                .await?;
        }
        Ok(())
    }
}
