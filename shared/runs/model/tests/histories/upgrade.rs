//! Release a992cdf4 noted no missed pushes, and stored no files of a push.

use engine_model::environment::identifiers::RunId;
use run_model::ledger::released::{Related, ReleasedLedger};
use run_model::ledger::{DoubtedFiles, Event, Ledger};
use run_model::reference::EstateReference;
use run_model::run_facts::{RunFacts, Scope, Trigger};
use serde_json::{Value, json};

fn upgraded(stored: Value) -> Ledger {
    serde_json::from_value::<ReleasedLedger>(stored)
        .expect("a released ledger")
        .upgrade(&Related::default())
}

#[test]
fn a_push_that_no_run_has_judged_passes_only_if_staging_applied_it_or_has_its_files() {
    let estate = EstateReference::try_from("staging".to_owned()).unwrap();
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
        let mut production = upgraded(json!({
            "format": 2, "head": "b", "planned": "b", "applied": {"commit": "a", "run": "q"},
            "unapplied": [{"run": "r", "source": {"commit": "b"}, "authors": ["ada"]}],
        }));
        let staging = upgraded(json!({
            "format": 2, "head": "c", "planned": "c", "applied": {"commit": "c", "run": "s"},
            "outcomes": [["b", outcome], ["c", "unchanged"]],
        }));
        let earlier = &[(estate.clone(), staging.clone().abridged())].into();
        production.handle(&Event::StagesRead { run, earlier });
        assert_eq!(production.missed_by(run, &estate).is_empty(), passes);
        for doubt in production.doubts(run, &estate, &staging) {
            assert_eq!([&*doubt.base, &*doubt.head], ["b", "c"]);
            assert_eq!(doubt.files, DoubtedFiles::ChangedSince("a".into()));
            production.handle(&Event::DoubtResolved(&doubt));
        }
        production.handle(&Event::StagesRead { run, earlier });
        assert!(production.missed_by(run, &estate).is_empty());
    }
}
