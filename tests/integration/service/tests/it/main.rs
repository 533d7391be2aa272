//! Stories of the whole service, in one process.

#![expect(clippy::unwrap_used, reason = "what a test cannot do without may panic")]

mod api;
mod day;
mod events;
mod functions;
mod generated;
mod identity;
mod planned;
mod policy;
mod reports;
mod steps;
mod stopped_runs;

use run_model::run::{Run, StoredRun};

/// A folder for a store, in memory if possible: stores sync every write, and a busy disk stalls
/// them.
fn store_folder() -> tempfile::TempDir {
    // Without a prefix the path is as long as one in /tmp, so messages wrap at the same words.
    let in_memory = tempfile::Builder::new().prefix("").tempdir_in("/dev/shm");
    in_memory.or_else(|_| tempfile::tempdir()).unwrap()
}

/// The run exactly as its state describes it, without reading its origin.
fn as_run(state: &StoredRun) -> Run {
    state.clone().verify(None)
}
