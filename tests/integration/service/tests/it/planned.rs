//! Stands in for a plan, in tests that need the files of an estate to be known.

use engine_model::environment::identifiers::RunId;
use run_model::ledger::{Ending, Event, Ledger, Outcome};
use run_model::reference::EstateReference;
use run_model::run_facts::{RunFacts, Scope, Trigger};
use run_model::used_paths::PlanUsage;
use run_store::states::RunStates;
use std::path::PathBuf;

/// Records that a commit was planned, and has used these paths besides those that `fetch` has
/// found.
pub(crate) async fn record(states: &RunStates, estate: &str, commit: &str, paths: &[&str]) {
    let paths = paths.iter().map(PathBuf::from).collect();
    let usage = &PlanUsage { paths, read: None, is_complete: true };
    let run = &RunFacts {
        id: RunId::from_stored("planned"),
        commit: Some(commit.to_owned()),
        scope: Scope::Full,
        applies_targets: false,
        trigger: Trigger::Request,
        authors: [].into(),
        rollback: None,
        planned_by: None,
        requested: 0,
    };
    let ending = Ending {
        outcome: Outcome::Skipped,
        was_stopped: false,
        has_follow_up: false,
        approved: None,
        now: 0,
    };
    let plan = |ledger: &mut Ledger| {
        ledger.handle(&Event::Entered(run));
        ledger.handle(&Event::Planned { run: &run.id, usage });
        ledger.handle(&Event::Ended { run, ending });
    };
    let estate = EstateReference::try_from(estate.to_owned()).unwrap();
    states.change_ledger_of(&estate, None, plan).await.unwrap();
}
