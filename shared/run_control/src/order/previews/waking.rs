//! Wakes a preview when the one that it waits for has ended.

use crate::effects::unless_woken;
use crate::order::{Coordinator, PARALLELISM};
use engine_model::environment::identifiers::RunId;
use futures::stream::{StreamExt, TryStreamExt, iter};
use run_model::order::{AwaitedEstate, Rollout, UpstreamRun};
use run_model::reference::EstateReference;
use run_model::run::{Run, StoredRun};
use run_model::status::Status;
use run_step::error::StepError;
use run_store::json_record::encode;
use run_store::keys;
use run_store::states::{RunStateError, RunStates};
use serde::{Deserialize, Serialize};

/// How long a preview waits for others, in seconds. The limit keeps the execution's history within
/// its quota. The run then ends as blocked.
const MAX_WAIT: i64 = 7 * 24 * 60 * 60;

/// A run that waits for another one.
#[derive(Serialize, Deserialize)]
struct Waiter {
    estate: EstateReference,
    run: RunId,
}

impl Waiter {
    /// Records that this run waits for the run `upstream`. Each waiting run has its own object, so
    /// that many of them do not contend for one record.
    async fn register(self, states: &RunStates, upstream: &RunId) -> Result<(), RunStateError> {
        let key = keys::waiting_run(upstream, &self.run)?;
        states.create_record(&key, encode(&self)).await?;
        Ok(())
    }

    async fn all_of(states: &RunStates, upstream: &RunId) -> Result<Vec<Waiter>, RunStateError> {
        let records = states.store().get_all(&keys::waiting_runs(upstream)).await?;
        Ok(records
            .iter()
            .filter_map(|(_, record)| serde_json::from_slice(&record.body).ok())
            .collect())
    }
}

impl Coordinator<'_> {
    pub(in crate::order) fn may_wait(&self, state: &Run) -> bool {
        self.now() - state.request.requested < MAX_WAIT
    }

    /// Stores the Step Functions task token and registers the run as a waiter. If the other run has
    /// ended meanwhile, this wakes the run at once.
    pub(in crate::order) async fn wait(
        &self,
        estate: &EstateReference,
        run: &RunId,
        token: String,
    ) -> Result<(), StepError> {
        let keep = |state: &mut StoredRun| state.progress.task_token = Some(token.clone());
        let state = self.states.change_run(estate, run, keep).await?;
        if !state.is_stopped()
            && let Some(commit) = state.unverified_request().proposed_commit()
            && let Some(AwaitedEstate { estate: other, run: Some(awaited) }) =
                state.progress.waiting_for.clone()
        {
            let waiter = Waiter { estate: estate.clone(), run: run.clone() };
            waiter.register(&self.states, &awaited).await?;
            let upstream = UpstreamRun::new(other, awaited, Rollout::for_previews(commit));
            if self.is_preview_open(&upstream).await? {
                return Ok(());
            }
        }
        Ok(unless_woken(self.executions.succeed(&token).await)?)
    }

    pub(in crate::order) async fn wake_waiters(&self, run: &RunId) -> Result<(), StepError> {
        let waiters = Waiter::all_of(&self.states, run).await?;
        let wakes: Vec<_> = waiters.iter().map(|waiter| self.wake(waiter)).collect();
        iter(wakes).buffer_unordered(PARALLELISM).try_collect().await
    }

    async fn wake(&self, waiter: &Waiter) -> Result<(), StepError> {
        let state = self.find(&waiter.estate, &waiter.run).await?;
        let waiting = state.filter(|state| {
            state.status() == Status::Fetched && state.progress.waiting_for.is_some()
        });
        match waiting.and_then(|state| state.progress.task_token) {
            Some(token) => Ok(unless_woken(self.executions.succeed(&token).await)?),
            None => Ok(()),
        }
    }
}
