//! Reads the history through its snapshot, which has each entry with the names of the changed
//! attributes in place of the values. Values are then read only from the entries that a result
//! depends on.

use super::content::contents;
use super::entry::Change;
use super::log::{HistoryLog, LATEST, PastState, StoredEntry};
use super::{HistoryError, Point, Selection, Subject};
use crate::estate::snapshot::Part;
use crate::estate::{Estate, EstateError};
use bytes::Bytes;
use engine_model::record_format::body::fields::Digest;
use engine_model::record_format::body::{BodyError, encode};
use records::{Key, Record};
use serde_json::value::RawValue;
use std::collections::{BTreeMap, BTreeSet};

/// What every entry of the history has changed.
pub struct HistoryOutline(HistoryLog);

impl HistoryOutline {
    /// The states in which a selected record changed, oldest first. If everything is selected, all
    /// states.
    pub fn points(&self, selection: &Selection) -> Vec<Point> {
        self.0.points(selection)
    }

    /// The keys of the entries that cannot be read.
    pub fn damaged(&self) -> impl Iterator<Item = &Key> {
        self.0.damaged()
    }

    /// The bodies for the snapshot, in key order. That of a damaged entry is empty, so it still
    /// counts as damaged.
    pub(in crate::estate) fn into_records(self) -> Result<Vec<(Key, Record)>, BodyError> {
        let points = self.points(&Selection::default());
        let mut records = BTreeMap::new();
        for (StoredEntry { key, version, mut entry }, point) in
            self.0.entries.into_iter().zip(points)
        {
            entry.index = None;
            for (change, described) in entry.changes.values_mut().zip(point.changes) {
                change.content = None;
                change.attributes = Some(described.attributes);
            }
            let body = encode(&key, &entry)?;
            records.insert(key, Record { body, version });
        }
        for (key, version) in self.0.damaged {
            records.insert(key, Record { body: Bytes::new(), version });
        }
        Ok(records.into_iter().collect())
    }
}

impl Change {
    /// Whether this is a copy from the snapshot, and its entry may have content that it lacks.
    fn lacks_content(&self) -> bool {
        self.attributes.is_some() && self.digest.is_some() && self.content.is_none()
    }

    fn fill(&mut self, digest: Option<Digest>, content: Option<Box<RawValue>>) {
        if self.lacks_content() && self.digest == digest {
            self.content = content;
        }
    }
}

impl Estate {
    /// Reads what the history's entries have changed. Beyond the snapshot, that takes the newer
    /// entries and those with the values that they replaced.
    ///
    /// # Errors
    /// If the store fails, or a newer release wrote an entry. Damaged entries are no error.
    pub async fn history_outline(&self) -> Result<HistoryOutline, EstateError> {
        self.outline_of(self.bodies(Part::History).await?.records).await
    }

    pub(in crate::estate) async fn outline_of(
        &self,
        records: Vec<(Key, Record)>,
    ) -> Result<HistoryOutline, EstateError> {
        let mut log = HistoryLog::decode(records)?;
        let needed = with_replaced_values(&log.entries);
        self.fill_from_entries(&mut log, needed).await?;
        Ok(HistoryOutline(log))
    }

    /// The state at `RUN`, `before-RUN` or `latest`. A unique prefix of a run's ID is enough.
    /// Beyond the snapshot and the newer entries, it reads the current records, and at most one
    /// entry for each record that has changed since.
    ///
    /// # Errors
    /// If the store fails, or the history has no such state or cannot rebuild it exactly.
    pub async fn past_state(&self, name: &str) -> Result<PastState, HistoryError> {
        let mut log = HistoryLog::decode(self.bodies(Part::History).await?.records)?;
        if name == LATEST
            && let Some(last) = self.entry_before_unfinished_edits().await
        {
            log.entries.retain(|stored| stored.entry.number <= last);
        }
        let count = log.position(name)? + 1;
        let mut needed = with_values_after(&log.entries, count);
        // The history must also work if the records cannot be read.
        if !needed.is_empty()
            && let Ok((reading, _)) = self.read_undamaged().await
            && let Ok(mut current) = contents(&self.keys.estate()?, &reading.state)
        {
            for stored in log.entries.iter_mut().take(count).rev() {
                for (subject, change) in &mut stored.entry.changes {
                    let (digest, content) = current.remove(subject).unzip();
                    change.fill(digest, content);
                }
            }
            needed = with_values_after(&log.entries, count);
        }
        self.fill_from_entries(&mut log, needed).await?;
        log.state_at(name)
    }

    /// The later entries have half of an edit, so `latest` leaves them out.
    async fn entry_before_unfinished_edits(&self) -> Option<u64> {
        let header = self.known_header().await;
        let header = header.inspect_err(|error| tracing::warn!(%error, "cannot read the header"));
        header.ok()??.unfinished_edits().into_values().min()
    }

    /// Reads the values of some entries. Those that were removed in the meantime count as purged.
    async fn fill_from_entries(
        &self,
        log: &mut HistoryLog,
        keys: BTreeSet<Key>,
    ) -> Result<(), EstateError> {
        for read in HistoryLog::decode(self.get_each(Vec::from_iter(keys)).await?)?.entries {
            let position = log.entries.binary_search_by(|stored| stored.key.cmp(&read.key));
            let Some(copy) = position.ok().and_then(|at| log.entries.get_mut(at)) else { continue };
            for (subject, stored) in read.entry.changes {
                if let Some(change) = copy.entry.changes.get_mut(&subject) {
                    change.fill(stored.digest, stored.content);
                }
            }
        }
        Ok(())
    }
}

/// For each record whose latest value is not at hand, the entry that has it.
#[derive(Default)]
struct Unread<'l>(BTreeMap<&'l Subject, &'l Key>);

impl<'l> Unread<'l> {
    fn apply(&mut self, stored: &'l StoredEntry) {
        if stored.entry.complete {
            self.0.clear();
        }
        for (subject, change) in &stored.entry.changes {
            if change.lacks_content() {
                self.0.insert(subject, &stored.key);
            } else {
                self.0.remove(subject);
            }
        }
    }
}

/// The entries to read in order to rebuild the state after the first `count`.
fn with_values_after(entries: &[StoredEntry], count: usize) -> BTreeSet<Key> {
    let mut unread = Unread::default();
    for stored in entries.iter().take(count) {
        unread.apply(stored);
    }
    unread.0.into_values().cloned().collect()
}

/// The entries to read in order to describe the changes that are newer than the snapshot.
fn with_replaced_values(entries: &[StoredEntry]) -> BTreeSet<Key> {
    let mut unread = Unread::default();
    let mut needed = BTreeSet::new();
    for stored in entries {
        for (subject, change) in &stored.entry.changes {
            if change.content.is_some() && !stored.entry.complete {
                needed.extend(unread.0.get(subject).copied().cloned());
            }
        }
        unread.apply(stored);
    }
    needed
}
