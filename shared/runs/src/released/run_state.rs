//! The released functions that take the stored form of a run's state, where the working ones take a
//! [`Run`].

use run_model::run::{Run, StoredRun};
use run_model::state::RunState;
use run_store::approval::Approval;
use views::run_report::{RunReport, StepReport};

/// The run exactly as the caller's state describes it.
pub(crate) fn as_run(state: &RunState) -> Run {
    StoredRun::from(state.clone()).verify(None)
}

/// Says why a run is blocked, what it waits for, or why it started by itself.
pub fn explanation(state: &RunState) -> Option<String> {
    run_model::explanation::explanation(&as_run(state))
}

/// The report of a run. `api` is the address of the deployment's API, if it has one.
pub fn run_report(
    state: &RunState,
    approval: Option<&Approval>,
    parts: Vec<StepReport>,
    api: Option<&str>,
) -> RunReport {
    run_control::notify::run_report(&as_run(state), approval, parts, api)
}
