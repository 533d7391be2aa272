//! Stands in for a plan, in tests that need the files of an estate to be known.

use run_model::reference::EstateReference;
use run_model::used_paths::PlanUsage;
use run_store::ledger::used_paths::{self, Usage};
use run_store::states::RunStates;
use std::path::PathBuf;

/// Records that a commit was planned, and has used these paths besides those that `fetch` has found.
pub(crate) async fn record(states: &RunStates, estate: &str, commit: &str, paths: &[&str]) {
    let planned = |usage: &mut Usage| {
        let paths = paths.iter().map(PathBuf::from).collect();
        usage.expect_plan(commit, None);
        usage.add(commit, PlanUsage { paths, is_complete: true });
    };
    let estate = EstateReference::try_from(estate.to_owned()).unwrap();
    used_paths::change(states, &estate, planned).await.unwrap();
}
