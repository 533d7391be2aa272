//! The server's log: one line for each event of a run.

use crate::reporter::Reporter;
use records::StoreError;
use run_control::dispatch::CHECK_BRANCHES;
use run_model::runner::Runner;
use run_step::logging::Subject;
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

    /// Logs the start of a step, as Lambda does. The check of branches repeats too often for that.
    pub(super) fn started(&self, subject: &Subject, runner: &Runner) {
        let Subject { step, estate, run, .. } = subject;
        if *step != CHECK_BRANCHES {
            let names: Vec<&str> =
                [estate, run].into_iter().flatten().map(String::as_str).collect();
            let place = if runner.compute.is_long() { ", on the long runner" } else { "" };
            self.line(&format!("{}: {step}{place}", names.join(" ")));
        }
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
