//! Hands running work over to a later process.

use engine_model::environment::stop::Stop;
use std::sync::{Arc, Mutex, PoisonError};

/// Asks the work in one environment to hand over. As at a deadline, nothing new starts, and calls
/// in flight finish and are recorded. Clones share their state.
#[derive(Clone, Default)]
pub struct Handover(Arc<Mutex<Latest>>);

#[derive(Default)]
struct Latest {
    asked: bool,
    stop: Stop,
}

impl Handover {
    /// Asks the current work, and any that starts later, to hand over.
    pub fn ask(&self) {
        let mut latest = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        latest.asked = true;
        latest.stop.hand_over();
    }

    /// Cancels the changes that are still in flight after [`Handover::ask`].
    pub fn cancel_changes(&self) {
        self.0.lock().unwrap_or_else(PoisonError::into_inner).stop.cancel_changes();
    }

    /// Interrupts the engine that is working here now. Later work is not affected.
    pub fn interrupt(&self) {
        self.0.lock().unwrap_or_else(PoisonError::into_inner).stop.cancel();
    }

    /// The stop signal for work that is starting. An environment runs only one piece of work at a
    /// time.
    pub fn begin(&self) -> Stop {
        let mut latest = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        latest.stop = Stop::new();
        if latest.asked {
            latest.stop.hand_over();
        }
        latest.stop.clone()
    }
}
