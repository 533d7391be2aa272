//! Enforces the user's limits on concurrency and calls per second.

use engine_model::environment::clock::Clock;
use providers::limits::CallLimit;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::{Mutex, OwnedSemaphorePermit, Semaphore, watch};
use values::address::ProviderAddress;

/// The limits of one operation.
pub(crate) struct Limiter(Vec<Rule>);

struct Rule {
    limit: CallLimit,
    running: Option<Arc<Semaphore>>,
    /// Held by the call that is next in line for the rate.
    turn: Mutex<()>,
    /// The earliest start of the next call, by [`Clock::elapsed`].
    next_start: watch::Sender<Duration>,
}

/// A call counts as running until this is dropped.
#[derive(Default)]
pub(crate) struct LimitPermits {
    _held: Vec<OwnedSemaphorePermit>,
    shares: Vec<RateShare>,
}

/// One call's interval of a rate.
struct RateShare {
    next_start: watch::Sender<Duration>,
    from: Duration,
    until: Duration,
}

impl LimitPermits {
    /// Ends without a call, so that the next one need not wait for the rates.
    pub(crate) fn return_unused(self) {
        for RateShare { next_start, from, until } in self.shares {
            next_start.send_if_modified(|next_start| {
                // Otherwise the interval has passed, and a later call has started.
                let is_latest = *next_start == until;
                if is_latest {
                    *next_start = from;
                }
                is_latest
            });
        }
    }
}

impl Rule {
    fn new(limit: CallLimit) -> Rule {
        let permits = limit.concurrency.map(|max| max.get().min(Semaphore::MAX_PERMITS));
        Rule {
            running: permits.map(|permits| Arc::new(Semaphore::new(permits))),
            turn: Mutex::default(),
            next_start: watch::Sender::new(Duration::ZERO),
            limit,
        }
    }

    /// The caller must hold `turn`.
    async fn wait_for_rate(&self, clock: &dyn Clock) {
        let mut next_start = self.next_start.subscribe();
        loop {
            let remaining = next_start.borrow_and_update().saturating_sub(clock.elapsed());
            if remaining.is_zero() {
                return;
            }
            tokio::select! {
                () = clock.sleep(remaining) => return,
                _ = next_start.changed() => {}
            }
        }
    }

    fn take_share(&self, from: Duration, interval: Duration) -> RateShare {
        let until = from + interval;
        self.next_start.send_replace(until);
        RateShare { next_start: self.next_start.clone(), from, until }
    }
}

impl Limiter {
    pub(crate) fn new(limits: Vec<CallLimit>) -> Limiter {
        Limiter(limits.into_iter().map(Rule::new).collect())
    }

    pub(crate) fn has_limits(&self) -> bool {
        !self.0.is_empty()
    }

    /// Waits until every limit allows a call, and then for `slot`.
    ///
    /// The slot comes last, so that a waiting call does not hold up the calls of other types. All
    /// callers take their locks in the same order, so none can deadlock.
    pub(crate) async fn admit<T>(
        &self,
        clock: &dyn Clock,
        provider: &ProviderAddress,
        ty: &str,
        slot: impl Future<Output = T>,
    ) -> (LimitPermits, T) {
        let mut rules: Vec<&Rule> =
            self.0.iter().filter(|rule| rule.limit.applies_to(provider, ty)).collect();
        // The lowest concurrency comes first, so that a call does not hold a higher one while it
        // waits for that.
        rules.sort_by_key(|rule| rule.limit.concurrency);
        let mut held = Vec::new();
        for rule in &rules {
            if let Some(running) = &rule.running {
                held.extend(running.clone().acquire_owned().await.ok());
            }
        }
        // These stay locked until the call starts. Otherwise calls that wait for a slot would start
        // in a burst.
        let mut turns = Vec::new();
        rules.sort_by_key(|rule| rule.limit.calls_per_second);
        for rule in &rules {
            let Some(interval) = rule.limit.interval() else { continue };
            let turn = rule.turn.lock().await;
            rule.wait_for_rate(clock).await;
            turns.push((rule, interval, turn));
        }
        let slot = slot.await;
        let shares =
            turns.iter().map(|(rule, interval, _)| rule.take_share(clock.elapsed(), *interval));
        (LimitPermits { _held: held, shares: shares.collect() }, slot)
    }
}
