//! Stores each estate's [`Ledger`], and the related records of branches, pull requests and used paths.
//!
//! Only `api`, `fetch` and `report` can write them. They run no providers, so approvals may depend on these records.

pub mod branch;
mod ending;
mod last_edit;
mod pull_request;
pub mod standing;
mod upgrade;
pub mod used_paths;

use crate::cache::{self, Source};
use crate::keys;
use crate::states::{RunStateError, RunStates, retry_for_run};
use ending::ending;
use engine_model::environment::identifiers::RunId;
use records::Version;
use run_model::ledger::{Ending, Ledger, OpenRun};
use run_model::reference::EstateReference;
use run_model::run::lifecycle::{self, Effect, Event};
use run_model::run::{Run, StoredRun};
use run_model::source::RunSource;
use run_model::status::Status;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

const FORMAT: u32 = 1;
/// The most compare-and-swap attempts for one change.
const ATTEMPTS: u32 = 32;

#[derive(Serialize, Deserialize)]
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
        Ok(self.read_ledger(estate).await?.map(|(ledger, _)| ledger))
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
                None => (self.ledger_from_runs(run).await?, Version::absent()),
            };
            let mut stored = Stored { format: FORMAT, ledger: before.clone() };
            let result = change(&mut stored.ledger);
            if stored.ledger == before && !version.is_absent() {
                return Ok((before, result));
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

    /// Records how a run has ended. `status` must come from the state machine, because providers can write the run's state.
    pub async fn close_in_ledger(&self, run: &Run, status: Status) -> Result<(), RunStateError> {
        let (ending, now) = (ending(run, status), self.clock().seconds());
        // If a push's run failed or was cancelled before `fetch` added it to the ledger, add it now: later plans still include its
        // commit.
        let is_unfetched_push = run.request.archive.is_none()
            && run.kind().plans_and_applies()
            && matches!(run.request.source, RunSource::Commit(_))
            && matches!(ending, Ending::Failed | Ending::SetBack(_));
        let close = |ledger: &mut Ledger| {
            let is_known = ledger.open_run(&run.id).is_some()
                || ledger.unapplied.iter().any(|change| change.run == run.id);
            if is_unfetched_push && !is_known {
                run.input_change().into_iter().for_each(|change| ledger.add(change));
                ledger.open(run.ledger_entry());
            }
            if run.request.stopped_by.is_some()
                && !status.is_success()
                && ledger.open_run(&run.id).is_some()
            {
                ledger.hold(&run.id, now);
            }
            // The run may have become a rollback after it was added to the ledger, so copy that fact from its `Origin`.
            for open in ledger.runs.iter_mut().filter(|open| open.run == run.id) {
                open.rollback.clone_from(&run.request.rollback);
            }
            ledger.close(&run.id, ending);
        };
        self.change_ledger(run, close).await.map(drop)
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

    /// Stops the obsolete runs of a ledger, except those that are already approved, or labels them as rollbacks. Returns the
    /// effects that wake the stopped runs that wait.
    pub async fn supersede_obsolete(
        &self,
        estate: &EstateReference,
        ledger: &Ledger,
    ) -> Result<Vec<Effect>, RunStateError> {
        let mut effects = Vec::new();
        let obsolete =
            ledger.runs.iter().filter(|it| it.superseded_by.is_some() || it.overtaken_by.is_some());
        for state in self.runs_in_flight(estate, obsolete).await? {
            let Some(open) = ledger.open_run(&state.id) else { continue };
            let by = match (&open.superseded_by, &open.overtaken_by) {
                (None, Some(newer)) if state.status() == Status::WaitingForApproval => {
                    self.label_rollback(estate, &state.id, &newer.commit).await?;
                    continue;
                }
                (None, newer) => newer.as_ref().map(|newer| newer.run.clone()),
                (by, _) => by.clone(),
            };
            let Some(event) = by.map(Event::SupersededBy) else { continue };
            // Most of these runs were stopped by an earlier call, and need no write.
            let transition = match lifecycle::may_be_superseded(&state) {
                false => lifecycle::handle(state, &event),
                true => match self.handle(estate, &state.id, &event).await {
                    Err(RunStateError::Ended { .. }) => continue,
                    handled => handled?,
                },
            };
            effects.extend(transition.effect);
        }
        Ok(effects)
    }

    async fn label_rollback(
        &self,
        estate: &EstateReference,
        run: &RunId,
        undone: &str,
    ) -> Result<(), RunStateError> {
        let undone = Some(undone.to_owned());
        let labelled = async {
            self.change_origin(estate, run, |origin| origin.rollback.clone_from(&undone)).await?;
            self.change_run(estate, run, |state| {
                state.request_copy_mut().rollback.clone_from(&undone)
            })
            .await
        };
        match labelled.await {
            Err(RunStateError::Ended { .. } | RunStateError::Absent { .. }) => Ok(()),
            labelled => labelled.map(drop),
        }
    }

    async fn read_ledger(
        &self,
        estate: &EstateReference,
    ) -> Result<Option<(Ledger, Version)>, RunStateError> {
        let key = keys::ledger(estate)?;
        match self.read_json::<Stored>(&key).await? {
            None => Ok(None),
            Some((Stored { format: FORMAT, ledger }, version)) => Ok(Some((ledger, version))),
            Some((Stored { format, .. }, _)) => Err(RunStateError::Unreadable {
                key: key.to_string(),
                problem: format!(
                    "unsupported format {format} (this version reads format {FORMAT})"
                ),
            }),
        }
    }
}
