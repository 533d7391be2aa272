//! Staging applies a commit inside a merge, which the searched histories cannot express.

use engine_model::environment::identifiers::RunId;
use engine_model::record_format::key::EstateName;
use run_model::branch_log::{BranchLog, CommitPosition, Move};
use run_model::hold::{EarlierProblem, HoldReason, Problem, Push};
use run_model::ledger::{Ending, Event, Follower, Ledger, Outcome, Proposal};
use run_model::ordering::{self, Earlier, Objections, Relation};
use run_model::reference::EstateReference;
use run_model::run_facts::{RunFacts, Scope, Trigger};
use run_model::used_paths::PlanUsage;

pub(crate) fn push(log: &mut BranchLog, commit: &str, estates: &[&str]) {
    log.append(vec![Move {
        files: estates.iter().map(|estate| format!("{estate}/main.tf")).collect(),
        removed: Some([].into()),
        ..Move::unknown(log.head(), commit)
    }]);
}

pub(crate) fn plan(ledger: &mut Ledger, name: &str, log: &BranchLog, commit: &str) -> RunFacts {
    let within = (commit != log.head()).then(|| log.head().to_owned());
    let position = CommitPosition { later: within.iter().cloned().collect(), within };
    plan_at(ledger, name, log, commit, position)
}

pub(crate) fn plan_at(
    ledger: &mut Ledger,
    name: &str,
    log: &BranchLog,
    commit: &str,
    position: CommitPosition,
) -> RunFacts {
    let run = RunFacts {
        id: RunId::from_stored(commit),
        commit: Some(commit.to_owned()),
        scope: Scope::Full,
        applies_targets: false,
        trigger: Trigger::Request,
        authors: [].into(),
        rollback: None,
        planned_by: None,
        requested: 0,
    };
    let paths = [name.into()].into_iter().collect();
    let usage = &PlanUsage { paths, read: None, is_complete: true };
    let estate =
        Follower { name, paths: &[name.to_owned()], has_authors: true, is_read_only: false };
    ledger.handle(&Event::BranchMoved { estate, log });
    ledger.handle(&Event::Proposed(&Proposal { run: run.clone(), place: position }));
    ledger.handle(&Event::Planned { run: &run.id, usage });
    run
}

pub(crate) fn apply(ledger: &mut Ledger, name: &str, log: &BranchLog, commit: &str) {
    let run = &plan(ledger, name, log, commit);
    let ending = Ending {
        outcome: Outcome::Applied,
        was_stopped: false,
        has_follow_up: false,
        approved: None,
        now: 0,
    };
    ledger.handle(&Event::Ended { run, ending });
}

/// The pushes for which staging holds a run of production, each with its problem.
pub(crate) fn held_for(
    run: &RunFacts,
    production: &Ledger,
    staging: Ledger,
) -> Vec<(String, Problem)> {
    let estate = EstateReference(EstateName::new("staging").expect("a valid name"));
    let relation = Relation::Stage("staging".to_owned());
    let earlier = [Earlier { estate, relation, ledger: staging }];
    let Objections { hold, gaps, .. } = ordering::objections(run, production, &earlier);
    assert_eq!(gaps, []);
    let cause = |reason: &HoldReason| match reason {
        HoldReason::Earlier(EarlierProblem { push: Push::Commit(commit), problem, .. }) => {
            (commit.clone(), *problem)
        }
        other => panic!("{other:?}"),
    };
    hold.iter().map(cause).collect()
}

#[test]
fn a_part_of_a_fix_for_staging_alone_does_not_pass_the_missed_push() {
    let histories: [&[&str]; 3] = [&["merge"], &["merge", "part"], &["part"]];
    for applied in histories {
        let log = &mut BranchLog::starting_at("start");
        let mut staging = Ledger::default();
        let mut production = Ledger::default();
        apply(&mut staging, "staging", log, "start");
        apply(&mut production, "production", log, "start");
        push(log, "both", &["staging", "production"]);
        push(log, "merge", &["staging"]);
        for commit in applied {
            apply(&mut staging, "staging", log, commit);
        }
        push(log, "last", &["staging"]);
        apply(&mut staging, "staging", log, "last");

        let run = &plan(&mut production, "production", log, "last");
        let causes = held_for(run, &production, staging);
        assert_eq!(causes, [("both".to_owned(), Problem::Superseded)], "{applied:?}");
    }
}
