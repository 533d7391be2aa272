//! Appends entries to the history.

use super::Subject;
use super::content::{Contents, contents};
use super::entry::{Change, Entry, Moment};
use super::head::{Head, Index, summary_in};
use crate::estate::{Estate, EstateError, EstateHeader, EstateReading, Swapped, swap_instance};
use engine_model::environment::identifiers::{PlanId, WriteId};
use engine_model::record_format::body::fields::Digest;
use engine_model::record_format::body::{FORMAT, UnknownFields, WrittenBy, encode};
use records::{StoreError, Version};
use std::collections::{BTreeMap, BTreeSet};
use values::address::ResourceInstance;

/// How many times an append is tried if other runs append first.
const ATTEMPTS: u32 = 32;
/// Every entry whose number is a multiple of this lists the digests of all records.
const INDEX_INTERVAL: u64 = 32;

/// The instances that count as removed if their records are gone. All others count as vanished.
#[derive(Clone, Copy)]
pub(crate) enum Losses<'a> {
    None,
    Of(&'a BTreeSet<ResourceInstance>),
    All,
}

/// The end of a run.
pub(crate) struct Checkpoint<'a> {
    pub(crate) by: &'a WrittenBy,
    /// The transactions that are about to leave the estate's list. Each raises the serial.
    pub(crate) leaving: &'a [PlanId],
    /// The estate's record as it is about to be written, if the run sets the lineage and serial
    /// itself.
    pub(crate) header: Option<&'a EstateHeader>,
    pub(crate) accepted: Losses<'a>,
}

impl<'a> Checkpoint<'a> {
    pub(crate) fn for_writer(by: &'a WrittenBy) -> Checkpoint<'a> {
        Checkpoint { by, leaving: by.transaction.as_slice(), header: None, accepted: Losses::None }
    }
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Extent {
    Changes,
    Complete,
}

impl Estate {
    /// Makes sure that the history holds every record before a run replaces one. If `reading`
    /// matches the summary in its header, this costs no request.
    pub(crate) async fn record_start(
        &self,
        reading: Option<&EstateReading>,
        by: &WrittenBy,
    ) -> Result<Head, EstateError> {
        if let Some(reading) = reading {
            let index = index_of(&contents(&self.keys.estate()?, &reading.state)?);
            let summary = summary_in(reading.header.as_ref());
            let (number, time, checksum) = summary
                .map(|summary| (summary.number, summary.time, summary.checksum))
                .unwrap_or_default();
            if Digest::sum(index.values().copied()) == checksum {
                return Ok(Head { number, time, index: Some(index), pruned_until: None });
            }
        }
        self.append(None, Moment::Before, Extent::Changes, &Checkpoint::for_writer(by)).await
    }

    /// Adds the state at the end of a run to the history. `known` saves reading the log, unless
    /// another run has appended since.
    pub(crate) async fn record_end(
        &self,
        known_head: Option<Head>,
        checkpoint: &Checkpoint<'_>,
    ) -> Result<Head, EstateError> {
        self.append(known_head, Moment::After, Extent::Changes, checkpoint).await
    }

    pub(super) async fn append(
        &self,
        mut known_head: Option<Head>,
        moment: Moment,
        extent: Extent,
        checkpoint: &Checkpoint<'_>,
    ) -> Result<Head, EstateError> {
        for _ in 0..ATTEMPTS {
            let head = match known_head.take() {
                Some(head) => head,
                None => {
                    let summary = summary_in(self.read_header_of_sealed().await?.as_ref());
                    self.history_head(summary.map_or(0, |summary| summary.number)).await?
                }
            };
            // Read the records after the newest history entry, so that no entry is older than the
            // one before it.
            let reading = self.read_undamaged().await?.0;
            let (entry, index) = self.entry(&head, &reading, moment, extent, checkpoint).await?;
            if moment == Moment::Before && entry.changes.is_empty() && head.index.is_some() {
                return Ok(head);
            }
            let key = self.keys.history_entry(entry.number)?;
            let body = encode(&key, &entry)?;
            match swap_instance(&*self.store, &key, body, &Version::absent()).await {
                Ok(Swapped::Written(_)) => {
                    let number = entry.number;
                    let time = entry.time;
                    return Ok(Head { number, time, index: Some(index), pruned_until: None });
                }
                Ok(Swapped::Lost(_)) => {}
                // An estate must not become unchangeable because of its size. The run is then
                // absent from the history.
                Err(error @ StoreError::TooLarge { .. }) => {
                    tracing::warn!("run {} was not added to the history: {error}", entry.run);
                    return Ok(head);
                }
                Err(error) => return Err(error.into()),
            }
        }
        Err(EstateError::Contended { key: self.keys.history_entry(0)?, attempts: ATTEMPTS })
    }

    /// The history entry that follows `head`, and the digests of all records after it.
    async fn entry(
        &self,
        head: &Head,
        reading: &EstateReading,
        moment: Moment,
        extent: Extent,
        checkpoint: &Checkpoint<'_>,
    ) -> Result<(Entry, Index), EstateError> {
        let number = head.number + 1;
        let contents = contents(&self.keys.history_entry(number)?, &reading.state)?;
        let is_first = head.number == 0 && moment == Moment::Before;
        let previous =
            if extent == Extent::Changes && !is_first { head.index.as_ref() } else { None };
        let mut index = index_of(&contents);
        let mut missing = Vec::new();
        let mut changes = BTreeMap::new();
        let writer = |subject: &Subject| {
            let Subject::Instance(address) = subject else { return None };
            let facts = reading.records.get(address).filter(|facts| !facts.is_void())?;
            (facts.written_by.run != checkpoint.by.run).then(|| facts.written_by.clone())
        };
        if let Some(previous) = previous {
            let vanished = match checkpoint.accepted {
                Losses::All => BTreeSet::new(),
                Losses::None => self.absent_from(head, reading).await?,
                Losses::Of(accepted) => &self.absent_from(head, reading).await? - accepted,
            };
            for (subject, digest) in
                previous.iter().filter(|(subject, _)| !contents.contains_key(*subject))
            {
                if subject.managed().is_some_and(|address| vanished.contains(address)) {
                    index.insert(subject.clone(), *digest);
                    missing.push(subject.clone());
                } else {
                    let removal = Change { by: writer(subject), ..Change::default() };
                    changes.insert(subject.clone(), removal);
                }
            }
        }
        for (subject, (digest, content)) in contents {
            if previous.and_then(|previous| previous.get(&subject)) != Some(&digest) {
                let change = Change {
                    digest: Some(digest),
                    content: Some(content),
                    by: writer(&subject),
                    attributes: None,
                };
                changes.insert(subject, change);
            }
        }
        let header = checkpoint.header.or(reading.header.as_ref());
        let (leaving, concurrent): (Vec<PlanId>, Vec<PlanId>) = header
            .into_iter()
            .flat_map(|header| header.under_way.iter().cloned())
            .partition(|plan| checkpoint.leaving.contains(plan));
        let serial = header.map_or(0, |header| header.serial);
        let entry = Entry {
            format: FORMAT,
            write_id: WriteId::new(&*self.random),
            number,
            run: checkpoint.by.run.clone(),
            moment,
            principal: checkpoint.by.principal.clone(),
            commit: match moment {
                Moment::Before => None,
                Moment::After => self.commit.as_ref().and_then(|source| source()),
            },
            time: self.clock.seconds(),
            lineage: header.map(|header| header.lineage.0.to_string()).unwrap_or_default(),
            serial: match moment {
                Moment::Before => serial.saturating_sub(leaving.len() as u64),
                Moment::After => serial + leaving.len() as u64,
            },
            concurrent,
            complete: previous.is_none(),
            changes,
            missing,
            checksum: Digest::sum(index.values().copied()),
            index: (previous.is_some() && number.is_multiple_of(INDEX_INTERVAL))
                .then(|| index.clone()),
            unknown: UnknownFields::new(),
        };
        Ok((entry, index))
    }
}

fn index_of(contents: &Contents) -> Index {
    contents.iter().map(|(subject, (digest, _))| (subject.clone(), *digest)).collect()
}
