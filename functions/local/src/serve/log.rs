//! The server's log: one line for each event of a run.

use crate::reporter::Reporter;
use records::StoreError;
use state_machine::ExecutionObserver;
use std::sync::Arc;

/// Prints log lines to standard output.
pub(crate) struct Log(pub(crate) Arc<Reporter>);

impl Log {
    pub(crate) fn line(&self, text: &str) {
        self.0.print(&format!("{text}\n"));
    }

    /// Logs a line about a run.
    pub(super) fn for_run(&self, estate: &str, run: &str, text: &str) {
        self.line(&format!("{estate} {run}: {text}"));
    }
}

impl ExecutionObserver for Log {
    fn entered(&self, execution: &str, state: &str) {
        tracing::debug!("{execution} enters {state}");
    }

    fn troubled(&self, execution: &str, error: &StoreError) {
        self.line(&format!("{execution}: {error}; retrying"));
    }
}
