//! An estate's first run judges moves that no plan has covered.

use engine_model::environment::identifiers::RunId;
use run_model::branch_log::{BranchLog, CommitPosition, Move};
use run_model::hold::{HoldReason, HoldReasons};
use run_model::ledger::{Event, Follower, Ledger, Proposal};
use run_model::run_facts::{RunFacts, Scope, Trigger};
use run_model::used_paths::PlanUsage;

const DIRECTORY: &str = "services/pay/infra";

fn step(before: &str, after: &str, files: impl IntoIterator<Item = String>) -> Move {
    Move {
        files: files.into_iter().collect(),
        removed: Some([].into()),
        ..Move::unknown(before, after)
    }
}

/// The hold and the rollback of the first plan, after these moves from the commit `a`.
fn first_plan(moves: Vec<Move>) -> (HoldReasons, Option<String>) {
    let mut log = BranchLog::starting_at("a");
    let mut ledger = Ledger::default();
    log.append(moves);
    let estate = Follower {
        name: "pay",
        paths: &[DIRECTORY.to_owned()],
        has_authors: true,
        is_read_only: false,
    };
    let run = RunFacts {
        id: RunId::from_stored("r"),
        commit: Some(log.head().to_owned()),
        scope: Scope::Full,
        applies_targets: false,
        trigger: Trigger::Push,
        authors: [].into(),
        rollback: None,
        planned_by: None,
        requested: 0,
    };
    let paths = [DIRECTORY.into()].into_iter().collect();
    ledger.handle(&Event::BranchMoved { estate, log: &log });
    ledger
        .handle(&Event::Proposed(&Proposal { run: run.clone(), place: CommitPosition::default() }));
    ledger.handle(&Event::Planned {
        run: &run.id,
        usage: &PlanUsage { paths, read: None, is_complete: true },
    });
    (ledger.hold_on(&run), ledger.rollback_of(&run))
}

#[test]
fn files_beside_the_estate_do_not_confirm_its_run_however_many_they_are() {
    for count in [3, 1_000] {
        let files = (0..count).map(|number| format!("services/pay/{number}.js"));
        assert_eq!(
            first_plan(vec![step("a", "b", files)]).0,
            HoldReasons::from_iter([HoldReason::Unconfirmed])
        );
    }
}

#[test]
fn only_a_force_push_of_its_own_files_holds_an_estate() {
    let own_file = format!("{DIRECTORY}/main.tf");
    for (amended, is_held) in [("other/main.tf", false), (&own_file, true)] {
        let files = || [amended.to_owned()];
        let forced = Move { removed: Some(["b".to_owned()].into()), ..step("b", "c", files()) };
        let (hold, rollback) =
            first_plan(vec![step("a", "b", files()), forced, step("c", "d", [own_file.clone()])]);
        assert_eq!(!hold.is_empty(), is_held, "{amended}");
        assert_eq!(rollback.is_some(), is_held, "{amended}");
    }
}
