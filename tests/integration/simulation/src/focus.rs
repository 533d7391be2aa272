//! Biases a simulation towards one kind of conflict, so that rare interleavings become common.

use crate::breakage::Breakage;
use crate::dice::Dice;
use std::time::Duration;

/// The kind of conflict that a simulation is biased towards.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Focus {
    /// No bias.
    #[default]
    Everything,
    /// Several teams repeatedly change one object, with calls that take effect late.
    Contention,
    /// Many creates, during which providers die.
    Creates,
    /// One team deletes objects that another refers to.
    Links,
    /// Creates are interrupted, and other people create objects with the same names.
    Names,
}

impl Focus {
    /// The focus of a seed. With a deliberate bug, it is the focus that exposes that bug.
    #[must_use]
    pub fn rolled(seed: u64, dice: &mut Dice, breakage: Option<Breakage>) -> Self {
        let rolled = match dice.below(10) {
            0 | 1 => Self::Contention,
            2 => Self::Creates,
            3 => Self::Links,
            _ => Self::Everything,
        };
        match breakage {
            None if seed.is_multiple_of(4) => Self::Names,
            None => rolled,
            Some(Breakage::IgnoreCreationTime | Breakage::AdoptSlowTypes) => Self::Names,
            Some(Breakage::WriteUnconditionally | Breakage::ClearClaimWithResult) => {
                Self::Everything
            }
            Some(
                Breakage::ForgetWriteId
                | Breakage::TakeOverLiveLease
                | Breakage::SkipLeaseCheck
                | Breakage::SettleWithinMargin
                | Breakage::DropRefusedResult,
            ) => Self::Contention,
            Some(Breakage::ForgetDoubt) => Self::Creates,
            Some(Breakage::SkipDependentsCheck) => Self::Links,
        }
    }

    /// How many teams work on the estate. With few, an interrupted create can wait for an hour
    /// before another team takes over.
    #[must_use]
    pub fn teams(self, dice: &mut Dice) -> usize {
        match self {
            Self::Names => 1 + dice.below(2),
            _ => 2 + dice.below(3),
        }
    }

    /// How often a team plans and applies.
    #[must_use]
    pub fn rounds(self) -> usize {
        match self {
            Self::Everything => 1,
            Self::Creates | Self::Links => 2,
            Self::Contention | Self::Names => 3,
        }
    }

    /// An extra wait before an interrupted apply is resumed or taken over: none, less than an hour,
    /// or more.
    #[must_use]
    pub fn absence(self, dice: &mut Dice) -> Option<Duration> {
        if self != Self::Names {
            return None;
        }
        match dice.below(4) {
            0 => None,
            1 => Some(Duration::from_mins(75) + dice.time(Duration::from_mins(60))),
            _ => Some(Duration::from_mins(25) + dice.time(Duration::from_mins(25))),
        }
    }

    /// The longest wait before a team plans or applies. `most` is the default, which a focus may
    /// shorten.
    #[must_use]
    pub fn pause(self, most: Duration) -> Duration {
        match self {
            Self::Everything => most,
            Self::Creates | Self::Contention | Self::Links | Self::Names => most / 8,
        }
    }
}
