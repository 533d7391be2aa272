//! Measures a step's workload, for metrics.

use std::cell::Cell;

/// The workload of one step.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Workload {
    /// Resource instances that it planned, whether they change or not.
    pub resources: usize,
    /// Calls to the estate's record store. A listing counts once, however many pages it has.
    pub store_trips: u64,
}

tokio::task_local! {
static WORKLOAD: Cell<Workload>;
}

/// Runs a step and returns its result with its workload, even if it fails.
pub async fn measured<T>(step: impl Future<Output = T>) -> (T, Workload) {
    WORKLOAD.scope(Cell::default(), async { (step.await, WORKLOAD.with(Cell::get)) }).await
}

/// Updates the current step's workload. Does nothing outside [`measured`].
pub fn note(change: impl FnOnce(Workload) -> Workload) {
    #[expect(clippy::let_underscore_must_use, reason = "no step is being measured")]
    let _ = WORKLOAD.try_with(|workload| workload.update(change));
}
