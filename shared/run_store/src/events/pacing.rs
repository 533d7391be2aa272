//! Decides when an estate's next event-triggered drift check may start, and which instances it
//! reads.

use engine_model::environment::identifiers::RunId;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

// All times are in seconds.
/// The minimum time for which events are collected before their drift check starts.
const COLLECTING: i64 = 10;
/// The least time from the start of one check to the start of the next.
const GAP: i64 = 20;
/// A check that covers at least this many events counts as a burst. During a burst, the delay
/// between checks doubles up to `MAX_GAP`.
const BURST: usize = 10;
const MAX_GAP: i64 = 300;
/// The most instances that an estate's checks read in a minute, on average.
const READS_PER_MINUTE: usize = 300;

/// The longest that collected events wait for a running check or apply. The limit is needed because
/// that run's execution may have died.
pub const MAX_WAIT: i64 = 60 * 60;

/// The instances to check.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Targets {
    Instances(BTreeSet<String>),
    WholeEstate,
}

/// An estate's current period of collecting events, and its last event-triggered drift check.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Pacing {
    pub window: Option<Window>,
    pub check: Option<StartedCheck>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Window {
    pub id: RunId,
    pub opened: i64,
    pub next_poll: i64,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct StartedCheck {
    pub run: RunId,
    pub started: i64,
    pub gap: i64,
    pub reads: usize,
    /// `None` once the check has ended.
    pub targets: Option<Targets>,
}

impl Pacing {
    /// Corrects the estimate of a check's reads, which did not include what its targets depend on.
    pub(crate) fn count_reads(&mut self, run: &RunId, reads: usize) {
        if let Some(check) = self.check.as_mut().filter(|check| check.run == *run) {
            check.reads = reads;
        }
    }

    pub fn running(&self) -> Option<(&StartedCheck, &Targets)> {
        self.check.as_ref().and_then(|check| Some((check, check.targets.as_ref()?)))
    }

    pub fn earliest_start(&self, window: &Window) -> i64 {
        let after_check = self.check.as_ref().map_or(0, |check| {
            let reading = check.reads.saturating_mul(60) / READS_PER_MINUTE;
            check.started + check.gap.max(i64::try_from(reading).unwrap_or(MAX_WAIT))
        });
        after_check.max(window.opened + COLLECTING)
    }

    /// The minimum delay between the check that is about to start for `events` events and the next
    /// check, in seconds.
    pub fn next_gap(&self, window: &Window, events: usize) -> i64 {
        let previous =
            self.check.as_ref().filter(|check| window.opened < check.started + check.gap);
        if events < BURST {
            GAP
        } else {
            (2 * previous.map_or(GAP, |check| check.gap)).min(MAX_GAP)
        }
    }
}
