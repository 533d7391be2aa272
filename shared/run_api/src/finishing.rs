//! Completes the work of interrupted requests, whose function was killed or whose call to a service
//! failed.
//!
//! A request records or stops a run, and then starts or wakes its execution. The states of an
//! estate's runs therefore show what is left, and the next request does it. Every step is
//! idempotent, and safe to run concurrently.

use super::Api;
use super::error::ApiError;
use super::names::named;
use futures::stream::{StreamExt, iter};
use run_control::effects;
use run_model::kind::RunKind;
use run_model::reference::EstateReference;
use run_model::run::lifecycle::{self, Event};
use run_model::run::{AnyRequest, Run, StoredRun};
use run_model::state::BEGINS_WITHIN;
use run_model::status::Status;
use run_store::states::RunStateError;

/// How many of an estate's newest runs are checked.
const RUNS_CHECKED: usize = 100;
/// The same limit for a request that checks many estates.
const RUNS_CHECKED_IN_BULK: usize = 20;
/// How many estates are checked at once.
const AT_ONCE: usize = 8;

/// How old a run must be, in seconds, before another request may start its execution.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct RecoveryAge(i64);

impl RecoveryAge {
    /// Longer than any API invocation, so the original request must have ended.
    pub(super) const AFTER_TIMEOUT: RecoveryAge = RecoveryAge(60);
    /// For when the original request is known to be gone.
    pub(super) const AT_ONCE: RecoveryAge = RecoveryAge(0);
}

impl Api<'_> {
    /// Starts a run's execution, unless the run's status shows that it has started. The execution
    /// is named after the run, so it starts only once however often this is called.
    pub(super) async fn execute(&self, state: &StoredRun) -> Result<(), ApiError> {
        Ok(effects::perform(self.executions, lifecycle::start(state)).await?)
    }

    /// Completes interrupted work on an estate's runs.
    pub(super) async fn finish(&self, estate: &EstateReference) -> Result<(), ApiError> {
        let states = self.states.newest_runs(estate, RUNS_CHECKED).await?;
        self.finish_of(&states, RecoveryAge::AFTER_TIMEOUT).await
    }

    /// Completes interrupted work on a run that is being viewed.
    pub(super) async fn finish_one(&self, state: &Run) -> Result<(), ApiError> {
        self.finish_of(std::slice::from_ref(state), RecoveryAge::AFTER_TIMEOUT).await
    }

    /// Completes the interrupted work of an earlier process, in every estate.
    ///
    /// # Errors
    /// If some work cannot be completed. A later request retries it.
    pub async fn finish_all(&self) -> Result<(), ApiError> {
        let estates: Result<Vec<_>, _> =
            self.deployment.estates.keys().map(|name| named(name)).collect();
        self.finish_each(estates?, RecoveryAge::AT_ONCE).await
    }

    /// Completes interrupted work in several estates, with a bounded number of requests. If there
    /// are too many, they take turns.
    pub(super) async fn finish_many(
        &self,
        estates: Vec<EstateReference>,
        torn_off: RecoveryAge,
    ) -> Result<(), ApiError> {
        self.finish_each(self.states.estates_to_recover(estates).await?, torn_off).await
    }

    /// Reads a few runs of each estate. A failure in one estate does not stop the others.
    async fn finish_each(
        &self,
        estates: Vec<EstateReference>,
        torn_off: RecoveryAge,
    ) -> Result<(), ApiError> {
        let finished = iter(estates).map(|estate| async move {
            let states = self.states.newest_runs(&estate, RUNS_CHECKED_IN_BULK).await?;
            self.finish_of(&states, torn_off).await
        });
        let results: Vec<_> = finished.buffer_unordered(AT_ONCE).collect().await;
        results.into_iter().collect()
    }

    /// Completes interrupted work on these runs, newest first.
    pub(super) async fn finish_of(
        &self,
        states: &[Run<impl AnyRequest>],
        torn_off: RecoveryAge,
    ) -> Result<(), ApiError> {
        for state in states {
            if self.is_left(state, torn_off) {
                self.finish_run(state).await?;
            }
        }
        Ok(())
    }

    /// Whether a run has interrupted work to complete.
    fn is_left(&self, state: &Run<impl AnyRequest>, RecoveryAge(seconds): RecoveryAge) -> bool {
        match state.status() {
            Status::Requested => {
                let seconds = if state.unverified_request().kind() == RunKind::ScheduledCheck {
                    BEGINS_WITHIN
                } else {
                    seconds
                };
                self.environment.clock.seconds() - state.unverified_request().requested >= seconds
            }
            // A preview may be waiting for an upstream one.
            Status::Fetched => state.is_stopped() && state.progress.task_token.is_some(),
            _ => false,
        }
    }

    /// Starts a run that was requested but never started, or wakes one that was stopped while it
    /// waits.
    async fn finish_run(&self, state: &Run<impl AnyRequest>) -> Result<(), ApiError> {
        match (state.status(), state.unverified_request().kind()) {
            (Status::Requested, RunKind::ScheduledCheck) => self.abandon(state).await,
            _ => Ok(effects::perform(self.executions, lifecycle::pending_effect(state)).await?),
        }
    }

    /// Fails a drift check whose scan never started. The next scheduled scan checks the estate
    /// again.
    async fn abandon(&self, state: &Run<impl AnyRequest>) -> Result<(), ApiError> {
        match self.states.handle(&state.estate, &state.id, &Event::NeverStarted).await {
            Ok(_) | Err(RunStateError::Ended { .. } | RunStateError::Absent { .. }) => Ok(()),
            Err(error) => Err(error.into()),
        }
    }
}
