//! The caches behind the pages about all estates. Each has its own rule for which entries are
//! outdated, and reads those within a [`ReadBudget`].

use super::budget::ReadBudget;
use super::stored;
use crate::cache::WORTH_SAVING;
use records::{Key, RecordStore, StoreError, Version};
use run_model::reference::EstateReference;
use serde::Serialize;
use serde::de::DeserializeOwned;
use std::collections::BTreeMap;

/// One record, in the format of summaries, with a derived value for each estate.
pub struct SummaryCache<T> {
    key: Key,
    version: Version,
    pub entries: BTreeMap<EstateReference, T>,
}

impl<T: Serialize + DeserializeOwned + Sync> SummaryCache<T> {
    /// A cache that is missing or cannot be decoded is empty.
    pub async fn read(store: &dyn RecordStore, key: Key) -> Result<SummaryCache<T>, StoreError> {
        let (entries, version) = stored::read(store, &key).await?;
        Ok(SummaryCache { key, version, entries: entries.unwrap_or_default() })
    }

    /// Stores the entries if updating them took many `requests`, or if the budget ran out, so that
    /// the next reader continues from here.
    pub async fn save_if_worthwhile(
        &self,
        store: &dyn RecordStore,
        requests: usize,
        budget: &ReadBudget<'_>,
    ) {
        if requests >= WORTH_SAVING || budget.is_exhausted() {
            // The next reader repeats the work if this fails.
            if let Err(error) = stored::write(store, &self.key, &self.entries, &self.version).await
                && !error.is_conflict()
            {
                tracing::warn!(%error, "cannot write a cache");
            }
        }
    }
}
