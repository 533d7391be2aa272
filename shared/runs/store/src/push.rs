//! The rules about pushes that `api`, `fetch` and `report` share.

use crate::ledger::branch::Branch;
use crate::states::{RunStateError, RunStates};
use run_model::author::Author;
use run_model::ids::repetition_of;
use run_model::reconcile::is_due;
use run_model::reference::Mode;
use run_model::run::StoredRun;
use run_model::source::RunSource;
use run_model::state::NewRun;
use run_model::title::Title;

impl RunStates {
    /// Records the run of a push, or finds the one that an earlier delivery has recorded. If the branch makes the same move a second
    /// time, that is a new push, and gets a new run.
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
        let (RunSource::Commit(commit), Mode::Deploy) = (&push.source, push.mode) else {
            return Ok(false);
        };
        let Some(ledger) = self.stored_ledger(&push.estate).await? else { return Ok(false) };
        if !is_due(&ledger, &commit.sha) {
            return Ok(false);
        }
        // The deployment has either just read the commit from the branch, or last saw the branch where the push begins.
        Ok(push.author == Author::Schedule
            || ledger.planned == push.before
            || self.branch_progress(&Branch::of(commit)).await?.map(|it| it.seen) == push.before)
    }
}
