//! The interface for recipients of run reports.

use super::Report;
use super::sweep_report::SweepReport;
use async_trait::async_trait;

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
