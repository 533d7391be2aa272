//! Tracks the running steps of ephemeral resources, and names them.

use crate::heartbeat::{HEARTBEAT, rounded};
use engine_model::environment::hooks::EphemeralStep;
use jiff::Timestamp;
use std::collections::HashMap;
use values::address::ResourceInstance;

/// The words for a step in messages.
pub(crate) struct Words {
    /// The name in the JSON stream.
    pub(crate) action: &'static str,
    pub(crate) start: &'static str,
    pub(crate) progress: &'static str,
    pub(crate) noun: &'static str,
}

pub(crate) fn words(step: EphemeralStep) -> Words {
    let (action, start, progress, noun) = match step {
        EphemeralStep::Open => ("open", "Opening", "opening", "Opening"),
        EphemeralStep::Renew => ("renew", "Renewing", "renewing", "Renewal"),
        EphemeralStep::Close => ("close", "Closing", "closing", "Closing"),
    };
    Words { action, start, progress, noun }
}

#[derive(Debug)]
struct Running {
    step: EphemeralStep,
    start: i64,
    beats: i64,
}

/// The steps under way: one at a time for each instance.
#[derive(Debug, Default)]
pub(crate) struct EphemeralSteps(HashMap<ResourceInstance, Running>);

/// A step that is due for another progress message.
pub(crate) struct Due {
    pub(crate) address: ResourceInstance,
    pub(crate) step: EphemeralStep,
    /// Whole seconds since it began.
    pub(crate) elapsed: i64,
}

impl EphemeralSteps {
    pub(crate) fn begin(
        &mut self,
        address: &ResourceInstance,
        step: EphemeralStep,
        now: Timestamp,
    ) {
        self.0.insert(address.clone(), Running { step, start: rounded(now), beats: 0 });
    }

    /// Removes a step, and returns its duration in whole seconds.
    pub(crate) fn end(&mut self, address: &ResourceInstance, now: Timestamp) -> i64 {
        let running = self.0.remove(address);
        running.map_or(0, |running| (rounded(now) - running.start).max(0))
    }

    /// The steps that are due for another progress message, sorted by address.
    pub(crate) fn due(&mut self, now: Timestamp) -> Vec<Due> {
        let mut due = Vec::new();
        for (address, running) in &mut self.0 {
            let elapsed = (rounded(now) - running.start).max(0);
            if elapsed / HEARTBEAT > running.beats {
                running.beats = elapsed / HEARTBEAT;
                due.push(Due { address: address.clone(), step: running.step, elapsed });
            }
        }
        due.sort_by(|a, b| crate::order::by_address(&a.address, &b.address));
        due
    }
}
