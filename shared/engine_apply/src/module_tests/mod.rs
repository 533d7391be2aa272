//! Runs module tests (`plumb test`) on an in-memory state, and destroys what they created.

mod cleanup;
mod doubles;
mod execution;
mod expectations;
mod file_scope;
mod states;
mod variables;

use engine_model::environment::Environment;
use engine_model::environment::stop::{Stop, StopLevel};
use engine_model::module_tests::{
    FileProgress, RunReport, SuiteFile, TestObserver, TestStatus, TestSuite, TestSummary,
};
use language::diagnostics::{Diagnostic, Diagnostics};
use states::States;

/// Warnings for overrides whose targets do not exist.
pub fn superfluous_overrides(suite: &TestSuite) -> Diagnostics {
    suite
        .files
        .iter()
        .flat_map(|file| doubles::without_target(&suite.configuration, file))
        .collect()
}

/// Runs test suites.
pub struct Tester {
    environment: Environment,
    interrupt: Stop,
    /// Whether reports include the plan or the state.
    verbose: bool,
}

impl Tester {
    /// The first request on `interrupt` skips the remaining runs, and the second aborts at once.
    /// The environment's hooks are not called.
    pub fn new(environment: Environment, interrupt: Stop, verbose: bool) -> Tester {
        let environment = Environment { hooks: Vec::new(), ..environment };
        Tester { environment, interrupt, verbose }
    }

    /// Runs all files.
    pub async fn run(&self, suite: &TestSuite, observer: &dyn TestObserver) -> TestSummary {
        let mut summary = TestSummary { status: TestStatus::Pass, ..TestSummary::default() };
        for file in &suite.files {
            if self.is_aborted() {
                break;
            }
            let status = self.file(suite, file, &mut summary, observer).await;
            summary.status = summary.status.max(status);
        }
        summary
    }

    async fn file(
        &self,
        suite: &TestSuite,
        file: &SuiteFile,
        summary: &mut TestSummary,
        observer: &dyn TestObserver,
    ) -> TestStatus {
        // A file without runs passes.
        let mut status =
            if file.file.runs.is_empty() { TestStatus::Pass } else { TestStatus::Pending };
        let mut states = States::default();
        let mut file = file.clone();
        let mock_errors =
            file_scope::evaluate_mocks(&mut file.file, &self.environment, &suite.configuration);
        let file = &file;
        observer.file(&file.file, FileProgress::Starting);
        for (index, run) in file.file.runs.iter().enumerate() {
            if self.is_aborted() {
                break;
            }
            let begun = self.environment.clock.now();
            let started = self.environment.clock.elapsed();
            let mut report = if status == TestStatus::Error || self.interrupt.is_stopping() {
                RunReport::skipped()
            } else if mock_errors.has_errors() {
                RunReport::error(mock_errors.clone())
            } else {
                observer.run_starting(&file.file, run);
                let execution = execution::Execution { tester: self, suite, file, run, index };
                execution.carry_out(&mut states).await
            };
            if self.is_aborted() {
                report = RunReport::error(given_up().into());
            }
            if report.status != TestStatus::Skip {
                report.began = Some(begun);
                report.took = self.environment.clock.elapsed().saturating_sub(started);
            }
            status = status.max(report.status);
            summary.add(report.status);
            observer.run(&file.file, run, &report, &suite.configuration.sources);
        }
        if self.is_aborted() {
            cleanup::report_leftovers(file, &states, observer);
            return TestStatus::Error;
        }
        observer.file(&file.file, FileProgress::TearingDown);
        if !cleanup::tear_down(self, suite, file, &states, observer).await {
            status = TestStatus::Error;
        }
        observer.file(&file.file, FileProgress::Complete(status));
        status
    }

    fn is_aborted(&self) -> bool {
        self.interrupt.level() == StopLevel::Hard
    }

    /// Runs work that only a second interrupt stops.
    async fn supervised<T>(&self, stop: &Stop, work: impl Future<Output = T>) -> T {
        let mut work = std::pin::pin!(work);
        tokio::select! {
            biased;
            result = &mut work => return result,
            () = self.interrupt.reached(StopLevel::Hard) => {}
        }
        // Pass on both interrupts, so that the work is aborted.
        stop.request();
        stop.request();
        work.await
    }
}

fn given_up() -> Diagnostic {
    Diagnostic::error(
        "Test interrupted",
        "The test operation could not be completed due to an interrupt signal. Please read the remaining diagnostics carefully for any sign of failed state cleanup or dangling resources.",
    )
}
