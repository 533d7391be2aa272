//! Finds a run's estate from the run's id.

use super::stored;
use crate::keys;
use crate::states::{RunStateError, RunStates};
use engine_model::environment::identifiers::RunId;
use futures::future::try_join_all;
use records::{StoreError, Version};
use run_model::reference::EstateReference;
use run_model::run::StoredRun;

/// The most estates that are searched for a run that is missing from the index of run IDs.
const SEARCHED: usize = 200;
const AT_ONCE: usize = 20;

impl RunStates {
    pub(super) async fn index_run_id(&self, state: &StoredRun) -> Result<(), StoreError> {
        let key = keys::estate_of_run(&state.id)?;
        stored::write(self.store(), &key, &state.estate, &Version::absent()).await.map(drop)
    }

    /// The indexed runs of all estates whose IDs start with `prefix`.
    pub async fn runs_starting_with(&self, prefix: &str) -> Result<Vec<RunId>, RunStateError> {
        let index = keys::estates_of_runs();
        let entries = self.store().list(&format!("{index}{prefix}")).await?;
        let names = entries.iter().filter_map(|entry| entry.key.as_str().strip_prefix(&index));
        Ok(names.filter_map(|name| name.strip_suffix(".json")).map(RunId::from_stored).collect())
    }

    /// The estate of a run, if the index has it.
    pub async fn estate_of(&self, run: &RunId) -> Result<Option<EstateReference>, RunStateError> {
        Ok(stored::read(self.store(), &keys::estate_of_run(run)?).await?.0)
    }

    /// Searches estates for a run that the index lacks.
    pub async fn search_for_run(
        &self,
        run: &RunId,
        candidates: &[EstateReference],
    ) -> Result<Option<EstateReference>, RunStateError> {
        for estates in candidates.chunks(AT_ONCE).take(SEARCHED / AT_ONCE) {
            let reads = try_join_all(estates.iter().map(|estate| async move {
                match self.stored_run(estate, run).await {
                    Err(RunStateError::Absent { .. }) => Ok(None),
                    read => read.map(|state| Some(state.estate)),
                }
            }));
            if let Some(estate) = reads.await?.into_iter().flatten().next() {
                return Ok(Some(estate));
            }
        }
        Ok(None)
    }
}
