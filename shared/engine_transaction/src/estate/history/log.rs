//! Reads the whole history, and rebuilds earlier states from it.

use super::entry::{BEFORE, Change, Entry, Moment};
use super::head::number_of;
use super::{HistoryError, Selection, Subject, content};
use crate::estate::{Estate, EstateError};
use engine_model::environment::identifiers::{PlanId, RunId};
use engine_model::record_format::body::fields::Digest;
use engine_model::record_format::body::{BodyError, decode};
use engine_model::state::{InstanceState, Lineage, State};
use records::{Key, Record, Version};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use values::address::ResourceInstance;

/// The name of the newest state.
pub(super) const LATEST: &str = "latest";

/// All entries of an estate's history, oldest first.
pub struct HistoryLog {
    pub(super) entries: Vec<StoredEntry>,
    pub(super) damaged: Vec<(Key, Version)>,
}

pub(super) struct StoredEntry {
    pub(super) key: Key,
    pub(super) version: Version,
    pub(super) entry: Entry,
}

/// An earlier state of an estate.
#[derive(Debug)]
pub struct PastState {
    /// Its full name.
    pub name: String,
    /// When it was recorded, in seconds since the epoch.
    pub time: i64,
    /// The state, without the records in `purged`.
    pub state: State,
    /// Records whose content was purged.
    pub purged: Vec<Subject>,
    /// Records that had vanished or were damaged at that time. The state has their last known
    /// content.
    pub missing: Vec<Subject>,
    /// Other transactions that were under way, and whose changes the state may have in part.
    pub concurrent: Vec<PlanId>,
}

impl PastState {
    /// Fails if the content of a selected record was purged.
    ///
    /// # Errors
    /// With the first such record.
    pub fn require(&self, selection: &Selection) -> Result<(), HistoryError> {
        match self.purged.iter().find(|subject| selection.includes(subject)) {
            None => Ok(()),
            Some(subject) => Err(HistoryError::Purged {
                point: self.name.clone(),
                subject: Box::new(subject.clone()),
            }),
        }
    }
}

/// The records as of the last entry that was applied.
#[derive(Default)]
pub(super) struct Replay<'l> {
    pub(super) records: BTreeMap<&'l Subject, &'l Change>,
    pub(super) checksum: Digest,
}

impl<'l> Replay<'l> {
    /// The records after these entries. `None` if they do not match the checksum of the last one.
    pub(super) fn exact(entries: &'l [StoredEntry]) -> Option<Replay<'l>> {
        let mut replay = Replay::default();
        for stored in entries {
            replay.apply(&stored.entry);
        }
        (entries.last()?.entry.checksum == replay.checksum).then_some(replay)
    }

    pub(super) fn apply(&mut self, entry: &'l Entry) {
        if entry.complete {
            *self = Replay::default();
        }
        for (subject, change) in &entry.changes {
            let old = match change.digest {
                Some(_) => self.records.insert(subject, change),
                None => self.records.remove(subject),
            };
            self.checksum = self.checksum.replacing(old.and_then(|old| old.digest), change.digest);
        }
    }
}

impl Estate {
    /// Reads every entry of the history with its values, which may take a request for each.
    ///
    /// # Errors
    /// If the store fails, or a newer release wrote an entry. Damaged entries are no error.
    pub async fn history_log(&self) -> Result<HistoryLog, EstateError> {
        HistoryLog::decode(self.store.get_all(&self.keys.history()).await?)
    }
}

impl HistoryLog {
    pub(super) fn decode(records: Vec<(Key, Record)>) -> Result<HistoryLog, EstateError> {
        let mut log = HistoryLog { entries: Vec::new(), damaged: Vec::new() };
        for (key, record) in records {
            let version = record.version;
            match decode::<Entry>(&key, &record.body) {
                Ok(entry) if number_of(&key) == Some(entry.number) => {
                    log.entries.push(StoredEntry { key, version, entry });
                }
                Ok(_) | Err(BodyError::Damaged { .. }) => log.damaged.push((key, version)),
                Err(error) => return Err(error.into()),
            }
        }
        Ok(log)
    }

    /// The keys of the entries that cannot be read.
    pub fn damaged(&self) -> impl Iterator<Item = &Key> {
        self.damaged.iter().map(|(key, _)| key)
    }

    /// The state at `RUN`, `before-RUN` or `latest`. A unique prefix of a run's ID is enough.
    ///
    /// # Errors
    /// If the history has no such state, or cannot rebuild it exactly.
    pub fn state_at(&self, name: &str) -> Result<PastState, HistoryError> {
        let position = self.position(name)?;
        let entries = self.entries.get(..=position).unwrap_or_default();
        let incomplete = || HistoryError::Incomplete(name.to_owned());
        let StoredEntry { key, entry, .. } = entries.last().ok_or_else(incomplete)?;
        let mut state = State {
            lineage: Some(Lineage(entry.lineage.as_str().into())),
            serial: entry.serial,
            ..State::default()
        };
        let mut purged = Vec::new();
        for (subject, change) in Replay::exact(entries).ok_or_else(incomplete)?.records {
            match &change.content {
                None => purged.push(subject.clone()),
                Some(stored)
                    if change.digest == Some(Digest::new(&subject.stored_name(), stored.get())) =>
                {
                    content::insert(key, &mut state, subject, stored).ok_or_else(incomplete)?;
                }
                Some(_) => return Err(incomplete()),
            }
        }
        Ok(PastState {
            name: entry.name(),
            time: entry.time,
            state,
            purged,
            missing: entry.missing.clone(),
            concurrent: entry.concurrent.clone(),
        })
    }

    /// The newest content that the history has for each address. It is empty if there is none.
    pub fn last_known(
        &self,
        addresses: BTreeSet<ResourceInstance>,
    ) -> BTreeMap<ResourceInstance, Arc<InstanceState>> {
        let mut instances: BTreeMap<_, _> =
            addresses.into_iter().map(|address| (address, Arc::default())).collect();
        for StoredEntry { key, entry, .. } in &self.entries {
            for (subject, change) in &entry.changes {
                if let Some(slot) = subject.managed().and_then(|address| instances.get_mut(address))
                    && let Some(stored) = &change.content
                    && let Some(instance) = content::instance(key, stored)
                {
                    *slot = Arc::new(instance);
                }
            }
        }
        instances
    }

    pub(super) fn position(&self, name: &str) -> Result<usize, HistoryError> {
        if name == LATEST {
            return self.latest_position();
        }
        if let Some(prefix) = name.strip_prefix(BEFORE) {
            return self.position_before(prefix, name);
        }
        let unknown = || HistoryError::NoSuchPoint(name.to_owned());
        let run = self.run(name)?.ok_or_else(unknown)?;
        let end = self
            .entries
            .iter()
            .rposition(|stored| stored.entry.run == *run && stored.entry.moment == Moment::After);
        end.ok_or_else(unknown)
    }

    fn latest_position(&self) -> Result<usize, HistoryError> {
        let Some(newest) = self.entries.last() else {
            return Err(HistoryError::NoSuchPoint(LATEST.to_owned()));
        };
        if self.damaged().filter_map(number_of).any(|number| number > newest.entry.number) {
            return Err(HistoryError::Incomplete(LATEST.to_owned()));
        }
        Ok(self.entries.len() - 1)
    }

    /// The position of the state that a run started from. `prefix` selects the run, and `name` is
    /// shown in errors.
    fn position_before(&self, prefix: &str, name: &str) -> Result<usize, HistoryError> {
        let unknown = || HistoryError::NoSuchPoint(name.to_owned());
        let run = self.run(prefix)?.ok_or_else(unknown)?;
        let position = self
            .entries
            .iter()
            .position(|stored| runs_in(&stored.entry).any(|entry_run| entry_run == run))
            .ok_or_else(unknown)?;
        let first = &self.entries[position].entry;
        if first.run == *run && first.moment == Moment::Before {
            return Ok(position);
        }
        let position = position.checked_sub(1).ok_or_else(unknown)?;
        let previous = &self.entries[position].entry;
        if previous.number + 1 != first.number {
            return Err(HistoryError::Incomplete(name.to_owned()));
        }
        // A run without an entry may have started from the result of another run without
        // one. The serial rules that out if it rose by no more than the two steps of one
        // transaction.
        let is_only_run = first.serial.saturating_sub(previous.serial) <= 2;
        if is_only_run || self.entries.iter().any(|stored| stored.entry.run == *run) {
            Ok(position)
        } else {
            Err(unknown())
        }
    }

    fn run(&self, prefix: &str) -> Result<Option<&RunId>, HistoryError> {
        let mut runs: BTreeSet<&RunId> = self
            .entries
            .iter()
            .flat_map(|stored| runs_in(&stored.entry))
            .filter(|run| !prefix.is_empty() && run.as_str().starts_with(prefix))
            .collect();
        match runs.first() {
            Some(first) if runs.len() > 1 && first.as_str() != prefix => {
                let runs = runs.iter().map(ToString::to_string).collect();
                Err(HistoryError::Ambiguous { name: prefix.to_owned(), runs })
            }
            _ => Ok(runs.pop_first()),
        }
    }
}

/// The run that wrote an entry, and the other runs whose changes it has.
fn runs_in(entry: &Entry) -> impl Iterator<Item = &RunId> {
    let writers = entry.changes.values().filter_map(|change| change.by.as_ref());
    std::iter::once(&entry.run).chain(writers.map(|by| &by.run))
}
