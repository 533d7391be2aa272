//! Stores each estate's [`Ledger`], and the related records of branches, pull requests and used paths.
//!
//! Only `api`, `fetch` and `report` can write them. They run no providers, so approvals may depend on these records.

pub mod branch;
mod ending;
mod last_edit;
mod pull_request;
mod released;
mod removed;
pub mod standing;
mod upgrade;
pub mod used_paths;

use crate::cache::{self, Source};
use crate::keys;
use crate::states::{RunStateError, RunStates, retry_for_run};
use engine_model::record_format::key::{Decoded, decode};
use records::Version;
use run_model::ledger::{Ledger, OpenRun};
use run_model::reference::EstateReference;
use run_model::run::lifecycle::{self, Effect, Event};
use run_model::run::{Run, StoredRun};
use run_model::status::Status;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use std::collections::BTreeMap;

const FORMAT: u32 = 2;
/// The most compare-and-swap attempts for one change.
const ATTEMPTS: u32 = 32;

#[derive(PartialEq, Serialize, Deserialize)]
struct Stored {
    format: u32,
    #[serde(flatten)]
    ledger: Ledger,
}

impl RunStates {
    /// An estate's ledger, if it has one. Costs one read.
    pub async fn stored_ledger(
        &self,
        estate: &EstateReference,
    ) -> Result<Option<Ledger>, RunStateError> {
        Ok(self.read_ledger(estate).await?.map(|(stored, _)| stored.ledger))
    }

    /// The ledgers of many estates, with a few requests. An estate that has none gets an empty one.
    pub async fn ledgers(
        &self,
        estates: &[EstateReference],
    ) -> Result<BTreeMap<EstateReference, Ledger>, RunStateError> {
        let read = |estate, exists| async move {
            let stored = if exists { self.stored_ledger(estate).await? } else { None };
            Ok(stored.unwrap_or_default())
        };
        let source =
            Source { cache: keys::ledgers_cache()?, prefix: keys::ledgers(), key: keys::ledger };
        cache::read_all(self, source, estates, read).await
    }

    /// The estates that have a ledger, including those that the deployment no longer has. Costs one listing.
    pub async fn estates_with_ledgers(&self) -> Result<Vec<EstateReference>, RunStateError> {
        let prefix = keys::ledgers();
        let estate = |key: &str| match decode(key.strip_prefix(&prefix)?.strip_suffix(".json")?)? {
            Decoded::Text(name) => EstateReference::try_from(name).ok(),
            _ => None,
        };
        let entries = self.store().list(&prefix).await?;
        Ok(entries.iter().filter_map(|entry| estate(entry.key.as_str())).collect())
    }

    /// The ledger of a run's estate. If there is none yet, it is derived from the runs of an earlier release.
    pub async fn ledger(&self, run: &Run) -> Result<Ledger, RunStateError> {
        match self.stored_ledger(&run.estate).await? {
            Some(ledger) => Ok(ledger),
            None => self.ledger_from_runs(run).await,
        }
    }

    /// Changes the ledger of a run's estate, and returns it with the result of `change`, which may be called several times.
    pub async fn change_ledger<T>(
        &self,
        run: &Run,
        change: impl Fn(&mut Ledger) -> T + Send + Sync,
    ) -> Result<(Ledger, T), RunStateError> {
        let key = keys::ledger(&run.estate)?;
        let attempt = || async {
            let (before, version) = match self.read_ledger(&run.estate).await? {
                Some(found) => found,
                None => (
                    Stored { format: 0, ledger: self.ledger_from_runs(run).await? },
                    Version::absent(),
                ),
            };
            let mut stored = Stored { format: FORMAT, ledger: before.ledger.clone() };
            let result = change(&mut stored.ledger);
            if stored == before {
                return Ok((stored.ledger, result));
            }
            // Strings and numbers always have a JSON form.
            let body = serde_json::to_vec(&stored).unwrap_or_default();
            self.store().put_if_version(&key, body.into(), &version).await?;
            Ok((stored.ledger, result))
        };
        retry_for_run(&run.id, ATTEMPTS, attempt).await
    }

    /// Adds a run to its estate's ledger if `fetch` has not done so: an upload, the apply of an earlier plan, or a run that an earlier
    /// release has fetched. For any other run, it only reads the ledger.
    pub async fn enter_in_ledger(&self, run: &Run) -> Result<Ledger, RunStateError> {
        let enter = |ledger: &mut Ledger| {
            if ledger.open_run(&run.id).is_none() {
                upgrade::enter(ledger, run);
            }
        };
        Ok(self.change_ledger(run, enter).await?.0)
    }

    /// Records how a run has ended. `status` and `code` must come from the state machine, because providers can write the run's state.
    pub async fn close_in_ledger(
        &self,
        run: &Run,
        status: Status,
        code: Option<&str>,
    ) -> Result<(), RunStateError> {
        let now = self.clock().seconds();
        self.change_ledger(run, |ledger| ending::record(ledger, run, (status, code), now))
            .await
            .map(drop)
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

    /// Stops the obsolete runs of a ledger, except those that are already approved. Returns the effects that wake those that wait.
    pub async fn supersede_obsolete(
        &self,
        estate: &EstateReference,
        ledger: &Ledger,
    ) -> Result<Vec<Effect>, RunStateError> {
        let mut effects = Vec::new();
        let obsolete = ledger.runs.iter().filter(|it| it.superseded_by.is_some());
        for state in self.runs_in_flight(estate, obsolete).await? {
            let by = ledger.open_run(&state.id).and_then(|open| open.superseded_by.clone());
            let Some(event) = by.map(Event::SupersededBy) else { continue };
            // Most of these runs were stopped by an earlier call, and need no write.
            effects.extend(match lifecycle::may_be_superseded(&state) {
                false => lifecycle::handle(state, &event).effect,
                true => self.stop_unless_ended(&state, &event).await?,
            });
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
        let Some((body, version)) = self.read_json::<Value>(&key).await? else { return Ok(None) };
        let unreadable = |problem| RunStateError::Unreadable { key: key.to_string(), problem };
        let damaged = |error: serde_json::Error| unreadable(error.to_string());
        let mut stored = Stored::deserialize(&body).map_err(damaged)?;
        match stored.format {
            FORMAT => {}
            released::FORMAT => {
                let flags = released::Flags::deserialize(&body).map_err(damaged)?;
                Box::pin(self.upgrade_flags(estate, &mut stored.ledger, flags)).await?;
            }
            other => {
                let problem =
                    format!("unsupported format {other} (this version reads up to {FORMAT})");
                return Err(unreadable(problem));
            }
        }
        Ok(Some((stored, version)))
    }
}
