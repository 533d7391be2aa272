//! The protocol's rules and invariants. Each rule can be disabled, to show that the model then
//! finds a violation.

/// A protocol rule that is disabled.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub enum Mutation {
    /// The transaction decides to apply as soon as its claims are written, without verifying its
    /// read set.
    DropVerify,
    /// Everything is verified first, and claimed afterwards.
    VerifyBeforeClaim,
    /// Records have no unique write id. Equal content then has the same version, and an invocation
    /// cannot distinguish its own write from that of a concurrent one.
    ForgetWriteId,
    /// Invocations neither raise the attempt number nor check the lease.
    NoLease,
    /// A running transaction is taken over or resumed although its lease has not expired.
    TakeOverLiveLease,
    /// Marking a dead transaction as fenced counts as ending its claims, without rewriting their
    /// records.
    TakeoverWithoutStripping,
    /// Writing a result also removes the claim, before the transaction has ended.
    ClearClaimWithResult,
    /// Transactions do not check for new dependents of the objects that they delete.
    NoDependentsCheck,
    /// The outcome of an interrupted call is decided while the call may still take effect.
    SettleWithinMargin,
    /// A new attempt counts the claims of an earlier one as its own, without writing them again.
    KeepOlderClaims,
    /// After a claim turns out to have ended, its record is not read again.
    TrustBodyReadBeforeEnd,
    /// A dead transaction's claim on the source of a move is removed without checking the target.
    StripSourceAlone,
    /// An invocation that gives up removes its transaction's claims first, even those of other
    /// attempts, and writes the new phase afterwards.
    StripBeforePhase,
    /// A result that cannot be written to its record is dropped, instead of being stored as a
    /// stray.
    DropRefusedResult,
    /// An interrupted create whose object cannot be looked up is assumed to have made nothing.
    ForgetDoubt,
    /// The lease is not checked before a provider call.
    CallWithoutLease,
    /// The object that has the name of an interrupted create is adopted, whatever its value.
    AdoptByName,
    /// A create's object is later looked up by its name, although another object had that name
    /// before the create.
    SkipNameCheck,
    /// A create that failed without an id is assumed to have made nothing, although its object
    /// could be looked up.
    TrustFailedCreate,
    /// A record whose read attributes are the same passes, even if it holds another object.
    IgnoreIdentity,
    /// Every claim on a record of which only the identity was read counts as harmless, not only
    /// that of an update.
    PassEveryClaim,
    /// A create is verified only under its own address.
    IgnoreAliases,
}

impl Mutation {
    pub const ALL: [Self; 22] = [
        Self::DropVerify,
        Self::VerifyBeforeClaim,
        Self::ForgetWriteId,
        Self::NoLease,
        Self::TakeOverLiveLease,
        Self::TakeoverWithoutStripping,
        Self::ClearClaimWithResult,
        Self::NoDependentsCheck,
        Self::SettleWithinMargin,
        Self::KeepOlderClaims,
        Self::TrustBodyReadBeforeEnd,
        Self::StripSourceAlone,
        Self::StripBeforePhase,
        Self::DropRefusedResult,
        Self::ForgetDoubt,
        Self::CallWithoutLease,
        Self::AdoptByName,
        Self::SkipNameCheck,
        Self::TrustFailedCreate,
        Self::IgnoreIdentity,
        Self::PassEveryClaim,
        Self::IgnoreAliases,
    ];
}

/// A property that must hold in every state, on every transition, or in every final state.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub enum Invariant {
    /// No two transactions change a record starting from the same state of it.
    SameState,
    /// No change depends on a value that changed before the transaction had all its claims.
    ReadMoved,
    /// The transactions that changed something have a serial order that explains their reads. In
    /// particular, there is no write skew.
    Serializable,
    /// No existing object refers to one that a transaction deleted.
    Dangling,
    /// No transaction makes a provider call, or a change of a record, twice.
    Repeated,
    /// Every change that took effect is in its record, in a stray result, or marked as in doubt.
    ResultLost,
    /// No two records hold the same object, except the two ends of an unfinished move, and none is
    /// created under two of its addresses.
    TwoRecords,
    /// No transaction updates or deletes somebody else's object, unless it is indistinguishable
    /// from a planned one.
    NotOurs,
    /// A transaction that has decided to apply keeps all its claims until it ends or is taken over.
    ClaimsHeld,
    /// A transaction changes no record after it has ended.
    ChangedAfterEnd,
    /// Nothing is claimed for ever: a later transaction gets every record, unless it is in doubt.
    ClaimedForever,
    /// No two invocations have requests in flight that edit the same parent.
    Exclusive,
    /// Every interleaving ends.
    Ends,
}
