//! The outside changes that an apply has copied into the records, and that no one has accepted.

use super::{Estate, EstateError, EstateHeader};
use std::collections::BTreeSet;

/// The field of the estate's record: an array of digests, absent if there are none.
const FIELD: &str = "unaccepted_drift";

impl EstateHeader {
    /// The digests of the unaccepted changes.
    pub fn unaccepted_drift(&self) -> BTreeSet<String> {
        let field = self.unknown.get(FIELD).cloned();
        field.and_then(|field| serde_json::from_value(field).ok()).unwrap_or_default()
    }
}

impl Estate {
    /// Removes and then adds digests of unaccepted drift. Makes no request if that would leave the header `known` as it is.
    ///
    /// # Errors
    /// If the estate's record cannot be written.
    pub async fn change_unaccepted_drift(
        &self,
        known: &EstateHeader,
        added: &BTreeSet<String>,
        removed: &BTreeSet<String>,
    ) -> Result<(), EstateError> {
        let change = |header: &mut EstateHeader| {
            let digests = &(&header.unaccepted_drift() - removed) | added;
            match digests.is_empty() {
                true => header.unknown.remove(FIELD),
                false => header.unknown.insert(FIELD.into(), digests.into_iter().collect()),
            };
        };
        self.change_header(Some(known.clone()), change).await.map(drop)
    }
}
