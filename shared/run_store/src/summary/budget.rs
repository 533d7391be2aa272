//! The limit on the work that one invocation spends on outdated caches.

use engine_model::environment::clock::Clock;
use std::sync::atomic::{AtomicUsize, Ordering};

/// A limit on store requests and time. Reads that have started are finished, so the limit can be
/// exceeded slightly.
pub struct ReadBudget<'a> {
    clock: &'a dyn Clock,
    deadline: i64,
    limit: usize,
    spent: AtomicUsize,
}

impl<'a> ReadBudget<'a> {
    /// For an API request, which has 29 seconds. It is enough to read the summaries of 1 000
    /// estates.
    pub fn for_request(clock: &'a dyn Clock) -> ReadBudget<'a> {
        ReadBudget::new(clock, 1_200, 12)
    }

    /// For the end of a drift scan, which fills the caches so that requests do not have to.
    pub fn for_scan(clock: &'a dyn Clock) -> ReadBudget<'a> {
        ReadBudget::new(clock, 10_000, 20)
    }

    /// The budget for finding interrupted runs. The API request has already created runs for many
    /// estates, and has little time left.
    pub(super) fn for_recovery(clock: &'a dyn Clock) -> ReadBudget<'a> {
        ReadBudget::new(clock, 200, 2)
    }

    fn new(clock: &'a dyn Clock, limit: usize, seconds: i64) -> ReadBudget<'a> {
        let deadline = clock.seconds().saturating_add(seconds);
        ReadBudget { clock, deadline, limit, spent: AtomicUsize::new(0) }
    }

    pub fn spend(&self, requests: usize) {
        self.spent.fetch_add(requests, Ordering::Relaxed);
    }

    pub fn spent(&self) -> usize {
        self.spent.load(Ordering::Relaxed)
    }

    pub fn is_exhausted(&self) -> bool {
        self.spent() >= self.limit || self.clock.seconds() >= self.deadline
    }
}
