//! Stores the state of each run in one record, which is updated by compare-and-swap.
//!
//! Run states have their own store (`runs/`, next to `records/`), so that `api` can write them
//! without any access to resource records.

use crate::json_record::encode;
use crate::keys;
use crate::recent_keys::{in_rollout, recent};
use engine_model::environment::clock::Clock;
use engine_model::environment::identifiers::{RunId, WriteId};
use engine_model::environment::random::Random;
use futures::future::try_join_all;
use records::{Copies, Key, Record, RecordStore, RunCache, StoreError, Version};
use run_model::origin::Origin;
use run_model::plain_status::PlainStatus;
use run_model::reference::EstateReference;
use run_model::run::StoredRun;
use run_model::run::lifecycle::{self, Event, Transition};
use run_model::state::RunState;
use run_model::status::Status;
use std::sync::Arc;
use std::time::Duration;

/// The most compare-and-swap attempts for one change.
const ATTEMPTS: u32 = 16;

/// The state of a run cannot be read or changed.
#[derive(Debug, thiserror::Error)]
pub enum RunStateError {
    /// The store failed.
    #[error(transparent)]
    Store(#[from] StoreError),
    /// The board cannot be used until a person has acted.
    #[error("{0}")]
    Board(String),
    #[error("cannot update the order of runs because of concurrent updates; try again")]
    BoardContended,
    /// There is no such run.
    #[error(
        "run {run} was not found in estate {estate}; check the estate, and give the full run ID"
    )]
    Absent { run: RunId, estate: String },
    /// The run has ended.
    #[error("run {run} has already ended (status: {}); start a new run", PlainStatus::with_code(*.status, None))]
    Ended {
        run: RunId,
        /// How it ended.
        status: Status,
    },
    /// The record cannot be decoded.
    #[error(
        "cannot read the run state in {key}: {problem}; it was edited or written by another \
         version of Plumbline"
    )]
    Unreadable {
        key: String,
        /// Why decoding failed.
        problem: String,
    },
    /// Every attempt to update the record conflicted with another writer.
    #[error("cannot update run {run} because of concurrent updates; try again")]
    Contended { run: RunId },
}

impl RunStateError {
    /// Reports a write conflict as [`RunStateError::Contended`]. Other errors stay as they are.
    pub(crate) fn contended_for(self, run: &RunId) -> RunStateError {
        match self {
            RunStateError::Store(StoreError::Conflict { .. }) => {
                RunStateError::Contended { run: run.clone() }
            }
            other => other,
        }
    }
}

/// Runs a compare-and-swap until its write does not conflict, at most `attempts` times. Each
/// attempt must read the record again.
pub(crate) async fn retry_conflicts<T, F>(
    attempts: u32,
    attempt: impl Fn() -> F,
) -> Result<T, RunStateError>
where
    F: Future<Output = Result<T, RunStateError>>,
{
    let mut remaining = attempts;
    loop {
        match attempt().await {
            Err(RunStateError::Store(StoreError::Conflict { .. })) if remaining > 1 => {
                remaining -= 1
            }
            result => return result,
        }
    }
}

/// Like [`retry_conflicts`], but the last conflict becomes [`RunStateError::Contended`].
pub async fn retry_for_run<T, F>(
    run: &RunId,
    attempts: u32,
    attempt: impl Fn() -> F,
) -> Result<T, RunStateError>
where
    F: Future<Output = Result<T, RunStateError>>,
{
    retry_conflicts(attempts, attempt).await.map_err(|error| error.contended_for(run))
}

/// The states of all runs.
///
/// A read asks the store, unless its method is named `recall…`. A change of a run's state or
/// origin starts from this invocation's copy, because its write conflicts if that is outdated.
#[derive(Clone)]
pub struct RunStates {
    store: Arc<RunCache>,
    clock: Arc<dyn Clock>,
    random: Arc<dyn Random>,
    /// The clock's elapsed time after which a write that conflicts is repeated without a pause.
    pub(crate) pauses_end: Duration,
}

impl RunStates {
    /// Uses `store`, which must be separate from the store of resource records.
    pub fn new(
        store: Arc<dyn RecordStore>,
        clock: Arc<dyn Clock>,
        random: Arc<dyn Random>,
    ) -> RunStates {
        let store = Arc::new(RunCache::new(store, Copies::default()));
        RunStates { store, clock, random, pauses_end: Duration::MAX }
    }

    /// Shares the copies of records with the other parts of one invocation.
    #[must_use]
    pub fn with_copies(self, copies: Copies) -> RunStates {
        RunStates { store: Arc::new(self.store.with_copies(copies)), ..self }
    }

    /// For a caller that must respond soon: all pauses after write conflicts end within `time`.
    #[must_use]
    pub fn pausing_within(self, time: Duration) -> RunStates {
        RunStates { pauses_end: self.clock.elapsed() + time, ..self }
    }

    pub fn store(&self) -> &dyn RecordStore {
        &*self.store
    }

    /// A record as this invocation has last seen it. The store is asked only if it has not.
    pub async fn recall(&self, key: &Key) -> Result<Option<Record>, StoreError> {
        self.store.recall(key).await
    }

    pub fn clock(&self) -> &dyn Clock {
        &*self.clock
    }

    pub fn random(&self) -> &dyn Random {
        &*self.random
    }

    /// Writes the first state of a run whose request ([`Origin`]) is already stored.
    pub(crate) async fn create_state(
        &self,
        new: Origin,
    ) -> Result<(StoredRun, Begun), RunStateError> {
        let saved_plan = match &new.planned_by {
            Some(planner) => self.rendering(&new.estate, planner).await?,
            None => None,
        };
        let now = self.clock.now();
        let mut state = StoredRun::new(new, WriteId::new(&*self.random), now.as_second());
        // A run that applies an earlier plan has no plan step that would record its changes.
        if let Some(rendering) = saved_plan {
            state.progress.changes = Some(rendering.counts());
            state.progress.has_changes = rendering.has_changes;
        }
        // Write the index entry first. If the request is interrupted, recovery can only find and
        // finish a run that is in the index.
        let entry = recent(&state, now)?;
        let entries = [entry].into_iter().chain(in_rollout(&state, now)?).collect::<Vec<Key>>();
        let writes = entries.iter().map(|key| self.create_record(key, state.id.to_string().into()));
        try_join_all(writes).await?;
        self.join_tallies(&state).await?;
        let key = keys::run_state(&state.estate, &state.id)?;
        if self.create_record(&key, encoded(&state)).await? {
            self.index_new_run(&state).await;
            Ok((state, Begun::New))
        } else {
            Ok((self.stored_run(&state.estate, &state.id).await?, Begun::Repeated))
        }
    }

    /// A run as its state describes it. [`RunStates::read_run`] also verifies its request.
    ///
    /// # Errors
    /// If the run does not exist, its state cannot be decoded, or the store fails.
    pub async fn stored_run(
        &self,
        estate: &EstateReference,
        run: &RunId,
    ) -> Result<StoredRun, RunStateError> {
        let record = self.store.get(&keys::run_state(estate, run)?).await?;
        Ok(state_in(record, estate, run)?.0)
    }

    /// The state as this invocation has last seen it.
    pub(crate) async fn recall_state(
        &self,
        estate: &EstateReference,
        run: &RunId,
    ) -> Result<(StoredRun, Version), RunStateError> {
        state_in(self.recall(&keys::run_state(estate, run)?).await?, estate, run)
    }

    /// Updates the state of a run that has not ended. `change` may be called several times.
    ///
    /// # Errors
    /// If the run has ended ([`RunStateError::Ended`]) or does not exist, or the store fails.
    pub async fn change_run(
        &self,
        estate: &EstateReference,
        run: &RunId,
        change: impl Fn(&mut StoredRun) + Send + Sync,
    ) -> Result<StoredRun, RunStateError> {
        let transition = |mut state| {
            change(&mut state);
            Transition { state, effect: None }
        };
        Ok(self.update(estate, run, transition).await?.state)
    }

    /// Applies an event to a run that has not ended, and stores the result. The caller carries out
    /// its effect.
    pub async fn handle(
        &self,
        estate: &EstateReference,
        run: &RunId,
        event: &Event,
    ) -> Result<Transition, RunStateError> {
        self.update(estate, run, |state| lifecycle::handle(state, event)).await
    }

    async fn update(
        &self,
        estate: &EstateReference,
        run: &RunId,
        transition: impl Fn(StoredRun) -> Transition + Send + Sync,
    ) -> Result<Transition, RunStateError> {
        let key = keys::run_state(estate, run)?;
        let attempt = || async {
            let (state, version) = self.recall_state(estate, run).await?;
            let before = state.status();
            if before.is_final() {
                // The function that ended the run may have crashed before it updated the summary.
                self.index_change(before, &state).await;
                return Err(RunStateError::Ended { run: run.clone(), status: state.status() });
            }
            let Transition { mut state, effect } = transition(state);
            state.stamp(WriteId::new(&*self.random), self.clock.seconds());
            if state.status().is_final() {
                // No execution is waiting any more.
                state.progress.task_token = None;
            }
            self.store.put_if_version(&key, encoded(&state), &version).await?;
            self.index_change(before, &state).await;
            Ok(Transition { state, effect })
        };
        retry_for_run(run, ATTEMPTS, attempt).await
    }
}

/// Whether a request created a run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Begun {
    /// The run is new.
    New,
    /// An earlier, identical request created the run.
    Repeated,
}

fn encoded(state: &StoredRun) -> bytes::Bytes {
    encode(&RunState::from(state))
}

/// Decodes the record at the key of a run's state.
fn state_in(
    record: Option<Record>,
    estate: &EstateReference,
    run: &RunId,
) -> Result<(StoredRun, Version), RunStateError> {
    let key = keys::run_state(estate, run)?;
    let record = record
        .ok_or_else(|| RunStateError::Absent { run: run.clone(), estate: estate.0.to_string() })?;
    let state = decoded(&key, &record.body)?;
    // Callers use the state's estate and run ID to look up its trusted request and its approval, so
    // both must match the key.
    if state.estate != *estate || state.id != *run {
        let problem = "it describes another run".to_owned();
        return Err(RunStateError::Unreadable { key: key.to_string(), problem });
    }
    Ok((state, record.version))
}

fn decoded(key: &Key, body: &[u8]) -> Result<StoredRun, RunStateError> {
    let unreadable = |problem: String| RunStateError::Unreadable { key: key.to_string(), problem };
    let state: RunState =
        serde_json::from_slice(body).map_err(|error| unreadable(error.to_string()))?;
    state.check_format().map_err(unreadable)?;
    Ok(state.into())
}
