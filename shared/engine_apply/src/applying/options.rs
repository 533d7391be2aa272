//! The options of an apply.

use engine_model::environment::stop::Deadline;
use engine_model::waiver::Waiver;
use engine_transaction::transaction::Progress;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;
use values::address::ResourceInstance;

/// The options of an apply.
#[derive(Clone, Debug, Default)]
pub struct ApplyOptions {
    /// When this invocation must return. Work that cannot start in time is left to the next one.
    pub deadline: Option<Deadline>,
    /// The progress of earlier invocations with this plan. `None` in the first.
    pub resumed: Option<Progress>,
    /// Has no effect: interrupted calls are not polled.
    pub progressless_attempts: u32,
    /// For each earlier attempt, the time in seconds since the epoch until which its requests may
    /// still take effect. Its calls in flight are not settled before then.
    pub settle_not_before: BTreeMap<u32, i64>,
    /// Instances that may have an unrecorded object.
    pub in_doubt: BTreeSet<ResourceInstance>,
    /// The drift that the user has accepted.
    pub waivers: Vec<Waiver>,
    /// Has no effect: interrupted calls are not polled.
    pub patience: PollConfig,
}

/// Polling intervals. They have no effect, and remain for programs that set them.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct PollConfig {
    /// The interval between the first two reads.
    pub shortest_pause: Duration,
    /// The longest interval between two reads.
    pub longest_pause: Duration,
    /// How long an object had to stay unchanged before its missing work was requested again.
    pub quiet: Duration,
    /// The number of calls without progress, each at least `quiet` long, after which an object was
    /// in doubt.
    pub attempts: u32,
}

impl Default for PollConfig {
    fn default() -> PollConfig {
        PollConfig {
            shortest_pause: Duration::from_millis(500),
            longest_pause: Duration::from_secs(10),
            quiet: Duration::from_secs(30),
            attempts: 5,
        }
    }
}
