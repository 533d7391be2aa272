//! How much a step had to do, for metrics.

use std::cell::Cell;

/// What one step worked on.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Workload {
    /// Resource instances that it planned, whether they change or not.
    pub resources: usize,
    /// Calls to the store of the estate's records; a listing of several pages is one.
    pub store_trips: u64,
}

tokio::task_local! {
    static WORKLOAD: Cell<Workload>;
}

/// Does a step, and says what it worked on, however it ends.
pub async fn measured<T>(step: impl Future<Output = T>) -> (T, Workload) {
    WORKLOAD.scope(Cell::default(), async { (step.await, WORKLOAD.with(Cell::get)) }).await
}

/// Adds to the workload of the step that calls this, where somebody measures it.
pub(super) fn note(change: impl FnOnce(Workload) -> Workload) {
    let _ = WORKLOAD.try_with(|workload| workload.update(change));
}
