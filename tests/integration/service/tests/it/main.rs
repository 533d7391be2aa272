//! Tests of the hosted service, through its public interface.

#![expect(clippy::unwrap_used, reason = "what a test cannot do without may panic")]
#![allow(clippy::disallowed_methods, reason = "tests read and forge the stored form of runs")]

mod api;
mod day;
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
mod reference;
mod reports;
mod retries;
mod run_states;
mod statuses;
mod steps;
mod stopped_runs;
mod template;
mod trial;

/// A folder for a store, in memory if possible: stores sync every write, and a busy disk stalls
/// them.
fn store_folder() -> tempfile::TempDir {
    // Without a prefix the path is as long as one in /tmp, so messages wrap at the same words.
    let in_memory = tempfile::Builder::new().prefix("").tempdir_in("/dev/shm");
    in_memory.or_else(|_| tempfile::tempdir()).unwrap()
}

/// Fails if a file of the repository differs from what was generated for it. With
/// `UPDATE_GENERATED`, writes the file instead.
fn assert_is_generated(name: &str, generated: &str) {
    let path = format!("{}/../../../{name}", env!("CARGO_MANIFEST_DIR"));
    if std::fs::read_to_string(&path).unwrap_or_default() != generated {
        assert!(
            std::env::var_os("UPDATE_GENERATED").is_some(),
            "{name} is out of date; run this test with UPDATE_GENERATED=1"
        );
        std::fs::write(path, generated).unwrap();
    }
}

use run_model::run::{Run, StoredRun};
use run_model::state::RunState;

/// The run exactly as a state describes it, without reading its origin.
fn as_run(state: &RunState) -> Run {
    StoredRun::from(state.clone()).verify(None)
}
