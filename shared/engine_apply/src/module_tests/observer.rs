//! The events and reports of running tests.

use super::TestStatus;
use engine_model::plan::Plan;
use engine_model::state::State;
use jiff::Timestamp;
use language::diagnostics::Diagnostics;
use language::module::test_file::{Run, TestFile};
use language::source::Sources;
use std::sync::Arc;
use std::time::Duration;
use values::address::ResourceInstance;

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
    pub(super) fn skipped() -> RunReport {
        RunReport { status: TestStatus::Skip, ..RunReport::default() }
    }

    pub(super) fn error(diagnostics: Diagnostics) -> RunReport {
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
    pub(super) fn from_state(state: &State, diagnostics: Diagnostics) -> Leftovers {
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
