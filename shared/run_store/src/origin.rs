//! Stores each run's [`Origin`], the trusted record of its request. Functions that run providers
//! can read these records, but not write them.

use crate::json_record::encode;
use crate::keys;
use crate::states::{Begun, RunStateError, RunStates, retry_for_run};
use engine_model::environment::identifiers::RunId;
use run_model::origin::Origin;
use run_model::reference::EstateReference;
use run_model::run::{Run, StoredRun};
use run_model::state::NewRun;

/// The most compare-and-swap attempts. Other attempts of `fetch` may be writing too.
const ATTEMPTS: u32 = 8;

impl RunStates {
    /// The origin of a run that is requested now.
    pub fn new_origin(&self, new: &NewRun) -> Origin {
        Origin::from_new_run(new, self.clock().seconds())
    }

    /// Stores a new run. If the request is a repeat, returns the run's existing state.
    ///
    /// # Errors
    /// If the store fails.
    pub async fn begin_run(&self, origin: Origin) -> Result<(StoredRun, Begun), RunStateError> {
        // Never add an `Origin` to an existing run: its state and any approval were written without
        // one.
        match self.stored_run(&origin.estate, &origin.run).await {
            Ok(state) => return Ok((state, Begun::Repeated)),
            Err(RunStateError::Absent { .. }) => {}
            Err(error) => return Err(error),
        }
        let key = keys::origin(&origin.estate, &origin.run)?;
        let origin = if self.create_record(&key, encode(&origin)).await? {
            origin
        } else {
            // An interrupted or concurrent request has written the origin first, so the state has
            // to be built from that one.
            self.origin(&origin.estate, &origin.run).await?.unwrap_or(origin)
        };
        self.create_state(origin).await
    }

    /// The trusted record of a run's request. `None` if none was stored.
    ///
    /// # Errors
    /// If the store fails, or the origin cannot be read.
    pub async fn origin(
        &self,
        estate: &EstateReference,
        run: &RunId,
    ) -> Result<Option<Origin>, RunStateError> {
        Ok(self.read_json(&keys::origin(estate, run)?).await?.map(|(origin, _)| origin))
    }

    /// Reads a run's state and its [`Origin`].
    pub async fn read_run(
        &self,
        estate: &EstateReference,
        run: &RunId,
    ) -> Result<Run, RunStateError> {
        let (state, origin) =
            futures::try_join!(self.stored_run(estate, run), self.origin(estate, run))?;
        Ok(state.verify(origin))
    }

    /// Like [`RunStates::read_run`], as this invocation has last seen the run. It may have been
    /// cancelled or stopped since.
    pub async fn recall_run(
        &self,
        estate: &EstateReference,
        run: &RunId,
    ) -> Result<Run, RunStateError> {
        let key = keys::origin(estate, run)?;
        let ((state, _), origin) =
            futures::try_join!(self.recall_state(estate, run), self.recall_json(&key))?;
        Ok(state.verify(origin.map(|(origin, _)| origin)))
    }

    /// Reads the [`Origin`] of a run whose state is already loaded.
    pub async fn verify(&self, state: StoredRun) -> Result<Run, RunStateError> {
        let origin = self.origin(&state.estate, &state.id).await?;
        Ok(state.verify(origin))
    }

    /// Changes the trusted record of a run's request. Functions that run providers have no
    /// permission to do this.
    pub async fn change_origin(
        &self,
        estate: &EstateReference,
        run: &RunId,
        change: impl Fn(&mut Origin) + Send + Sync,
    ) -> Result<Origin, RunStateError> {
        let key = keys::origin(estate, run)?;
        let absent = || RunStateError::Absent { run: run.clone(), estate: estate.0.to_string() };
        let attempt = || async {
            let (mut origin, version) = self.recall_json(&key).await?.ok_or_else(absent)?;
            change(&mut origin);
            self.store().put_if_version(&key, encode(&origin), &version).await?;
            Ok(origin)
        };
        retry_for_run(run, ATTEMPTS, attempt).await
    }
}
