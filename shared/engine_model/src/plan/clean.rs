//! Records which instances were *clean* in their last plan (no drift and no change), and with which
//! inputs. A plan with `-refresh=changed` skips those whose inputs are the same.

use jiff::Timestamp;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::time::Duration;
use values::address::ResourceInstance;

/// Which managed instances a refreshing plan reads and has its providers plan.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum RefreshScope {
    /// All of them.
    #[default]
    All,
    /// The instances whose inputs have changed since a plan last found no change for them, and
    /// those that the changes read.
    Changed {
        /// An instance that was last read longer ago than this is read again.
        max_age: Duration,
    },
}

/// The latest observation of each instance. It holds digests and times, but no values.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct CleanIndex(pub BTreeMap<String, Observation>);

/// One plan's result for an instance.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Observation {
    /// When that plan began, in milliseconds since the epoch.
    pub at: i64,
    /// `None` if the instance had a change, had drifted, or could not be planned.
    pub clean: Option<Fingerprint>,
}

/// A digest of everything that a provider's plan for an instance depends on, except the remote
/// object, and of the writes that may have changed that object.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Fingerprint(#[serde(with = "serde_bytes")] pub [u8; 32]);

impl CleanIndex {
    /// Makes the next plan read an instance.
    pub fn forget(&mut self, address: &ResourceInstance) {
        self.0.remove(&address.to_string());
    }

    /// Makes the next plan read the instances for which `is_outdated` holds. It is given an address
    /// and the start time, in seconds, of the plan that last read the instance.
    pub fn forget_if(&mut self, is_outdated: impl Fn(&str, i64) -> bool) {
        self.0.retain(|address, observation| !is_outdated(address, observation.at / 1_000));
    }

    /// Adds observations. Of two for one instance the later wins, so a slow plan cannot hide drift
    /// that was found after it began. One dated after `now` comes from a wrong clock, and always
    /// loses.
    pub fn merge(&mut self, observed: CleanIndex, now: Timestamp) {
        for (address, new) in observed.0 {
            let kept = self.0.entry(address).or_insert(new);
            if kept.at <= new.at || kept.at > now.as_millisecond() {
                *kept = new;
            }
        }
    }
}

/// For this many seconds after a change, a read may still return the old object.
const CONSISTENCY_DELAY: i64 = 60;

/// When something outside Plumbline may last have changed objects, in seconds since the epoch.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct SuspectedDrift {
    /// A time that applies to every instance.
    pub all: Option<i64>,
    /// The times of single instances, by address.
    pub instances: BTreeMap<String, i64>,
}

impl SuspectedDrift {
    /// Whether an instance may have changed since it was read at this time.
    pub fn outdates(&self, address: &str, read: i64) -> bool {
        let changed = self.all.max(self.instances.get(address).copied());
        changed.is_some_and(|changed| read < changed.saturating_add(CONSISTENCY_DELAY))
    }
}
