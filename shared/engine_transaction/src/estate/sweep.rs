use super::{Estate, EstateHeader, EstateReading, RecordFacts};
use engine_model::record_format::body::{RecordKind, TransactionBody, decode};
use futures::future::join_all;
use records::Key;
use std::collections::BTreeSet;
use values::address::ResourceInstance;

/// The most tombstones and other records without an object that one cleanup removes.
const MAX_REMOVED_RECORDS: usize = 1000;
/// The most transactions that one cleanup examines. Each costs a request.
const MAX_TRANSACTIONS: usize = 8;

impl Estate {
    /// Removes records that no unexpired plan can refer to: tombstones and other records without an
    /// object that are older than `expiry` seconds and were not written since `reading`, and ended
    /// transactions of expired plans. Failures are left for the next cleanup. Returns how many were
    /// removed.
    pub(crate) async fn sweep(
        &self,
        reading: &EstateReading,
        header: &EstateHeader,
        written: &BTreeSet<ResourceInstance>,
        expiry: i64,
    ) -> usize {
        let before = self.clock.seconds().saturating_sub(expiry);
        let old = reading.records.iter().filter(|(address, facts)| {
            facts.kind != RecordKind::Live
                && !is_claimed(facts, header)
                && facts.doubt.is_none()
                && facts.written_at < before
                && !written.contains(address)
                && !keeps_source_void(facts, reading)
        });
        let mut swept = 0;
        for (address, facts) in old.take(MAX_REMOVED_RECORDS) {
            if let Ok(key) = self.keys.instance(address)
                && self.store.delete(&key, &facts.version).await.is_ok()
            {
                swept += 1;
            }
        }
        swept += self.store.sweep_leftovers(before).await.unwrap_or(0);
        swept + self.sweep_transactions(header).await
    }

    /// Removes ended transactions of expired plans. Examines only a few, from a random start, so
    /// that all are reached eventually.
    async fn sweep_transactions(&self, header: &EstateHeader) -> usize {
        let Ok(entries) = self.store.list(&self.keys.transactions()).await else { return 0 };
        let mut start = [0; 8];
        self.random.fill(&mut start);
        let start = usize::from_le_bytes(start) % entries.len().max(1);
        let examined = entries.iter().cycle().skip(start).take(entries.len().min(MAX_TRANSACTIONS));
        let removals = join_all(examined.map(|entry| self.sweep_transaction(&entry.key, header)));
        removals.await.into_iter().filter(|is_removed| *is_removed).count()
    }

    /// Returns whether the transaction was removed.
    async fn sweep_transaction(&self, key: &Key, header: &EstateHeader) -> bool {
        let now = self.clock.seconds();
        let Ok(Some(record)) = self.store.get(key).await else { return false };
        let Ok(body) = decode::<TransactionBody>(key, &record.body) else { return false };
        let ended = body.phase.is_ended() && !header.under_way.contains(&body.plan);
        ended && body.expires < now && self.store.delete(key, &record.version).await.is_ok()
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
