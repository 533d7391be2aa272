//! The rules about pushes that `api`, `fetch` and `report` share.

use crate::states::{RunStateError, RunStates};
use run_model::ids::derived_id;
use run_model::ledger::Applied;
use run_model::run::StoredRun;
use run_model::state::NewRun;
use run_model::status::Status;
use run_model::title::Title;

impl RunStates {
    /// Records the run of a push, or finds the one that an earlier delivery has recorded. If that run was applied and then undone by
    /// a force push, the same push has happened a second time, and gets a new run.
    pub async fn begin_push(
        &self,
        new: NewRun,
        title: Option<Title>,
    ) -> Result<StoredRun, RunStateError> {
        let mut origin = self.new_origin(&new);
        origin.title = title;
        let (state, _) = self.begin_run(origin.clone()).await?;
        if state.status() != Status::Applied {
            return Ok(state);
        }
        let ledger = self.stored_ledger(&state.estate).await?.unwrap_or_default();
        let is_undone = |applied: &Applied| applied.run != state.id && ledger.planned == new.before;
        let Some(applied) = ledger.applied.clone().filter(is_undone) else { return Ok(state) };
        origin.run = derived_id(&[new.run.as_str(), applied.run.as_str()]);
        Ok(self.begin_run(origin).await?.0)
    }
}
