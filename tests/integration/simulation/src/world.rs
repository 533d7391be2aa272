//! The simulated environment: the cloud, the stores and the time.

use crate::breakage::Breakage;
use crate::dice::Dice;
use crate::faults::Faults;
use crate::ownership::NamedType;
use crate::process_id::ProcessId;
use crate::storage::Storage;
use crate::strangers::Strangers;
use crate::things::{Change, Extent, Outcome, Things};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::Notify;

/// Everything outside the simulated processes.
pub struct World {
    /// The time, since the simulation began.
    pub now: Duration,
    /// The remote objects.
    pub things: Things,
    /// The content of the stores.
    pub storage: Storage,
    /// A provider call takes effect within this time, or never.
    pub longest_call: Duration,
    /// The maximum difference between two clocks.
    pub skew: Duration,
    /// The maximum time for which a process is suspended.
    pub longest_suspension: Duration,
    /// Set by a slow request that was just performed. Its response is held back until this time.
    pub slow_until: Option<Duration>,
    /// Whether creates carry request tokens.
    pub tokens: bool,
    pub(crate) strangers: Strangers,
    invocations: BTreeMap<ProcessId, Invocation>,
    dice: Dice,
    call_fails: u32,
    call_fails_without_id: u32,
    call_slow: u32,
}

/// The stop requests and the deadline of one process, which its simulated user and its provider
/// share.
#[derive(Default)]
pub(crate) struct Invocation {
    pub(crate) create_sent: Arc<Notify>,
    pub(crate) stop_requests: usize,
    pub(crate) has_deadline: bool,
}

impl World {
    #[must_use]
    pub fn new(dice: &mut Dice, faults: &Faults, times: &Times) -> Self {
        let breakage = faults.breakage();
        let storage = Storage::new(dice.happens(500), breakage);
        let (longest_call, skew) = match breakage {
            Some(Breakage::SettleWithinMargin) => (times.margin * 8, times.skew),
            Some(Breakage::TakeOverLiveLease) => (times.margin, times.lease * 8),
            _ => (times.margin, times.skew),
        };
        let tokens = dice.happens(400);
        let dice = dice.fork();
        Self {
            now: Duration::ZERO,
            things: Things::default(),
            storage,
            longest_call,
            skew,
            longest_suspension: times.lease * 5,
            slow_until: None,
            tokens,
            strangers: Strangers::new(dice.clone().fork()),
            invocations: BTreeMap::new(),
            dice,
            call_fails_without_id: faults.call_fails_without_id,
            call_fails: faults.call_fails,
            call_slow: faults.call_slow,
        }
    }

    /// Chooses how objects with names behave.
    pub fn vary_named_type(&mut self, breakage: Option<Breakage>) {
        let dice = &mut self.dice;
        self.things.ownership.named_type = NamedType {
            reports_creation_time: dice.happens(600),
            is_slow: dice.happens(150) || breakage == Some(Breakage::AdoptSlowTypes),
            imports_nothing: dice.happens(500),
        };
        // With request tokens, no object is looked up by its name.
        self.tokens &= dice.happens(200);
    }

    pub(crate) fn invocation(&mut self, process: ProcessId) -> &mut Invocation {
        self.invocations.entry(process).or_default()
    }

    /// Whether a cancelled create returns the id of its object.
    pub(crate) fn returns_id_when_cancelled(&mut self) -> bool {
        self.dice.happens(300)
    }

    /// Stops injecting faults.
    pub fn heal(&mut self) {
        self.call_fails = 0;
        self.call_fails_without_id = 0;
        self.call_slow = 0;
        self.strangers.stop();
    }

    /// Performs a provider call, which may randomly be slow or fail.
    pub fn change(&mut self, change: &Change, sent: Duration) -> Outcome {
        let extent = if change.has_key && self.dice.happens(self.call_fails_without_id) {
            // Only if the object can be looked up by name. Otherwise it would be lost, as it is in
            // Terraform.
            Extent::WithoutId
        } else if self.dice.happens(self.call_fails) {
            if self.dice.happens(500) { Extent::Half } else { Extent::Nowhere }
        } else if self.dice.happens(self.call_slow) {
            // A slow change still finishes within the time limit of its call.
            let time_left = (sent + self.longest_call).saturating_sub(self.now);
            let until = self.now + self.dice.time(time_left);
            self.slow_until = Some(until);
            Extent::Slowly(until)
        } else {
            Extent::Whole
        };
        self.things.check_ready(change, self.now);
        self.things.change(change, extent, self.now)
    }

    /// Changes or deletes a random object outside any plan. Returns a line for the trace.
    pub fn change_by_hand(&mut self) -> Option<String> {
        let ids: Vec<String> = self.things.all.keys().cloned().collect();
        let id = self.dice.pick(&ids)?.clone();
        Some(match self.dice.below(6) {
            0 => {
                self.things.delete_by_hand(&id);
                format!("{id} is deleted")
            }
            1 | 2 => {
                let value = format!("by hand {}", self.dice.below(1000));
                let words = format!("{id} has the value {value:?}");
                let thing = self.things.all.get_mut(&id)?;
                thing.facts.value = Some(value);
                thing.unfinished = None;
                words
            }
            _ => {
                self.things.all.get_mut(&id)?.facts.hits += 1;
                format!("{id} has one hit more")
            }
        })
    }
}

/// The timeouts that all processes are configured with.
#[derive(Clone, Copy, Debug)]
pub struct Times {
    /// The length of a lease.
    pub lease: Duration,
    /// The longest time that a request may be in transit.
    pub margin: Duration,
    /// The maximum difference between two clocks.
    pub skew: Duration,
}
