//! Stores each estate's [`Ledger`], and the related records of branches and pull requests.
//!
//! Only `api`, `fetch` and `report` can write them. They run no providers, so approvals may depend
//! on these records.

pub mod affected;
pub mod branch;
mod ending;
mod last_edit;
mod links;
pub mod log;
pub mod previews;
mod pull_request;
mod released;
mod removed;
pub mod standing;
mod upgrade;

use crate::cache::{self, Source};
use crate::json_record::encode;
use crate::keys;
use crate::states::{RunStateError, RunStates, retry_conflicts};
use engine_model::record_format::key::{Decoded, decode};
use futures::stream::{StreamExt, TryStreamExt, iter};
use records::Version;
use run_model::ledger::released::{ReleasedLedger, StageNotes};
use run_model::ledger::{self, Ending, Ledger, OpenRun};
use run_model::reference::EstateReference;
use run_model::run::lifecycle::{self, Effect, Event};
use run_model::run::{Run, StoredRun};
use run_model::status::Status;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

const FORMAT: u32 = 4;
/// After this many seconds a ledger is written again. The bucket deletes whatever has not been
/// written for a year, and its rule cannot exempt a folder.
const RENEWED_AFTER: i64 = 30 * 24 * 60 * 60;
/// The most compare-and-swap attempts for one change.
const ATTEMPTS: u32 = 32;

#[derive(Clone, Default, PartialEq, Serialize, Deserialize)]
struct Stored {
    /// Zero if the estate has no ledger.
    format: u32,
    /// When it was written, in seconds since the epoch.
    written: i64,
    ledger: Ledger,
}

#[derive(Deserialize)]
struct Header {
    format: u32,
}

/// What format 3 has besides today's fields.
#[derive(Deserialize)]
struct StoredNotes {
    ledger: StageNotes,
}

impl Stored {
    fn is_fresh(&self, now: i64) -> bool {
        self.format == FORMAT && now - self.written < RENEWED_AFTER
    }
}

impl RunStates {
    /// An estate's ledger, if it has one. Costs one read.
    pub async fn stored_ledger(
        &self,
        estate: &EstateReference,
    ) -> Result<Option<Ledger>, RunStateError> {
        Ok(self.read_ledger(estate).await?.map(|(stored, _)| stored.ledger))
    }

    /// The [abridged](Ledger::abridged) ledgers of many estates, with a few requests. An estate
    /// that has none gets an empty one.
    pub async fn ledgers(
        &self,
        estates: &[EstateReference],
    ) -> Result<BTreeMap<EstateReference, Ledger>, RunStateError> {
        let ledgers = self.read_ledgers_up_to(estates, usize::MAX).await?;
        Ok(ledgers.into_iter().map(|(estate, stored)| (estate, stored.ledger)).collect())
    }

    /// Like [`Self::ledgers`], but `None` if more than a few cached copies are outdated.
    pub async fn ledgers_if_cached(
        &self,
        estates: &[EstateReference],
    ) -> Result<Option<BTreeMap<EstateReference, Ledger>>, RunStateError> {
        // More reads would save the cache, and so fail the write of a reader that has all ledgers.
        let ledgers = self.read_ledgers_up_to(estates, cache::WORTH_SAVING - 1).await?;
        if !estates.iter().all(|estate| ledgers.contains_key(estate)) {
            return Ok(None);
        }
        Ok(Some(ledgers.into_iter().map(|(estate, stored)| (estate, stored.ledger)).collect()))
    }

    /// Like [`Self::ledgers`], for all that are stored. Rewrites the old ones, so that none
    /// expires.
    pub async fn renew_ledgers(&self) -> Result<BTreeMap<EstateReference, Ledger>, RunStateError> {
        let ledgers =
            self.read_ledgers_up_to(&self.estates_with_ledgers().await?, usize::MAX).await?;
        let now = self.clock().seconds();
        let writes: Vec<_> = ledgers
            .iter()
            .filter(|(_, stored)| stored.format != 0 && !stored.is_fresh(now))
            .map(|(estate, _)| self.change_ledger_of(estate, None, |_| ()))
            .collect();
        iter(writes).buffer_unordered(cache::AT_ONCE).try_collect::<Vec<_>>().await?;
        Ok(ledgers.into_iter().map(|(estate, stored)| (estate, stored.ledger)).collect())
    }

    /// The estates' ledgers, from the cache if it is current. It reads at most `max_reads` others,
    /// and leaves out the rest.
    async fn read_ledgers_up_to(
        &self,
        estates: &[EstateReference],
        mut max_reads: usize,
    ) -> Result<BTreeMap<EstateReference, Stored>, RunStateError> {
        let read = |estate, exists| {
            max_reads = max_reads.checked_sub(usize::from(exists))?;
            Some(async move {
                let stored = if exists { self.read_ledger(estate).await? } else { None };
                let stored = stored.map(|(stored, _)| stored).unwrap_or_default();
                Ok(Some(Stored { ledger: stored.ledger.abridged(), ..stored }))
            })
        };
        let source =
            Source { cache: keys::ledgers_cache()?, prefix: keys::ledgers(), key: keys::ledger };
        cache::read_some(self, source, estates, read).await
    }

    /// The estates that have a ledger, including those that the deployment no longer has. Costs one
    /// listing.
    pub async fn estates_with_ledgers(&self) -> Result<Vec<EstateReference>, RunStateError> {
        let prefix = keys::ledgers();
        let estate = |key: &str| match decode(key.strip_prefix(&prefix)?.strip_suffix(".json")?)? {
            Decoded::Text(name) => EstateReference::try_from(name).ok(),
            _ => None,
        };
        let entries = self.store().list(&prefix).await?;
        Ok(entries.iter().filter_map(|entry| estate(entry.key.as_str())).collect())
    }

    /// The ledger of a run's estate. If there is none yet, it is derived from the runs of an
    /// earlier release.
    pub async fn ledger(&self, run: &Run) -> Result<Ledger, RunStateError> {
        match self.stored_ledger(&run.estate).await? {
            Some(ledger) => Ok(ledger),
            None => self.ledger_from_runs(&run.estate, run.request.source.branch()).await,
        }
    }

    /// Changes the ledger of a run's estate, and returns it with the result of `change`, which may
    /// be called several times.
    pub async fn change_ledger<T>(
        &self,
        run: &Run,
        change: impl Fn(&mut Ledger) -> T + Send + Sync,
    ) -> Result<(Ledger, T), RunStateError> {
        self.change_ledger_of(&run.estate, run.request.source.branch(), change)
            .await
            .map_err(|error| error.contended_for(&run.id))
    }

    /// Like [`Self::change_ledger`]. A missing ledger is derived from the runs of `branch`.
    pub async fn change_ledger_of<T>(
        &self,
        estate: &EstateReference,
        branch: Option<&str>,
        change: impl Fn(&mut Ledger) -> T + Send + Sync,
    ) -> Result<(Ledger, T), RunStateError> {
        let key = keys::ledger(estate)?;
        let attempt = || async {
            let (before, version) = match self.read_ledger(estate).await? {
                Some(stored) => stored,
                None => {
                    let ledger = Box::pin(self.ledger_from_runs(estate, branch)).await?;
                    (Stored { ledger, ..Stored::default() }, Version::absent())
                }
            };
            let written = self.clock().seconds();
            let mut stored = Stored { format: FORMAT, written, ledger: before.ledger.clone() };
            let result = change(&mut stored.ledger);
            if stored.ledger != before.ledger || !before.is_fresh(written) {
                self.store().put_if_version(&key, encode(&stored), &version).await?;
            }
            Ok((stored.ledger, result))
        };
        Box::pin(retry_conflicts(ATTEMPTS, attempt)).await
    }

    /// Records an event in the ledger of a run's estate, and returns the ledger.
    pub async fn record_in_ledger(
        &self,
        run: &Run,
        event: ledger::Event<'_>,
    ) -> Result<Ledger, RunStateError> {
        Ok(self.change_ledger(run, |ledger| ledger.handle(&event)).await?.0)
    }

    /// See [`ledger::Event::Entered`].
    pub async fn enter_in_ledger(&self, run: &Run) -> Result<Ledger, RunStateError> {
        self.record_in_ledger(run, ledger::Event::Entered(&run.facts())).await
    }

    /// Records at once that a person has rejected or cancelled a run, so that no other run applies
    /// its changes before it has ended.
    pub async fn decline_in_ledger(&self, run: &Run) -> Result<(), RunStateError> {
        if run.origin().is_some() && run.kind().applies() {
            let now = self.clock().seconds();
            self.record_in_ledger(run, ledger::Event::Declined { run: &run.facts(), now }).await?;
        }
        Ok(())
    }

    /// Holds the later estates if a run has ended while a person was asking to stop it. Otherwise
    /// its end does that.
    pub async fn stop_in_ledger(&self, run: &Run) -> Result<(), RunStateError> {
        let now = self.clock().seconds();
        let stop = |ledger: &mut Ledger| {
            if run.scope().is_full() && ledger.open_run(&run.id).is_none() {
                ledger.handle(&ledger::Event::StoppedLate { run: &run.facts(), now });
            }
        };
        self.change_ledger(run, stop).await.map(drop)
    }

    /// Records how a run has ended. `status` and `code` must come from the state machine, because
    /// providers can write the run's state. For `approved`, see [`Ending::approved`].
    pub async fn close_in_ledger(
        &self,
        run: &Run,
        status: Status,
        code: Option<&str>,
        approved: Option<i64>,
    ) -> Result<Ledger, RunStateError> {
        let ending =
            Ending { approved, ..ending::from_run(run, status, code, self.clock().seconds()) };
        // A run that was fetched and is not listed has been closed before.
        let is_unfetched = run.request.archive.is_none() && !run.status().is_final();
        let close = |ledger: &mut Ledger| {
            if is_unfetched || ledger.open_run(&run.id).is_some() {
                ledger.handle(&ledger::Event::Ended { run: &run.facts(), ending });
            }
        };
        Ok(self.change_ledger(run, close).await?.0)
    }

    /// The states of the runs in a ledger that have not ended, oldest first.
    pub async fn runs_in_flight<'l>(
        &self,
        estate: &EstateReference,
        runs: impl Iterator<Item = &'l OpenRun> + Send,
    ) -> Result<Vec<StoredRun>, RunStateError> {
        let reads: Vec<_> = runs.map(|open| self.stored_run(estate, &open.run)).collect();
        let mut states = Vec::new();
        for state in futures::future::join_all(reads).await {
            match state {
                Ok(state) if !state.status().is_final() => states.push(state),
                Ok(_) | Err(RunStateError::Absent { .. }) => {}
                Err(error) => return Err(error),
            }
        }
        Ok(states)
    }

    /// Stops the obsolete runs of a ledger, except those that are already approved. Returns the
    /// effects that wake those that wait.
    pub async fn supersede_obsolete(
        &self,
        estate: &EstateReference,
        ledger: &Ledger,
    ) -> Result<Vec<Effect>, RunStateError> {
        let mut effects = Vec::new();
        let obsolete = ledger.runs().iter().filter(|open| open.superseded_by.is_some());
        for state in self.runs_in_flight(estate, obsolete).await? {
            let by = ledger.open_run(&state.id).and_then(|open| open.superseded_by.clone());
            let Some(event) = by.map(Event::SupersededBy) else { continue };
            // Most of these runs were stopped by an earlier call, and need no write.
            let effect = if lifecycle::may_be_superseded(&state) {
                self.stop_unless_ended(&state, &event).await?
            } else {
                lifecycle::handle(state, &event).effect
            };
            effects.extend(effect);
        }
        Ok(effects)
    }

    /// Cancels or supersedes a run. Returns the effect that wakes it, if it waits.
    pub async fn stop_unless_ended(
        &self,
        state: &StoredRun,
        event: &Event,
    ) -> Result<Option<Effect>, RunStateError> {
        match self.handle(&state.estate, &state.id, event).await {
            Err(RunStateError::Ended { .. }) => Ok(None),
            handled => Ok(handled?.effect),
        }
    }

    /// Reads a ledger, with the format in which it is stored.
    async fn read_ledger(
        &self,
        estate: &EstateReference,
    ) -> Result<Option<(Stored, Version)>, RunStateError> {
        let key = keys::ledger(estate)?;
        let Some(record) = self.store().get(&key).await? else { return Ok(None) };
        let unreadable = |problem| RunStateError::Unreadable { key: key.to_string(), problem };
        let damaged = |error: serde_json::Error| unreadable(error.to_string());
        let Header { format } = serde_json::from_slice(&record.body).map_err(damaged)?;
        let stored = match format {
            FORMAT => serde_json::from_slice(&record.body).map_err(damaged)?,
            3 => {
                let mut stored: Stored = serde_json::from_slice(&record.body).map_err(damaged)?;
                let notes: StoredNotes = serde_json::from_slice(&record.body).map_err(damaged)?;
                notes.ledger.upgrade(&mut stored.ledger, self.stage_ahead_of(estate).await?);
                stored
            }
            1 | 2 => {
                let old: ReleasedLedger = serde_json::from_slice(&record.body).map_err(damaged)?;
                let ledger = Box::pin(self.upgrade_ledger(estate, &old)).await?;
                Stored { format, written: 0, ledger }
            }
            other => {
                let problem =
                    format!("unsupported format {other} (this version reads up to {FORMAT})");
                return Err(unreadable(problem));
            }
        };
        Ok(Some((stored, record.version)))
    }
}
