//! Turns exclude each other and always end, and each of their rules is needed for that.

use protocol::{Invariant, Outcome, TurnFaults, TurnModel, TurnMutation};

type Invocations = &'static [&'static [&'static [usize]]];

const ONE_PARENT: Invocations = &[&[&[0]], &[&[0]], &[&[0]]];
/// Each invocation edits both parents in one call.
const BOTH_AT_ONCE: Invocations = &[&[&[0, 1]], &[&[1, 0]]];
/// Each invocation goes on to the parent with which the other began.
const CROSSED: Invocations = &[&[&[0], &[1]], &[&[1], &[0]]];
const CASES: [Invocations; 3] = [ONE_PARENT, BOTH_AT_ONCE, CROSSED];

const NONE: TurnFaults =
    TurnFaults { crashes: 0, expiries: 0, unanswered_calls: 0, failed_releases: 0 };
const CRASH: TurnFaults = TurnFaults { crashes: 1, ..NONE };
const EXPIRY: TurnFaults = TurnFaults { expiries: 1, ..NONE };
/// These faults end no invocation, so none of them can resolve a deadlock.
const FAILURES: TurnFaults = TurnFaults { unanswered_calls: 2, failed_releases: 2, ..NONE };

fn explore(invocations: Invocations, faults: TurnFaults) -> Outcome {
    let outcome = TurnModel { invocations, faults, mutation: None }.explore();
    assert!(outcome.violation.is_none() && outcome.finals > 0, "{invocations:?}: {outcome:#?}");
    outcome
}

#[test]
fn calls_on_one_parent_never_overlap() {
    let faults = TurnFaults { crashes: 1, expiries: 1, unanswered_calls: 1, failed_releases: 1 };
    for case in CASES {
        println!("{case:?}: {} states", explore(case, faults).states);
    }
}

#[test]
fn every_invocation_makes_all_its_calls_unless_it_dies_itself() {
    for case in CASES {
        for (faults, deaths) in [(FAILURES, 0), (CRASH, 1), (EXPIRY, 1)] {
            let winners = explore(case, faults).winners;
            let fewest = winners.iter().map(|winners| winners.count_ones() as usize).min();
            assert_eq!(fewest, Some(case.len() - deaths), "{case:?} with {faults:?}");
        }
    }
}

#[test]
fn every_rule_of_turns_is_needed() {
    for (mutation, invocations, faults, invariant) in [
        (TurnMutation::NoTurns, ONE_PARENT, NONE, Invariant::Exclusive),
        (TurnMutation::AnyOrder, BOTH_AT_ONCE, NONE, Invariant::Ends),
        (TurnMutation::NoTakeover, ONE_PARENT, CRASH, Invariant::Ends),
        (TurnMutation::TakeFromLiveHolder, ONE_PARENT, NONE, Invariant::Exclusive),
        (TurnMutation::NoRevocation, ONE_PARENT, EXPIRY, Invariant::Exclusive),
        (TurnMutation::NoMargin, ONE_PARENT, CRASH, Invariant::Exclusive),
        (TurnMutation::CallWithoutLease, ONE_PARENT, EXPIRY, Invariant::Exclusive),
        (TurnMutation::RemoveUnanswered, ONE_PARENT, FAILURES, Invariant::Exclusive),
        (TurnMutation::KeepUnanswered, CROSSED, FAILURES, Invariant::Ends),
        (TurnMutation::UnconditionalRelease, ONE_PARENT, EXPIRY, Invariant::Exclusive),
        (TurnMutation::NoCleanup, CROSSED, FAILURES, Invariant::Ends),
    ] {
        let outcome = TurnModel { invocations, faults, mutation: Some(mutation) }.explore();
        assert_eq!(
            outcome.violation.map(|violation| violation.invariant),
            Some(invariant),
            "{mutation:?}"
        );
    }
}
