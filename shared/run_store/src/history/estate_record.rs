//! Stores each estate's [`EstateRecord`]. If one is lost, the next push plans its estate.

use crate::cache::{self, Source};
use crate::document::{Document, IfDamaged};
use crate::keys;
use crate::states::{RunStateError, RunStates};
use engine_model::record_format::key::{Decoded, decode};
use run_model::estate_record::EstateRecord;
use run_model::reference::EstateReference;
use std::collections::BTreeMap;

impl Document for EstateRecord {
    const IF_DAMAGED: IfDamaged = IfDamaged::Replace;
}

impl RunStates {
    pub async fn estate_record(
        &self,
        estate: &EstateReference,
    ) -> Result<EstateRecord, RunStateError> {
        Ok(self.document(&keys::estate_record(estate)?).await?.unwrap_or_default())
    }

    /// `change` may be called several times.
    pub async fn change_estate_record(
        &self,
        estate: &EstateReference,
        change: impl Fn(&mut EstateRecord) + Send + Sync,
    ) -> Result<EstateRecord, RunStateError> {
        let change = |stored: &mut Option<EstateRecord>| change(stored.get_or_insert_default());
        Ok(self.change_document(&keys::estate_record(estate)?, change).await?.unwrap_or_default())
    }

    /// The records of many estates, with a few requests. It reads at most `max_reads` whose cached
    /// copies are outdated, and leaves out the other such estates.
    pub async fn estate_records(
        &self,
        estates: &[EstateReference],
        mut max_reads: usize,
    ) -> Result<BTreeMap<EstateReference, EstateRecord>, RunStateError> {
        let read = |estate, exists: bool| {
            max_reads = max_reads.checked_sub(usize::from(exists))?;
            Some(async move {
                let record = if exists {
                    self.estate_record(estate).await?
                } else {
                    EstateRecord::default()
                };
                Ok(Some(EstateRecord { newest: None, ..record }))
            })
        };
        let source = Source {
            cache: keys::estate_records_cache()?,
            prefix: keys::estate_records(),
            key: keys::estate_record,
        };
        cache::read_some(self, source, estates, read).await
    }

    /// The estates that have a record, including those that the deployment no longer has.
    pub async fn estates_with_records(&self) -> Result<Vec<EstateReference>, RunStateError> {
        self.estates_in(&keys::estate_records()).await
    }

    /// The estates after which the JSON records of a folder are named.
    pub(super) async fn estates_in(
        &self,
        prefix: &str,
    ) -> Result<Vec<EstateReference>, RunStateError> {
        let estate = |key: &str| match decode(key.strip_prefix(prefix)?.strip_suffix(".json")?)? {
            Decoded::Text(name) => EstateReference::try_from(name).ok(),
            _ => None,
        };
        let entries = self.store().list(prefix).await?;
        Ok(entries.iter().filter_map(|entry| estate(entry.key.as_str())).collect())
    }
}
