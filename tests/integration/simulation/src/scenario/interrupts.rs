//! A simulated user who interrupts an apply. The first interrupt lets calls in flight finish, and
//! the second cancels them.

use super::{Scenario, seconds};
use crate::dice::Dice;
use crate::focus::Focus;
use crate::process_id::ProcessId;
use engine_model::environment::stop::Stop;
use std::time::Duration;

/// When a user interrupts an apply, and how many times.
#[derive(Clone, Copy)]
pub(crate) struct Interrupts {
    /// Whether `after` counts from the first create. Otherwise it counts from the start.
    at_create: bool,
    after: Duration,
    requests: usize,
    pause: Duration,
}

impl Interrupts {
    pub(crate) fn rolled(dice: &mut Dice, focus: Focus) -> Option<Self> {
        match focus {
            Focus::Everything => dice.happens(60).then(|| Self {
                at_create: false,
                after: dice.time(seconds(20)),
                requests: 1 + usize::from(dice.happens(300)),
                pause: dice.time(seconds(10)),
            }),
            Focus::Names => dice.happens(350).then(|| Self {
                at_create: true,
                after: dice.time(Duration::from_millis(600)),
                requests: [1, 2, 2, 2, 3][dice.below(5)],
                pause: dice.time(seconds(1)),
            }),
            Focus::Contention | Focus::Creates | Focus::Links => None,
        }
    }
}

impl Scenario {
    /// Sends the interrupts, and never returns.
    pub(crate) async fn interrupt(&self, process: ProcessId, stop: Stop, when: Option<Interrupts>) {
        if let Some(Interrupts { at_create, after, requests, pause }) = when {
            if at_create {
                let create = self.scheduler.lock().world.invocation(process).create_sent.clone();
                create.notified().await;
            }
            for request in 1..=requests {
                self.scheduler.sleep(process, if request == 1 { after } else { pause }).await;
                self.log(format_args!("{process:?} gets request {request} to stop"));
                self.scheduler.lock().world.invocation(process).stop_requests = request;
                stop.request();
            }
        }
        std::future::pending().await
    }
}
