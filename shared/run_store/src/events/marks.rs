//! The instances of one estate that CloudTrail events have named, each with its recent AWS API
//! calls.

use super::call::{Call, Reference};
use super::history::History;
use super::identifier::Digest;
use super::pacing::{Pacing, Targets};
use crate::document::{Document, IfDamaged};
use crate::keys;
use crate::states::{RunStateError, RunStates};
use engine_model::environment::identifiers::RunId;
use run_model::reference::EstateReference;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

const MAX_MARKS: usize = 1_000;
/// For how many seconds an instance stays listed after the last CloudTrail event that named it.
const RETENTION: i64 = 8 * 24 * 60 * 60;
/// The most events that are remembered to recognise a repeated delivery.
const REMEMBERED_EVENTS: usize = 2_000;
/// The most instances that a check targets. If more are pending, the whole estate is checked.
const MAX_TARGETS: usize = 100;

/// An AWS API call that CloudTrail reported, and the instances of one estate that it names.
pub struct Hit<'a> {
    pub call: &'a Call,
    pub instances: BTreeMap<&'a str, Reference>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Marks {
    pub instances: BTreeMap<String, Mark>,
    /// The arrival time of the newest event whose instance has been dropped from `instances`.
    pub(super) dropped: Option<i64>,
    /// The recent drift checks of the whole estate. An instance that an event names for the first
    /// time starts with this history.
    pub(super) whole_checks: History,
    /// The digests of recent events, oldest first, to recognise repeated deliveries.
    events: Vec<Digest>,
    /// The instances that wait for a check.
    pub pending: Option<Targets>,
    /// The number of events since the last check started.
    pub pending_events: usize,
    pub pacing: Pacing,
    pub(super) failure: Option<Failure>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Mark {
    /// When its last event arrived, by our clock, in seconds since the epoch.
    pub(super) received: i64,
    pub(super) history: History,
}

impl Document for Marks {
    const IF_DAMAGED: IfDamaged = IfDamaged::Replace;
}

impl Marks {
    pub async fn read(
        states: &RunStates,
        estate: &EstateReference,
    ) -> Result<Marks, RunStateError> {
        Ok(states.document(&keys::event_marks(estate)?).await?.unwrap_or_default())
    }

    /// Adds the calls that are not known yet.
    pub fn add(&mut self, hits: &[Hit<'_>], now: i64) {
        let mut seen_events: BTreeSet<Digest> = self.events.iter().cloned().collect();
        for Hit { call, instances } in
            hits.iter().filter(|hit| seen_events.insert(hit.call.id.clone()))
        {
            self.events.push(call.id.clone());
            self.pending_events += 1;
            for (address, reference) in instances {
                let new = || Mark { received: now, history: self.whole_checks.clone() };
                let mark = self.instances.entry((*address).to_owned()).or_insert_with(new);
                mark.received = mark.received.max(now);
                mark.history.add_call(call, *reference, now);
            }
            self.enqueue(Targets::Instances(
                instances.keys().map(|&address| address.to_owned()).collect(),
            ));
        }
        self.events.drain(..self.events.len().saturating_sub(REMEMBERED_EVENTS));
        self.prune(now);
    }

    pub fn enqueue(&mut self, targets: Targets) {
        let pending = self.pending.take().unwrap_or(Targets::Instances(BTreeSet::new()));
        let mut combined = Targets::WholeEstate;
        if let (Targets::Instances(mut pending), Targets::Instances(added)) = (pending, targets) {
            pending.extend(added);
            if pending.len() <= MAX_TARGETS {
                combined = Targets::Instances(pending);
            }
        }
        self.pending = Some(combined);
    }

    /// Drops the instances whose last event has expired, and the oldest ones if there are too many.
    fn prune(&mut self, now: i64) {
        let mut by_age: Vec<_> =
            self.instances.iter().map(|(address, mark)| (mark.received, address.clone())).collect();
        by_age.sort();
        let expired = by_age.partition_point(|(received, _)| now - received > RETENTION);
        by_age.truncate(expired.max(by_age.len().saturating_sub(MAX_MARKS)));
        for (received, address) in by_age {
            self.instances.remove(&address);
            self.dropped = self.dropped.max(Some(received));
        }
    }
}

/// A period in which event-triggered checks fail. It lasts until the instances of all failed checks
/// have been read. Times are in seconds since the epoch.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Failure {
    /// The check whose failure is announced.
    pub first: RunId,
    /// When the last failed check ended.
    pub last: i64,
    pub retried: Option<i64>,
}
