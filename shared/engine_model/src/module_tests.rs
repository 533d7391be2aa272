//! The suites of module tests, and the events and reports of running them.

use crate::plan::Plan;
use crate::state::State;
use jiff::Timestamp;
use language::diagnostics::Diagnostics;
use language::module::Configuration;
use language::module::test_file::{Run, TestFile};
use language::source::Sources;
use language::variables::RootValues;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use values::address::ResourceInstance;

/// A module and its test files.
#[derive(Debug)]
pub struct TestSuite {
    /// The module under test.
    pub configuration: Arc<Configuration>,
    /// Test files in the order in which they are run.
    pub files: Vec<SuiteFile>,
}

/// One test file, with the modules and values that its runs need.
#[derive(Clone, Debug)]
pub struct SuiteFile {
    pub file: TestFile,
    /// The modules that runs test instead of the main one, by run name.
    pub modules: BTreeMap<Arc<str>, Arc<Configuration>>,
    /// Variable values from outside the file, for all its runs.
    pub values: RootValues,
}

/// The status of a run, a file or a suite. Later variants are worse, and the worst of several wins.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum TestStatus {
    /// Not started.
    #[default]
    Pending,
    /// Skipped after an error or an interrupt.
    Skip,
    /// All assertions hold.
    Pass,
    /// An assertion does not hold.
    Fail,
    /// It could not be executed, or its failures were not as expected.
    Error,
}

/// The number of runs with each status.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct TestSummary {
    /// The overall status.
    pub status: TestStatus,
    /// Runs that passed.
    pub passed: usize,
    /// Runs with a failed assertion.
    pub failed: usize,
    /// Runs that ended with an error.
    pub errored: usize,
    /// Runs that were skipped.
    pub skipped: usize,
}

impl TestSummary {
    /// Counts one more run.
    pub fn add(&mut self, status: TestStatus) {
        self.status = self.status.max(status);
        match status {
            TestStatus::Pass => self.passed += 1,
            TestStatus::Fail => self.failed += 1,
            TestStatus::Error => self.errored += 1,
            TestStatus::Skip => self.skipped += 1,
            TestStatus::Pending => {}
        }
    }
}

/// The progress of a test file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FileProgress {
    /// Its runs are starting.
    Starting,
    /// Its objects are being destroyed.
    TearingDown,
    /// It has finished.
    Complete(TestStatus),
}

/// The result of a run.
#[derive(Clone, Debug, Default)]
pub struct RunReport {
    pub status: TestStatus,
    /// Its errors and warnings.
    pub diagnostics: Diagnostics,
    /// Its plan or resulting state, in verbose mode.
    pub shown: Option<ShownResult>,
    /// How many assertions were evaluated.
    pub assertions: usize,
    /// How many assertions failed.
    pub failed_assertions: usize,
    /// When it began. `None` if it was skipped.
    pub began: Option<Timestamp>,
    /// How long it took.
    pub took: Duration,
}

impl RunReport {
    pub fn skipped() -> RunReport {
        RunReport { status: TestStatus::Skip, ..RunReport::default() }
    }

    pub fn error(diagnostics: Diagnostics) -> RunReport {
        RunReport { status: TestStatus::Error, diagnostics, ..RunReport::default() }
    }
}

/// The plan or state that a verbose report shows.
#[derive(Clone, Debug)]
pub enum ShownResult {
    Planned(Arc<Plan>),
    /// The state after an apply.
    Applied {
        state: Arc<State>,
        /// The plan, for its schemas.
        plan: Arc<Plan>,
    },
}

/// The objects that teardown could not destroy.
#[derive(Clone, Debug, Default)]
pub struct Leftovers {
    /// Objects that may still exist: instances, with the keys of deposed objects.
    pub objects: Vec<(ResourceInstance, Option<Arc<str>>)>,
    /// The teardown's errors and warnings.
    pub diagnostics: Diagnostics,
}

impl Leftovers {
    pub fn from_state(state: &State, diagnostics: Diagnostics) -> Leftovers {
        let mut objects = Vec::new();
        for (address, instance) in &state.instances {
            if address.resource.mode != values::address::ResourceMode::Managed {
                continue;
            }
            if instance.current.is_some() {
                objects.push((address.clone(), None));
            }
            let deposed = instance.deposed.keys();
            objects.extend(deposed.map(|key| (address.clone(), Some(key.to_string().into()))));
        }
        Leftovers { objects, diagnostics }
    }
}

/// Observer of tests.
pub trait TestObserver: Send + Sync {
    /// Reports a file's progress.
    fn file(&self, file: &TestFile, progress: FileProgress);
    /// A run begins.
    fn run_starting(&self, file: &TestFile, run: &Run);
    /// A run has finished or was skipped.
    fn run(&self, file: &TestFile, run: &Run, report: &RunReport, sources: &Sources);
    /// Teardown is starting for the state that this run was the last to change.
    fn run_tearing_down(&self, file: &TestFile, run: &Run);
    /// The teardown of a run's state left objects or produced diagnostics.
    fn left(&self, file: &TestFile, run: &Run, leftovers: &Leftovers, sources: &Sources);
    /// The tests were aborted, and these objects may remain.
    fn abandoned(&self, file: &TestFile, run: &Run, leftovers: &Leftovers);
}
