//! Edits that nothing may build on until all their records are written. After half of a move, a
//! plan would replace the other half.

use super::{Estate, EstateError, EstateHeader, EstateReading};
use engine_model::record_format::body::fields::UNFINISHED_EDITS;
use std::collections::BTreeMap;

impl EstateHeader {
    /// The commands that have begun to edit several records, and have not ended. Each has the
    /// number of the history's last entry before any of them.
    pub fn unfinished_edits(&self) -> BTreeMap<String, u64> {
        UNFINISHED_EDITS.read(&self.unknown).unwrap_or_default()
    }

    /// # Errors
    /// If a command is unfinished.
    pub fn refuse_unfinished_edit(&self) -> Result<(), EstateError> {
        match self.unfinished_edits().pop_first() {
            Some((command, _)) => Err(EstateError::UnfinishedEdit { command }),
            None => Ok(()),
        }
    }

    pub(super) fn end_edits(&mut self, has_ended: impl Fn(&str) -> bool) {
        let mut edits = self.unfinished_edits();
        edits.retain(|command, _| !has_ended(command));
        UNFINISHED_EDITS.write(&mut self.unknown, (!edits.is_empty()).then_some(&edits));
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
    /// Lists a command as unfinished.
    pub(crate) async fn begin_edit(&self, command: &str, entry: u64) -> Result<(), EstateError> {
        let begin = |header: &mut EstateHeader| {
            let mut edits = header.unfinished_edits();
            // If another edit is unfinished, the later entries have half of it.
            let entry = edits.values().copied().min().unwrap_or(entry);
            edits.insert(command.to_owned(), entry);
            UNFINISHED_EDITS.write(&mut header.unknown, Some(&edits));
        };
        self.change_header(self.known_header().await?, begin).await.map(drop)
    }

    /// Takes commands off the list. Makes no request if none of them is on it.
    ///
    /// # Errors
    /// If the store fails.
    pub async fn end_edits(
        &self,
        has_ended: impl Fn(&str) -> bool + Send + Sync,
    ) -> Result<(), EstateError> {
        if let Some(header) = self.known_header().await? {
            self.change_header(Some(header), |header| header.end_edits(&has_ended)).await?;
        }
        Ok(())
    }
}
