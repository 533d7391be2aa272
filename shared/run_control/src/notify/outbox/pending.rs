//! Gives a commit a pending status when a run begins, so that a slow plan does not look like a lost
//! webhook.

use super::progress::{EstateUpdate, Progress};
use super::slot::Position;
use super::{Outbox, Retry, tally_notifier};
use crate::notify::Report;
use crate::notify::host_update::{StatusKind, StatusUpdate};
use crate::notify::notifier::NotifyError;
use crate::notify::recipients::is_only_release;
use run_model::reference::RunReference;
use run_model::run::Run;
use run_model::status::Status;
use run_store::states::RunStateError;
use run_store::tally::EventKind;

impl Outbox {
    /// Sets the status of a preview before it is fetched. The run of a push gets its own only from
    /// [`Outbox::record_order`], because a push that does not affect the estate gets no status.
    pub(crate) async fn announce_preview(
        &self,
        run: &RunReference,
    ) -> Result<Option<NotifyError>, RunStateError> {
        let state = self.states.read_run(&run.estate, &run.run).await?;
        let progress =
            Progress { event: None, ..tally_notifier::progress(&state, EventKind::Joined) };
        // If `fetch` moves the run to a newer commit, nothing would end this commit's status.
        if progress.tallies.is_empty() || state.request.wants_latest_commit {
            return Ok(None);
        }
        let pending = self.pending_status(&state).await?;
        Ok(tally_notifier::publish(self, progress, pending, Retry::NewExecution).await.err())
    }

    /// The estate's own status, if the run has yet to plan.
    pub(super) async fn pending_status(
        &self,
        state: &Run,
    ) -> Result<Option<Box<EstateUpdate>>, RunStateError> {
        if state.request.is_undeclared
            || is_only_release(state)
            || !matches!(state.status(), Status::Requested | Status::Fetched)
        {
            return Ok(None);
        }
        tally_notifier::expect_other_previews(self, state).await?;
        let report = Report::from_run(state, String::new(), self.pages.as_deref());
        let position = Position::for_start(state);
        let status = StatusUpdate::from_report(&report, StatusKind::Estate);
        Ok(report
            .commit
            .map(|commit| Box::new(EstateUpdate { commit, position, status, section: None })))
    }
}
