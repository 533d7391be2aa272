//! How long a group of calls may take that must run in one invocation.

use std::fmt;
use std::time::Duration;

/// Why an apply cannot pause between some calls. Each variant has an address for messages.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Bond {
    Replacement(String),
    EphemeralValue(String),
    WrittenFile(String),
}

impl fmt::Display for Bond {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Bond::Replacement(address) => {
                write!(f, "the replacement of {address} and what waits for it")
            }
            Bond::EphemeralValue(address) => write!(f, "the changes that use {address}"),
            Bond::WrittenFile(address) => {
                write!(f, "writing files in {address} and the changes that may read them")
            }
        }
    }
}

#[derive(Clone, Debug)]
pub struct GroupEstimate {
    pub bond: Bond,
    /// The duration of the group's longest sequence of calls in which each waits for the one
    /// before.
    pub chain: Duration,
    /// The part of `work` that is in that sequence.
    pub chain_work: Duration,
    /// The sum of the estimates of its calls, in which a call under a user's limit weighs more.
    pub work: Duration,
    /// Whether a user's limit has lengthened the estimate.
    pub is_limited: bool,
    pub parallelism: usize,
    /// When the group ends, measured from the start of the walk, if it has to wait for calls
    /// outside it. Some of its own calls may be ready earlier.
    pub with_prerequisites: Option<Duration>,
}

impl GroupEstimate {
    /// The longest time that the group takes while `other_work` competes with it. The chain is
    /// delayed only while all slots are busy.
    pub fn duration(&self, other_work: Duration) -> Duration {
        let competing = self.work.saturating_sub(self.chain_work).saturating_add(other_work);
        self.chain.saturating_add(competing / u32::try_from(self.parallelism).unwrap_or(1).max(1))
    }
}
