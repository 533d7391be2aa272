//! Situations that simulations must reach, so that the invariants about ownership do not hold by default.

use crate::ownership::Difference;

/// Something that happened in a simulation.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Situation {
    /// A create failed because a stranger had taken its name.
    NameTakenByStranger,
    /// A create made its object, and failed without an id.
    FailedWithoutId,
    /// A create was cancelled after it had made its object, and returned no id.
    CancelledWithoutId,
    /// A create succeeded after the first request to stop.
    FinishedAfterStopRequest,
    /// A plan adopted the object of its own interrupted create.
    AdoptedOnResume,
    /// A plan adopted the object of another plan's interrupted create.
    AdoptedInTakeover,
    /// A stranger's object was adopted, and was indistinguishable from the planned one.
    LookalikeAdopted,
    /// A person adopted a stranger's object, and a plan then changed it.
    ChangedAfterPersonAdopted,
    /// A doubt was recorded while the object of the create had the name.
    DoubtWithOwnCandidate,
    /// A doubt was recorded while a stranger's object had the name, and only this distinguished it from the planned one.
    DoubtWithForeignCandidate(Difference),
}

impl Situation {
    /// All of them.
    pub const ALL: [Self; 14] = [
        Self::NameTakenByStranger,
        Self::FailedWithoutId,
        Self::CancelledWithoutId,
        Self::FinishedAfterStopRequest,
        Self::AdoptedOnResume,
        Self::AdoptedInTakeover,
        Self::LookalikeAdopted,
        Self::ChangedAfterPersonAdopted,
        Self::DoubtWithOwnCandidate,
        Self::DoubtWithForeignCandidate(Difference::NameWasTaken),
        Self::DoubtWithForeignCandidate(Difference::Values),
        Self::DoubtWithForeignCandidate(Difference::CreationTime),
        Self::DoubtWithForeignCandidate(Difference::SlowType),
        Self::DoubtWithForeignCandidate(Difference::LateResume),
    ];
}
