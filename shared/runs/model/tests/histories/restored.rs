//! Staging restores a missed push, and loses it again without a complete rollback.

use crate::merges::{apply, plan, push};
use engine_model::record_format::key::EstateName;
use run_model::branch_log::BranchLog;
use run_model::ledger::{Ending, Event, Ledger, Outcome};
use run_model::reference::EstateReference;

#[test]
fn an_empty_or_half_failed_rollback_takes_back_the_restoring_commit() {
    let counts = [Outcome::Failed, Outcome::Unchanged, Outcome::PartlyApplied].map(|outcome| {
        let log = &mut BranchLog::starting_at("start");
        let mut staging = Ledger::default();
        let mut production = Ledger::default();
        apply(&mut staging, "staging", log, "start");
        apply(&mut production, "production", log, "start");
        push(log, "both", &["staging", "production"]);
        for commit in ["revert", "restore"] {
            push(log, commit, &["staging"]);
            apply(&mut staging, "staging", log, commit);
        }
        let run = &plan(&mut staging, "staging", log, "revert");
        let ending = Ending { outcome, was_stopped: false, approved: None, now: 0 };
        staging.handle(&Event::Ended { run, ending });

        let run = &plan(&mut production, "production", log, "restore");
        let name = EstateReference(EstateName::new("staging").unwrap());
        let earlier = &[(name.clone(), staging.clone())].into();
        production.handle(&Event::StagesRead { run, earlier });
        production.doubts(run, &name, &staging).iter().any(|doubt| doubt.head == "restore")
    });
    assert_eq!(counts, [true, false, false]);
}
