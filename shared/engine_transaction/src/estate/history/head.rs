//! The newest entry of the history, and the summary of it that the estate's record keeps.

use super::Subject;
use super::entry::Entry;
use crate::estate::{Estate, EstateError, EstateHeader};
use engine_model::record_format::body::decode;
use engine_model::record_format::body::fields::{Digest, HISTORY, HistorySummary};
use futures::stream::{self, StreamExt};
use records::Key;
use std::collections::BTreeMap;

/// How many entries are read at once.
const PARALLELISM: usize = 4;

pub(super) type Index = BTreeMap<Subject, Digest>;

/// The state that the history ends with.
#[derive(Clone)]
pub(crate) struct Head {
    /// Zero if there is no entry.
    pub(super) number: u64,
    pub(super) time: i64,
    /// The digest of each record. `None` if entries are damaged or missing, in which case the next
    /// entry holds every record.
    pub(super) index: Option<Index>,
    /// Set if entries from before this time have just been removed.
    pub(super) pruned_until: Option<i64>,
}

pub(super) fn summary_in(header: Option<&EstateHeader>) -> Option<HistorySummary> {
    HISTORY.read(&header?.unknown)
}

impl EstateHeader {
    /// The number of the newest history entry that this record knows of, or zero.
    pub(in crate::estate) fn newest_history_entry(&self) -> u64 {
        summary_in(Some(self)).map_or(0, |summary| summary.number)
    }
}

pub(super) fn address_checksum<'s>(subjects: impl Iterator<Item = &'s Subject>) -> Digest {
    let managed = subjects.filter(|subject| subject.managed().is_some());
    Digest::sum(managed.map(|subject| Digest::new(&subject.stored_name(), "")))
}

impl Head {
    pub(crate) fn number(&self) -> u64 {
        self.number
    }

    /// Whether expired entries have just been removed.
    pub(crate) fn was_pruned(&self) -> bool {
        self.pruned_until.is_some()
    }

    /// Updates the summary in an estate's record, unless that is newer.
    pub(crate) fn record_in(&self, header: &mut EstateHeader) {
        let summary = summary_in(Some(header));
        let Some(index) = &self.index else { return };
        if self.number == 0 || summary.as_ref().is_some_and(|summary| summary.number > self.number)
        {
            return;
        }
        let since = summary.map_or(self.time, |summary| summary.since);
        let summary = HistorySummary {
            number: self.number,
            time: self.time,
            checksum: Digest::sum(index.values().copied()),
            addresses: address_checksum(index.keys()),
            since: self.pruned_until.map_or(since, |until| until.max(since)),
        };
        HISTORY.write(&mut header.unknown, Some(&summary));
    }

    /// Removes the summary, so that records which only the history knows do not count as vanished.
    pub(crate) fn forget_in(header: &mut EstateHeader) {
        HISTORY.write(&mut header.unknown, None);
    }
}

/// The number of the entry at a key.
pub(super) fn number_of(key: &Key) -> Option<u64> {
    key.as_str().rsplit('/').next()?.parse().ok()
}

impl Estate {
    /// The state that the history ends with. `at_least` is a number that is known to be taken.
    pub(super) async fn history_head(&self, at_least: u64) -> Result<Head, EstateError> {
        let (head, is_exact) = self.readable_head(at_least).await?;
        if is_exact { Ok(head) } else { Ok(Head { index: None, ..head }) }
    }

    /// Reads the newest entries, back to one that lists all records. Also returns whether none was
    /// damaged or missing.
    pub(super) async fn readable_head(&self, at_least: u64) -> Result<(Head, bool), EstateError> {
        let listed = self.store.list(&self.keys.history()).await?.into_iter();
        let keys: Vec<Key> =
            listed.map(|entry| entry.key).filter(|key| number_of(key).is_some()).collect();
        let number = keys.last().and_then(number_of).unwrap_or(0).max(at_least);
        let reads = stream::iter(keys.into_iter().rev()).map(|key| async move {
            let record = self.store.get(&key).await?;
            Ok::<_, EstateError>(record.and_then(|record| decode::<Entry>(&key, &record.body).ok()))
        });
        let mut reads = reads.buffered(PARALLELISM);
        let mut newest_first = Vec::new();
        while let Some(entry) = reads.next().await {
            let Some(entry) = entry? else { continue };
            let lists_all = entry.complete || entry.index.is_some();
            newest_first.push(entry);
            if lists_all {
                break;
            }
        }
        let newest = newest_first.first().map(|entry| (entry.number, entry.time, entry.checksum));
        let (read_number, time, checksum) = newest.unwrap_or_default();
        let mut index = Index::new();
        for entry in newest_first.into_iter().rev() {
            index.extend(entry.index.into_iter().flatten());
            for (subject, change) in entry.changes {
                match change.digest {
                    Some(digest) => index.insert(subject, digest),
                    None => index.remove(&subject),
                };
            }
        }
        let is_exact = read_number == number && Digest::sum(index.values().copied()) == checksum;
        Ok((Head { number, time, index: Some(index), pruned_until: None }, is_exact))
    }
}
