//! Deliberate bugs. The store, the clock or the provider misbehaves as if the engine lacked one of
//! its safety rules.

/// A safety rule that is disabled, to show that the simulation then finds a violation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Breakage {
    /// Versions ignore the write id, so two writes of the same content have the same version.
    ForgetWriteId,
    /// Clocks differ by much more than the configured skew, so valid leases look expired.
    TakeOverLiveLease,
    /// A clock stops while its process is suspended, so the process never notices that its lease
    /// has expired.
    SkipLeaseCheck,
    /// Provider calls take effect long after the safety margin, so their outcome is decided too
    /// early.
    SettleWithinMargin,
    /// The store drops a claim when its result is written, before the transaction has ended.
    ClearClaimWithResult,
    /// The store drops stray results, which could not be written to their own records.
    DropRefusedResult,
    /// The store drops the mark that a create is in doubt.
    ForgetDoubt,
    /// Claims and objects do not list their dependencies.
    SkipDependentsCheck,
    /// The store ignores the expected version of a write.
    WriteUnconditionally,
    /// The provider hides the creation time that objects report, as if the engine did not check it.
    IgnoreCreationTime,
    /// A slow type is not declared to the engine, as if it adopted objects of any type.
    AdoptSlowTypes,
}

impl Breakage {
    pub const ALL: [Self; 11] = [
        Self::ForgetWriteId,
        Self::TakeOverLiveLease,
        Self::SkipLeaseCheck,
        Self::SettleWithinMargin,
        Self::ClearClaimWithResult,
        Self::DropRefusedResult,
        Self::ForgetDoubt,
        Self::SkipDependentsCheck,
        Self::WriteUnconditionally,
        Self::IgnoreCreationTime,
        Self::AdoptSlowTypes,
    ];

    /// Whether simulations detect this bug. They miss two: without a write id, records still differ
    /// in their run, attempt and times, and a takeover finds a dropped result again by itself.
    #[must_use]
    pub fn is_noticed(self) -> bool {
        !matches!(self, Self::ForgetWriteId | Self::DropRefusedResult)
    }
}
