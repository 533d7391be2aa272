//! The rules about pushes that `api`, `fetch` and `report` share.

use crate::history::branch::Branch;
use crate::states::{RunStateError, RunStates};
use run_model::ids::repetition_of;
use run_model::run::StoredRun;
use run_model::source::RunSource;
use run_model::state::NewRun;
use run_model::title::Title;

impl RunStates {
    /// Records the run of a push, or finds the one that an earlier delivery has recorded. If the
    /// branch makes the same move a second time, that is a new push, and gets a new run.
    pub async fn begin_push(
        &self,
        new: NewRun,
        title: Option<Title>,
    ) -> Result<StoredRun, RunStateError> {
        let mut origin = self.new_origin(&new);
        origin.title = title;
        let (mut state, _) = self.begin_run(origin.clone()).await?;
        if state.status().is_final() && self.has_happened_again(&new).await? {
            while state.status().is_final() {
                origin.run = repetition_of(&origin.run);
                state = self.begin_run(origin.clone()).await?.0;
            }
        }
        Ok(state)
    }

    /// Whether a push that has had a run needs another, unlike a repeated delivery.
    async fn has_happened_again(&self, push: &NewRun) -> Result<bool, RunStateError> {
        let RunSource::Commit(commit) = &push.source else {
            return Ok(false);
        };
        let log = self.branch_log(&Branch::from_commit(commit)).await?;
        Ok(log.is_some_and(|log| Some(log.head()) == push.before.as_deref()))
    }
}
