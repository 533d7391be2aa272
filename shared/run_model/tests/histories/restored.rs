//! Staging applies a push, and loses it again without a complete rollback.

use crate::merges::{apply, held_for, plan, push};
use run_model::branch_log::BranchLog;
use run_model::hold::Problem;
use run_model::ledger::{Ending, Event, Ledger, Outcome};

#[test]
fn an_empty_or_half_failed_rollback_holds_the_next_stage() {
    for (outcome, is_held) in
        [(Outcome::Failed, false), (Outcome::Unchanged, true), (Outcome::PartlyApplied, true)]
    {
        let log = &mut BranchLog::starting_at("start");
        let mut staging = Ledger::default();
        let mut production = Ledger::default();
        apply(&mut staging, "staging", log, "start");
        apply(&mut production, "production", log, "start");
        for commit in ["first", "second"] {
            push(log, commit, &["staging", "production"]);
            apply(&mut staging, "staging", log, commit);
        }
        let run = &plan(&mut staging, "staging", log, "first");
        let ending =
            Ending { outcome, was_stopped: false, has_follow_up: false, approved: None, now: 0 };
        staging.handle(&Event::Ended { run, ending });

        let run = &plan(&mut production, "production", log, "second");
        let expected = Vec::from_iter(is_held.then(|| ("second".to_owned(), Problem::RolledBack)));
        assert_eq!(held_for(run, &production, staging), expected, "{outcome:?}");
    }
}
