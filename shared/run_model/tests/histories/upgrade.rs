//! Release a992cdf4 noted no missed pushes, and stored no files of a push.

use crate::merges::held_for;
use engine_model::environment::identifiers::RunId;
use run_model::ledger::Ledger;
use run_model::ledger::released::{Related, ReleasedLedger, StageNotes};
use run_model::run_facts::{RunFacts, Scope, Trigger};
use serde_json::{Value, json};

fn upgraded(stored: Value) -> Ledger {
    serde_json::from_value::<ReleasedLedger>(stored)
        .expect("a released ledger")
        .upgrade(&Related::default())
}

#[test]
fn a_push_that_no_run_has_judged_passes_only_if_staging_applied_it() {
    let run = &RunFacts {
        id: RunId::from_stored("r"),
        commit: Some("b".into()),
        scope: Scope::Full,
        applies_targets: false,
        trigger: Trigger::Push,
        authors: [].into(),
        rollback: None,
        planned_by: None,
        requested: 0,
    };
    for (outcome, passes) in [("applied", true), ("refused", false)] {
        let production = upgraded(json!({
            "format": 2, "head": "b", "planned": "b", "applied": {"commit": "a", "run": "q"},
            "unapplied": [{"run": "r", "source": {"commit": "b"}, "authors": ["ada"]}],
        }));
        let staging = upgraded(json!({
            "format": 2, "head": "c", "planned": "c", "applied": {"commit": "c", "run": "s"},
            "outcomes": [["b", outcome], ["c", "unchanged"]],
        }));
        let causes = held_for(run, &production, staging.abridged());
        assert_eq!(causes.is_empty(), passes, "{causes:?}");
    }
}

#[test]
fn a_hold_names_the_commit_that_was_applied_after_its_rollback() {
    let reason = json!({"kind": "rolled_back", "to": "a"});
    let hold = json!({"reason": reason, "since": 1, "last": 0, "earlier_runs": []});
    let applied = json!({"commit": "b", "run": "q"});
    let stored =
        json!({"format": 2, "head": "c", "planned": "c", "applied": applied, "hold": hold});
    assert_eq!(upgraded(stored).intended_commit(), Some("b"));

    let stored = json!({"applied": applied, "hold": hold});
    let mut ledger: Ledger = serde_json::from_value(stored).expect("a ledger of format 3");
    StageNotes::default().upgrade(&mut ledger, None);
    assert_eq!(ledger.intended_commit(), Some("b"));
}
