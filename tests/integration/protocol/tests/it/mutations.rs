//! Shows that the checker can fail: without any one of its rules, the model violates an invariant.

use protocol::{Invariant, Model, Mutation, cases};

/// For each disabled rule, the case that best shows why it is needed, and the invariant that fails
/// first.
const MISSED: [(Mutation, &str, Invariant); 23] = [
    (Mutation::DropVerify, "write-skew", Invariant::Serializable),
    (Mutation::VerifyBeforeClaim, "write-skew", Invariant::Serializable),
    (Mutation::ForgetWriteId, "twins", Invariant::Repeated),
    (Mutation::NoLease, "revived", Invariant::ClaimsHeld),
    (Mutation::TakeOverLiveLease, "same-record", Invariant::ResultLost),
    (Mutation::TakeoverWithoutStripping, "move", Invariant::TwoRecords),
    (Mutation::ClearClaimWithResult, "twins", Invariant::ClaimsHeld),
    (Mutation::NoDependentsCheck, "phantom", Invariant::ReadMoved),
    (Mutation::SettleWithinMargin, "twins-with-tokens", Invariant::Repeated),
    (Mutation::KeepOlderClaims, "revived", Invariant::ClaimsHeld),
    (Mutation::StripBeforePhase, "suspended", Invariant::ResultLost),
    (Mutation::TrustBodyReadBeforeEnd, "write-skew", Invariant::Serializable),
    (Mutation::StripSourceAlone, "move", Invariant::TwoRecords),
    (Mutation::DropRefusedResult, "same-create", Invariant::ResultLost),
    (Mutation::ForgetDoubt, "twins", Invariant::ResultLost),
    (Mutation::CallWithoutLease, "same-record", Invariant::SameState),
    (Mutation::AdoptByName, "same-name", Invariant::NotOurs),
    (Mutation::AdoptByName, "same-name-takeover", Invariant::NotOurs),
    (Mutation::SkipNameCheck, "same-name", Invariant::NotOurs),
    (Mutation::TrustFailedCreate, "same-name", Invariant::ResultLost),
    (Mutation::IgnoreIdentity, "identity-skew", Invariant::ReadMoved),
    (Mutation::PassEveryClaim, "identity-skew", Invariant::Serializable),
    (Mutation::IgnoreAliases, "renamed-create", Invariant::TwoRecords),
];

#[test]
fn every_rule_that_is_taken_away_is_missed() {
    for (mutation, name, invariant) in MISSED {
        let case = cases().into_iter().find(|case| case.name == name).unwrap();
        let outcome = Model::new(case, Some(mutation)).explore();
        let broken_invariant = outcome.violation.map(|violation| violation.invariant);
        assert_eq!(
            broken_invariant,
            Some(invariant),
            "{mutation:?} in {name}, after {} states",
            outcome.states
        );
    }
}

#[test]
fn no_mutation_is_left_out() {
    assert!(
        Mutation::ALL.iter().all(|mutation| MISSED.iter().any(|(missed, ..)| missed == mutation))
    );
}
