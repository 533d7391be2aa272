//! The interface for recipients of run reports.

use super::Report;
use super::host_update::{HostUpdate, StatusKind, pull_request};
use super::sweep_report::SweepReport;
use async_trait::async_trait;
use run_model::host_error::HostError;
use std::sync::Arc;
use vcs::host::RepositoryHost;

/// A notification was not delivered. This does not affect the run.
#[derive(Debug, thiserror::Error)]
#[error("cannot notify {to}: {problem}")]
pub struct NotifyError {
    /// The recipient.
    pub to: String,
    /// The reason.
    pub problem: String,
}

/// A recipient of run reports.
#[async_trait]
pub trait Notifier: Send + Sync {
    /// Sends a run's report. Sending the same report again has no further effect.
    ///
    /// # Errors
    /// If it was not delivered.
    async fn notify(&self, report: &Report) -> Result<(), NotifyError>;

    /// Sends a drift scan's report. Sending it again has no further effect.
    ///
    /// # Errors
    /// If it was not delivered.
    async fn notify_of_sweep(&self, report: &SweepReport) -> Result<(), NotifyError>;
}

/// Writes a run's commit status and pull request comment directly to the git host, in a single
/// attempt. Use [`Outbox`](super::Outbox) for retries, and to keep an older report from overwriting
/// a newer one.
pub struct HostNotifier(pub Arc<dyn RepositoryHost>);

impl HostNotifier {
    async fn write_comment(&self, update: &HostUpdate) -> Result<(), HostError> {
        let Some(comment) = &update.comment else { return Ok(()) };
        let Some(number) = pull_request(&*self.0, &update.commit).await? else { return Ok(()) };
        comment.write(&*self.0, number).await
    }
}

#[async_trait]
impl Notifier for HostNotifier {
    async fn notify(&self, report: &Report) -> Result<(), NotifyError> {
        let Some(update) = HostUpdate::from_report(report, StatusKind::Plan) else { return Ok(()) };
        let status = update.status.write(&*self.0, &update.commit).await;
        let comment = self.write_comment(&update).await;
        status.and(comment).map_err(|error| NotifyError {
            to: update.commit.repository.clone(),
            problem: error.to_string(),
        })
    }

    async fn notify_of_sweep(&self, _report: &SweepReport) -> Result<(), NotifyError> {
        // Drift does not belong to a commit, so nothing is sent to the host.
        Ok(())
    }
}
