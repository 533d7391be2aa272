//! Release a992cdf4 noted no missed pushes, and stored no files of a push.

use crate::merges::held_for;
use engine_model::environment::identifiers::RunId;
use run_model::ledger::Ledger;
use run_model::ledger::released::{Related, ReleasedLedger};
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
