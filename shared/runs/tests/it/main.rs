//! Tests of the hosted service, through its public interface.

#![expect(clippy::unwrap_used, reason = "what a test cannot do without may panic")]
#![allow(clippy::disallowed_methods, reason = "tests read and forge the stored form of runs")]

mod api;
mod definition;
mod deployment;
mod deployment_patterns;
mod events;
mod identity;
mod lifecycle;
mod order;
mod parse_cache;
mod planned;
mod policy;
mod provider_mirror;
mod released_api;
mod reports;
mod retries;
mod run_states;
mod steps;
mod stopped_runs;
mod template;
mod trial;

/// A folder for a store, in memory if possible: stores sync every write, and a busy disk stalls them.
fn store_folder() -> tempfile::TempDir {
    // Without a prefix the path is as long as one in /tmp, so messages wrap at the same words.
    let in_memory = tempfile::Builder::new().prefix("").tempdir_in("/dev/shm");
    in_memory.or_else(|_| tempfile::tempdir()).unwrap()
}

use run_model::run::{Run, StoredRun};
use run_model::state::RunState;

/// The run exactly as a state describes it, without reading its origin.
fn as_run(state: &RunState) -> Run {
    StoredRun::from(state.clone()).verify(None)
}
