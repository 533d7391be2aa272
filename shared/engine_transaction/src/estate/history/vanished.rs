//! Finds instances that the history knows and whose records are gone, although no run removed them.
//!
//! A run that removes an instance leaves a tombstone, which is cleaned up only after the history
//! has the removal.

use super::Subject;
use super::head::{Head, address_checksum, summary_in};
use crate::estate::{Estate, EstateError, EstateReading};
use engine_model::record_format::body::{Doubt, InstanceBody, RecordKind, decode};
use std::collections::BTreeSet;
use values::address::ResourceInstance;

/// Whether a record says nothing about the fate of an object. A doubt is reported by itself, and
/// has its own commands.
fn is_empty_shell(kind: RecordKind, doubt: Option<&Doubt>) -> bool {
    kind == RecordKind::Shell && doubt.is_none()
}

impl Estate {
    /// The managed instances whose records have vanished, or are damaged and were left out of
    /// `reading`. This costs no request if the reading has the instances that the last run left.
    ///
    /// # Errors
    /// If the store fails.
    pub async fn vanished(
        &self,
        reading: &EstateReading,
    ) -> Result<BTreeSet<ResourceInstance>, EstateError> {
        let mut vanished = BTreeSet::new();
        let Some(summary) = summary_in(reading.header.as_ref()) else { return Ok(vanished) };
        let present =
            Vec::from_iter(reading.state.instances.keys().cloned().map(Subject::Instance));
        if address_checksum(present.iter()) == summary.addresses {
            return Ok(vanished);
        }
        let (head, is_exact) = self.readable_head(summary.number).await?;
        let absent = self.absent_from(&head, reading).await?;
        // An incomplete history may lack a removal. It counts only if the summary confirms that
        // these instances existed.
        let lost = Vec::from_iter(absent.iter().cloned().map(Subject::Instance));
        if !is_exact && address_checksum(present.iter().chain(&lost)) != summary.addresses {
            return Ok(vanished);
        }
        for address in absent {
            // The history was read after the records, so another run may have created this record
            // in between.
            let key = self.keys.instance(&address)?;
            let record = self.store.get(&key).await?;
            let body = record.and_then(|record| decode::<InstanceBody>(&key, &record.body).ok());
            if body.is_none_or(|body| is_empty_shell(body.kind, body.doubt.as_ref())) {
                vanished.insert(address);
            }
        }
        Ok(vanished)
    }

    /// Fails if a record has vanished, because a plan would create its object again.
    ///
    /// # Errors
    /// Also if the store fails.
    pub async fn refuse_vanished(&self, reading: &EstateReading) -> Result<(), EstateError> {
        let addresses = Vec::from_iter(self.vanished(reading).await?);
        if addresses.is_empty() { Ok(()) } else { Err(EstateError::Vanished { addresses }) }
    }

    /// The managed instances of `head` that have no live record, tombstone or doubt.
    pub(super) async fn absent_from(
        &self,
        head: &Head,
        reading: &EstateReading,
    ) -> Result<BTreeSet<ResourceInstance>, EstateError> {
        let Some(index) = &head.index else { return Ok(BTreeSet::new()) };
        if summary_in(reading.header.as_ref()).is_none() {
            return Ok(BTreeSet::new());
        }
        let indexed = index.keys().filter_map(Subject::managed);
        let is_absent = |address: &&ResourceInstance| {
            let facts = reading.records.get(*address);
            facts.is_none_or(|facts| is_empty_shell(facts.kind, facts.doubt.as_ref()))
        };
        let mut absent: BTreeSet<ResourceInstance> = indexed.filter(is_absent).cloned().collect();
        if absent.is_empty() {
            return Ok(absent);
        }
        // A run that wrote no history may have cleaned up tombstones, but its journal names
        // what it removed. Without the journals, which the plan function may not read on
        // Kubernetes, the instances count as vanished.
        let runs = self.history().await.unwrap_or_default();
        let attempts = runs.iter().flat_map(|run| &run.attempts);
        for entry in attempts
            .filter(|attempt| attempt.started > head.time)
            .flat_map(|attempt| &attempt.entries)
        {
            if matches!(entry.action.as_slice(), [word] if matches!(&**word, "delete" | "forget" | "move"))
                && let Ok(address) = entry.address.parse::<ResourceInstance>()
            {
                absent.remove(&address);
            }
        }
        Ok(absent)
    }
}
