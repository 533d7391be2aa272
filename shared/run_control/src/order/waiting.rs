//! Wakes a run when the one that it waits for has ended.

use super::{Coordinator, PARALLELISM};
use crate::effects::unless_woken;
use engine_model::environment::identifiers::RunId;
use futures::stream::{StreamExt, TryStreamExt, iter};
use run_model::ledger::OpenRun;
use run_model::order::UpstreamRun;
use run_model::reference::EstateReference;
use run_model::run::{Run, StoredRun};
use run_model::status::Status;
use run_step::error::StepError;
use run_store::json_record::encode;
use run_store::keys;
use run_store::states::{RunStateError, RunStates};
use serde::{Deserialize, Serialize};

/// How long a run waits for others, in seconds. The limit keeps the execution's history within its
/// quota. The run then ends as blocked.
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
    pub(super) fn may_wait(&self, state: &Run) -> bool {
        self.now() - state.request.requested < MAX_WAIT
    }

    /// Stores the Step Functions task token and registers the run as a waiter. If the other run has
    /// ended meanwhile, this wakes the run at once.
    pub(super) async fn wait(
        &self,
        estate: &EstateReference,
        run: &RunId,
        token: String,
    ) -> Result<(), StepError> {
        let keep = |state: &mut StoredRun| state.progress.task_token = Some(token.clone());
        let state = self.states.change_run(estate, run, keep).await?;
        if !state.is_stopped()
            && let Some(upstream) = &state.progress.waiting_for
        {
            let waiter = Waiter { estate: estate.clone(), run: run.clone() };
            waiter.register(&self.states, &upstream.run).await?;
            let is_unfinished = if state.unverified_request().kind().is_preview() {
                self.is_preview_open(upstream).await?
            } else {
                self.is_unfinished(upstream).await? && !self.has_given_way(upstream, &state).await?
            };
            if is_unfinished {
                return Ok(());
            }
        }
        Ok(unless_woken(self.executions.succeed(&token).await)?)
    }

    /// Whether a rollback has begun to wait for those downstream since `waiter` was judged.
    async fn has_given_way(
        &self,
        upstream: &UpstreamRun,
        waiter: &StoredRun,
    ) -> Result<bool, RunStateError> {
        if waiter.progress.goes_last || !waiter.unverified_request().is_submitted_rollback() {
            return Ok(false);
        }
        let ledger = self.states.stored_ledger(&upstream.estate).await?.unwrap_or_default();
        Ok(ledger.open_run(&upstream.run).is_some_and(OpenRun::gives_way))
    }

    pub(super) async fn is_unfinished(
        &self,
        upstream: &UpstreamRun,
    ) -> Result<bool, RunStateError> {
        let Some(state) = self.find(&upstream.estate, &upstream.run).await? else {
            return Ok(false);
        };
        if !state.status().is_final() {
            return Ok(true);
        }
        let ledger = self.states.stored_ledger(&upstream.estate).await?.unwrap_or_default();
        Ok(ledger.runs_to_follow_up().any(|run| *run == upstream.run))
    }

    pub(super) async fn wake_waiters(&self, run: &RunId) -> Result<(), StepError> {
        let waiters = Waiter::all_of(&self.states, run).await?;
        let wakes: Vec<_> = waiters.iter().map(|waiter| self.wake(waiter)).collect();
        iter(wakes).buffer_unordered(PARALLELISM).try_collect().await
    }

    async fn wake(&self, waiter: &Waiter) -> Result<(), StepError> {
        let state = self.find(&waiter.estate, &waiter.run).await?;
        // Wake the run only if it still waits for an upstream run. If it has moved on, its task
        // token belongs to the wait for an approval, which must not be ended here.
        let waiting = state.filter(|state| {
            state.status() == Status::Fetched && state.progress.waiting_for.is_some()
        });
        match waiting.and_then(|state| state.progress.task_token) {
            Some(token) => Ok(unless_woken(self.executions.succeed(&token).await)?),
            None => Ok(()),
        }
    }
}
