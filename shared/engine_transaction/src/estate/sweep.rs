use super::{Estate, EstateError, EstateHeader, EstateReading, RecordFacts};
use crate::WRITES_AT_ONCE;
use engine_model::record_format::body::{RecordKind, TransactionBody, decode};
use futures::future::join_all;
use futures::stream::{self, StreamExt};
use records::Key;
use std::collections::BTreeSet;
use values::address::ResourceInstance;

/// The most tombstones and other records without an object that one cleanup removes.
const MAX_REMOVED_RECORDS: usize = 1000;
/// The most transactions that one cleanup examines. Each costs a request.
const MAX_TRANSACTIONS: usize = 8;

impl Estate {
    /// Removes records that no unexpired plan can refer to: tombstones and other records without an
    /// object that are older than `expiry` seconds and were not written since `reading`. Failures
    /// are left for the next cleanup.
    pub(crate) async fn sweep(
        &self,
        reading: &EstateReading,
        header: &EstateHeader,
        written: &BTreeSet<ResourceInstance>,
        expiry: i64,
    ) {
        let before = self.clock.seconds().saturating_sub(expiry);
        let old = reading.records.iter().filter(|(address, facts)| {
            facts.kind != RecordKind::Live
                && !is_claimed(facts, header)
                && facts.doubt.is_none()
                && facts.written_at < before
                && !written.contains(address)
                && !keeps_source_void(facts, reading)
        });
        let removals: Vec<_> = old
            .take(MAX_REMOVED_RECORDS)
            .map(|(address, facts)| async move {
                self.store.delete(&self.keys.instance(address)?, &facts.version).await
            })
            .collect();
        let mut removals = stream::iter(removals).buffer_unordered(WRITES_AT_ONCE);
        while let Some(removal) = removals.next().await {
            if let Err(error) = removal {
                tracing::debug!(%error, "an old tombstone was not removed");
            }
        }
        if let Err(error) = self.store.sweep_leftovers(before).await {
            tracing::debug!(%error, "the leftovers of interrupted writes were not removed");
        }
    }

    /// Removes ended transactions of expired plans. Examines only a few, from a random start, so
    /// that all are reached eventually.
    pub(crate) async fn sweep_transactions(&self) {
        let entries = self.store.list(&self.keys.transactions()).await.unwrap_or_else(|error| {
            tracing::debug!(%error, "ended transactions were not listed");
            Vec::new()
        });
        let mut start = [0; 8];
        self.random.fill(&mut start);
        let start = usize::from_le_bytes(start) % entries.len().max(1);
        let examined = entries.iter().cycle().skip(start).take(entries.len().min(MAX_TRANSACTIONS));
        for swept in join_all(examined.map(|entry| self.sweep_transaction(&entry.key))).await {
            if let Err(error) = swept {
                tracing::debug!(%error, "an ended transaction was not removed");
            }
        }
    }

    async fn sweep_transaction(&self, key: &Key) -> Result<(), EstateError> {
        let now = self.clock.seconds();
        let Some(record) = self.store.get(key).await? else { return Ok(()) };
        let body = decode::<TransactionBody>(key, &record.body)?;
        if !body.phase.is_ended() || body.expires >= now {
            return Ok(());
        }
        // A transaction that is still listed has claims to settle. It may have begun after this
        // one, so a remembered header would not show it.
        let header = self.read_header_of_sealed().await?;
        if header.is_some_and(|header| !header.under_way.contains(&body.plan)) {
            self.store.delete(key, &record.version).await?;
        }
        Ok(())
    }
}

/// A claim ends with its transaction.
fn is_claimed(facts: &RecordFacts, header: &EstateHeader) -> bool {
    facts.claim.as_ref().is_some_and(|claim| header.under_way.contains(&claim.transaction))
}

/// Whether the record is the target of a move whose source still exists. Without its tombstone, the
/// source would count as live again.
fn keeps_source_void(facts: &RecordFacts, reading: &EstateReading) -> bool {
    let Some(from) = &facts.moved_from else { return false };
    let Ok(source) = from.address.parse::<ResourceInstance>() else { return false };
    reading.records.get(&source).is_some_and(RecordFacts::is_void)
}
