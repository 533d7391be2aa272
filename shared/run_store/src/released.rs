//! The released methods of [`RunStates`] that take or return the stored form of a state. They
//! cannot live in the facade, because only this crate can add methods. Working code does not call
//! them, which `clippy.toml` enforces.

use crate::states::{Begun, RunStateError, RunStates};
use engine_model::environment::identifiers::RunId;
use run_model::origin::Origin;
use run_model::reference::EstateReference;
use run_model::run::StoredRun;
use run_model::state::{NewRun, RunState};

impl RunStates {
    /// Starts a run. If the request is a repeat, returns the run's existing state.
    ///
    /// # Errors
    /// If the store fails.
    pub async fn begin(&self, new: NewRun) -> Result<(RunState, Begun), RunStateError> {
        let (run, begun) = self.begin_run(self.new_origin(&new)).await?;
        Ok((RunState::from(&run), begun))
    }

    /// Like [`RunStates::begin`], with an origin that the caller has completed.
    ///
    /// # Errors
    /// If the store fails.
    pub async fn begin_with(&self, origin: Origin) -> Result<(RunState, Begun), RunStateError> {
        let (run, begun) = self.begin_run(origin).await?;
        Ok((RunState::from(&run), begun))
    }

    /// The state of a run.
    ///
    /// # Errors
    /// If the run does not exist, its state cannot be decoded, or the store fails.
    pub async fn read(
        &self,
        estate: &EstateReference,
        run: &RunId,
    ) -> Result<RunState, RunStateError> {
        Ok(RunState::from(&self.stored_run(estate, run).await?))
    }

    /// Updates the state of a run that has not ended. `change` may be called several times.
    ///
    /// # Errors
    /// If the run has ended ([`RunStateError::Ended`]) or does not exist, or the store fails.
    pub async fn change(
        &self,
        estate: &EstateReference,
        run: &RunId,
        change: impl Fn(&mut RunState) + Send + Sync,
    ) -> Result<RunState, RunStateError> {
        let change = |run: &mut StoredRun| {
            let mut state = RunState::from(&*run);
            change(&mut state);
            *run = state.into();
        };
        Ok(RunState::from(&self.change_run(estate, run, change).await?))
    }

    /// The newest runs of an estate, newest first.
    ///
    /// # Errors
    /// If the store fails or a state cannot be read.
    pub async fn newest(
        &self,
        estate: &EstateReference,
        limit: usize,
    ) -> Result<Vec<RunState>, RunStateError> {
        Ok(self.newest_runs(estate, limit).await?.iter().map(RunState::from).collect())
    }

    /// The newest runs of an estate, newest first, up to and including the first for which
    /// `is_last` is true.
    ///
    /// # Errors
    /// As [`RunStates::newest`].
    pub async fn newest_until(
        &self,
        estate: &EstateReference,
        limit: usize,
        is_last: impl Fn(&RunState) -> bool + Send + Sync,
    ) -> Result<Vec<RunState>, RunStateError> {
        let runs = self.newest_runs_until(estate, limit, |run| is_last(&run.into())).await?;
        Ok(runs.iter().map(RunState::from).collect())
    }

    /// Reads a run's state and passes it through [`RunStates::verified`].
    ///
    /// # Errors
    /// As [`RunStates::read`] and [`RunStates::verified`].
    pub async fn read_verified(
        &self,
        estate: &EstateReference,
        run: &RunId,
    ) -> Result<RunState, RunStateError> {
        Ok(RunState::from(&self.read_with_rendering(estate, run).await?))
    }

    /// Makes a run's state safe to show to an approver. The source and authors are taken from its
    /// trusted `Origin`, and the plan's digest, counts and text from its rendering. A run without
    /// an `Origin` keeps its stored values.
    ///
    /// # Errors
    /// If the store fails, or a record cannot be read.
    pub async fn verified(&self, state: RunState) -> Result<RunState, RunStateError> {
        Ok(RunState::from(&self.with_rendering(state.into()).await?))
    }
}
