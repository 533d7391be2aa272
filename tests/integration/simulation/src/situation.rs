//! Situations that some seeds must reach, so that the invariants about ownership are not vacuously
//! true.

use crate::ownership::Difference;

/// Something that happened in a simulation.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Situation {
    /// A create failed because another user had taken its name.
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
    /// Another user's object was adopted, and was indistinguishable from the planned one.
    LookalikeAdopted,
    /// The operator adopted another user's object, and a plan then changed it.
    ChangedAfterPersonAdopted,
    /// A create was marked as in doubt while its own object had the name.
    DoubtWithOwnCandidate,
    /// A create was marked as in doubt while another user's object had the name, and differed from
    /// the planned one only in this way.
    DoubtWithForeignCandidate(Difference),
}

impl Situation {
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
