//! Every interleaving of every case keeps every invariant.

use protocol::{Case, Faults, Model, Outcome, cases, large_cases};
use std::sync::Mutex;

fn named(name: &str) -> Case {
    cases().into_iter().find(|case| case.name == name).expect("a case of that name")
}

fn explore(case: Case) -> Outcome {
    let name = case.name;
    let outcome = Model::new(case, None).explore();
    if let Some(violation) = outcome.violation {
        panic!("{name}: {:?} after\n{}", violation.invariant, violation.trace.join("\n"));
    }
    outcome
}

#[test]
fn every_case_keeps_every_invariant() {
    let cases = Mutex::new(cases().into_iter());
    let threads = std::thread::available_parallelism().map_or(1, usize::from);
    std::thread::scope(|scope| {
        for _ in 0..threads {
            scope.spawn(|| {
                loop {
                    let Some(case) = cases.lock().unwrap().next() else { break };
                    keeps_every_invariant(case);
                }
            });
        }
    });
}

fn keeps_every_invariant(case: Case) {
    let name = case.name;
    let outcome = explore(case);
    assert!(outcome.finals > 0 && outcome.states > 1_000, "{name}: {outcome:?}");
    match name {
        "twins" => assert!(
            outcome.doubts > 0,
            "a create in flight is in doubt where nobody can identify it"
        ),
        "twins-with-tokens" => {
            assert_eq!(outcome.doubts, 0, "a create that can be identified never is")
        }
        "same-name" | "same-name-takeover" => assert!(
            outcome.doubts > 0 && outcome.foreign_adoptions > 0,
            "{name}: a lookalike is adopted, and any other candidate is a doubt: {outcome:?}"
        ),
        _ => {}
    }
}

/// The most states that are explored for one large case, to limit memory. `MODEL_STATES` lowers it.
const MAX_STATES: u64 = 150_000_000;

#[test]
#[ignore = "takes hours, so only scripts/soak runs it"]
fn every_large_case_keeps_every_invariant() {
    let limit = std::env::var("MODEL_STATES")
        .map_or(MAX_STATES, |states| MAX_STATES.min(states.parse().unwrap()));
    for case in large_cases() {
        let name = case.name;
        let outcome = Model::new(case, None).explore_up_to(limit);
        let extent = if outcome.states < limit { "whole" } else { "in part" };
        println!("{name}: explored {extent}, {} states", outcome.states);
        let violation =
            outcome.violation.map(|violation| (violation.invariant, violation.trace.join("\n")));
        assert!(violation.is_none(), "{name}: {violation:?}");
    }
}

#[test]
fn without_faults_disjoint_transactions_both_succeed() {
    for name in ["disjoint", "unread-attribute"] {
        let outcome = explore(Case { faults: Faults::default(), ..named(name) });
        assert_eq!(outcome.winners.into_iter().collect::<Vec<_>>(), [0b11], "{name}");
    }
}

#[test]
fn of_two_that_conflict_either_may_win_and_never_both() {
    for name in ["same-record", "write-skew", "same-create", "identity-skew", "renamed-create"] {
        let outcome = explore(Case { faults: Faults::default(), ..named(name) });
        assert!(
            outcome.winners.contains(&0b01) && outcome.winners.contains(&0b10),
            "{name}: {outcome:?}"
        );
        assert!(!outcome.winners.contains(&0b11), "{name}: {outcome:?}");
    }
}

#[test]
fn a_read_orders_two_transactions_and_both_may_succeed() {
    let outcome = explore(Case { faults: Faults::default(), ..named("read-of-change") });
    assert!(outcome.winners.contains(&0b11), "{outcome:?}");
}
