//! Estates that have only a part of a commit, or of its rollback.

use crate::merges::{apply, plan, plan_at, push};
use engine_model::environment::identifiers::RunId;
use engine_model::record_format::key::EstateName;
use run_model::branch_log::{BranchLog, CommitPosition};
use run_model::hold::Push;
use run_model::ledger::{Ending, Event, Ledger, Outcome};
use run_model::order::{Cause, Reason, Rollout, UpstreamRun};
use run_model::reference::EstateReference;
use run_model::run_facts::{RunFacts, Scope, Trigger};

const COMMITS: [&str; 3] = ["good", "harmless", "bad"];

fn plan_older(ledger: &mut Ledger, log: &BranchLog, commit: &str) -> RunFacts {
    let later = COMMITS.into_iter().skip_while(|other| *other != commit).skip(1);
    let position = CommitPosition { later: later.map(str::to_owned).collect(), within: None };
    plan_at(ledger, "app", log, commit, position)
}

fn end(ledger: &mut Ledger, run: &RunFacts, outcome: Outcome) {
    let ending =
        Ending { outcome, was_stopped: false, has_follow_up: false, approved: None, now: 0 };
    ledger.handle(&Event::Ended { run, ending });
}

/// Pushes each of the commits, whose runs have these outcomes.
fn after_pushes(outcomes: [Outcome; 3]) -> (BranchLog, Ledger) {
    let mut log = BranchLog::starting_at("start");
    let mut ledger = Ledger::default();
    apply(&mut ledger, "app", &log, "start");
    for (commit, outcome) in COMMITS.into_iter().zip(outcomes) {
        push(&mut log, commit, &["app"]);
        let run = plan(&mut ledger, "app", &log, commit);
        end(&mut ledger, &run, outcome);
    }
    (log, ledger)
}

/// An upstream estate changes an output, and the run that would bring it fails.
fn miss_outputs(ledger: &mut Ledger, earlier: RunFacts) {
    let id = RunId::from_stored("upstream");
    let estate = EstateReference(EstateName::new("net").expect("a valid name"));
    let after = UpstreamRun::new(estate, id.clone(), Rollout::for_single_run(&id));
    let cause = &Cause::new(Reason::OutputsChanged, after, [].into());
    ledger.handle(&Event::OutputsChanged { cause, pushes: &[Push::Outputs(id)] });
    let run = RunFacts { id: RunId::from_stored("outputs"), trigger: Trigger::Upstream, ..earlier };
    end(ledger, &run, Outcome::Failed);
}

#[test]
fn the_advice_finishes_half_a_rollback() {
    for bad_outcome in [Outcome::Applied, Outcome::PartlyApplied] {
        for is_followed_by_apply in [false, true] {
            let (log, ledger) = &mut after_pushes([Outcome::Failed, Outcome::Failed, bad_outcome]);
            let rollback = plan_older(ledger, log, "good");
            end(ledger, &rollback, Outcome::PartlyApplied);
            if is_followed_by_apply {
                let run = plan_older(ledger, log, "harmless");
                end(ledger, &run, Outcome::Applied);
            }

            miss_outputs(ledger, rollback);
            let expected = if is_followed_by_apply { "harmless" } else { "good" };
            assert_eq!(ledger.commit_lacking_outputs(), Some(expected), "{bad_outcome:?}");
            assert_eq!(ledger.intended_commit(), Some(expected));
            assert_eq!(ledger.hold().rolled_back_to(), Some(expected));
        }
    }
}

#[test]
fn undoing_a_targeted_apply_is_a_rollback() {
    let cases = [
        (true, Outcome::Applied, Some("harmless")),
        (true, Outcome::Failed, None),
        (false, Outcome::Applied, None),
    ];
    for (applies_targets, outcome, undone) in cases {
        let (log, ledger) = &mut after_pushes([Outcome::Applied, Outcome::Failed, Outcome::Failed]);
        let full = plan_older(ledger, log, "harmless");
        end(ledger, &full, Outcome::Failed);
        let targeted = RunFacts { scope: Scope::Partial, applies_targets, ..full };
        ledger.handle(&Event::Entered(&targeted));
        end(ledger, &targeted, outcome);

        let older = plan_older(ledger, log, "good");
        assert_eq!(ledger.rollback_of(&older).as_deref(), undone);
        end(ledger, &older, Outcome::Applied);
        let again = plan_older(ledger, log, "good");
        assert_eq!(ledger.rollback_of(&again), None);
    }
}
