//! Removes values from the history: when they expire, or on request.

use super::entry::{Entry, Moment};
use super::head::{Head, number_of, summary_in};
use super::log::{HistoryLog, Replay, StoredEntry};
use super::recording::{Checkpoint, Extent};
use super::{HistoryError, Selection};
use crate::WRITES_AT_ONCE;
use crate::estate::{Estate, EstateError, EstateHeader, Swapped, swap_instance};
use engine_model::environment::identifiers::{Principal, RunId, WriteId};
use engine_model::record_format::body::fields::HISTORY_RETENTION;
use engine_model::record_format::body::{WrittenBy, encode};
use futures::stream::{self, StreamExt, TryStreamExt};
use records::{Key, StoreError, Version};

const DEFAULT_RETENTION: i64 = 90 * 24 * 60 * 60;

impl EstateHeader {
    /// How many seconds the history keeps a value after it was replaced.
    pub fn history_retention(&self) -> i64 {
        HISTORY_RETENTION.read(&self.unknown).unwrap_or(DEFAULT_RETENTION)
    }
}

impl Estate {
    /// Sets the retention. It is stored with the estate, so that no checkout or commit can shorten
    /// it by accident.
    ///
    /// # Errors
    /// If the store fails, or the estate is sealed.
    pub async fn set_history_retention(&self, seconds: i64) -> Result<(), EstateError> {
        let set = |header: &mut EstateHeader| {
            HISTORY_RETENTION.write(&mut header.unknown, Some(&seconds));
        };
        self.change_header(self.read_header().await?, set).await.map(|_| ())
    }

    /// Merges the expired entries into one. That rewrites all records once, so it waits until a
    /// tenth of the retention has expired.
    pub(crate) async fn expire_history(
        &self,
        header: &EstateHeader,
        head: &mut Head,
    ) -> Result<(), EstateError> {
        let retention = header.history_retention();
        let cutoff = self.clock.seconds().saturating_sub(retention);
        let due = cutoff.saturating_sub(retention / 10);
        if summary_in(Some(header)).is_none_or(|summary| summary.since >= due) {
            return Ok(());
        }
        let log = self.history_log().await?;
        let count = log.entries.iter().take_while(|stored| stored.entry.time < cutoff).count();
        let expired = log.entries.get(..count).unwrap_or_default();
        if let [_, .., last] = expired {
            if !last.entry.complete
                && let Some(replay) = Replay::exact(expired)
            {
                let changes = replay
                    .records
                    .into_iter()
                    .map(|(subject, change)| (subject.clone(), change.clone()))
                    .collect();
                let merged = Entry { changes, complete: true, index: None, ..last.entry.clone() };
                self.rewrite(last, merged).await?;
            }
            self.delete_entries_before(&log, last.entry.number).await?;
        }
        head.pruned_until = Some(cutoff);
        Ok(())
    }

    /// Removes the earlier values of the selected records, and returns how many entries held any.
    /// Current values stay. If everything is selected, the history starts again. After an
    /// interruption, the same call finishes the work.
    ///
    /// # Errors
    /// If a transaction is under way, a record is damaged or has vanished, or the store fails.
    pub async fn purge_history(
        &self,
        selection: &Selection,
        by: &Principal,
    ) -> Result<usize, HistoryError> {
        let reading = self.read().await?;
        if let Some(plan) = reading.header.as_ref().and_then(|header| header.under_way.first()) {
            return Err(HistoryError::UnderWay(plan.clone()));
        }
        reading.refuse_unfinished_edit()?;
        // Refuse to purge if a record has vanished, because the history may have its only copy.
        self.refuse_vanished(&reading).await?;
        let run = RunId::new(&*self.random);
        let by = WrittenBy { transaction: None, run, principal: by.clone() };
        let extent = if selection.is_everything() { Extent::Complete } else { Extent::Changes };
        let head = self.append(None, Moment::After, extent, &Checkpoint::for_writer(&by)).await?;
        self.change_header(reading.header, |header| head.record_in(header)).await?;
        let log = self.history_log().await?;
        let purged = match extent {
            Extent::Complete => {
                let is_ours = |stored: &&StoredEntry| stored.entry.run == by.run;
                let Some(start) = log.entries.iter().find(is_ours) else {
                    return Err(HistoryError::Incomplete(by.run.to_string()));
                };
                self.delete_entries_before(&log, start.entry.number).await?
            }
            Extent::Changes => self.purge_selected(&log, &head, selection).await?,
        };
        // The snapshot may still have replaced bodies.
        self.delete_snapshot().await?;
        self.write_snapshots(head.number).await;
        Ok(purged)
    }

    async fn purge_selected(
        &self,
        log: &HistoryLog,
        head: &Head,
        selection: &Selection,
    ) -> Result<usize, EstateError> {
        // A damaged entry may hold the values too, and is of no other use.
        let mut purged = self.delete_entries(log.damaged.clone()).await?;
        for stored in log.entries.iter().filter(|stored| stored.entry.number <= head.number) {
            let mut entry = stored.entry.clone();
            let mut changed = false;
            for (subject, change) in &mut entry.changes {
                let current = head.index.as_ref().and_then(|index| index.get(subject));
                if selection.includes(subject) && change.digest.as_ref() != current {
                    changed |= change.content.take().is_some();
                }
            }
            if changed {
                self.rewrite(stored, entry).await?;
                purged += 1;
            }
        }
        Ok(purged)
    }

    async fn rewrite(&self, stored: &StoredEntry, entry: Entry) -> Result<(), EstateError> {
        let body = encode(&stored.key, &Entry { write_id: WriteId::new(&*self.random), ..entry })?;
        match swap_instance(&*self.store, &stored.key, body, &stored.version).await? {
            Swapped::Written(_) => Ok(()),
            Swapped::Lost(_) => {
                Err(EstateError::Contended { key: stored.key.clone(), attempts: 1 })
            }
        }
    }

    async fn delete_entries_before(
        &self,
        log: &HistoryLog,
        number: u64,
    ) -> Result<usize, StoreError> {
        let versions = log
            .entries
            .iter()
            .map(|stored| (stored.key.clone(), stored.version.clone()))
            .chain(log.damaged.iter().cloned());
        let earlier: Vec<(Key, Version)> = versions
            .filter(|(key, _)| number_of(key).is_none_or(|key_number| key_number < number))
            .collect();
        self.delete_entries(earlier).await
    }

    async fn delete_entries(&self, entries: Vec<(Key, Version)>) -> Result<usize, StoreError> {
        let count = entries.len();
        stream::iter(entries)
            .map(|(key, version)| async move { self.store.delete(&key, &version).await })
            .buffer_unordered(WRITES_AT_ONCE)
            .try_collect::<()>()
            .await?;
        Ok(count)
    }
}
