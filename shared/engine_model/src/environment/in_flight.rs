//! Provider calls that got no response. They may take effect for some time, so their outcome is not
//! looked up before then.

use crate::environment::Environment;
use crate::environment::clock::Clock;
use crate::environment::stop::Deadline;
use futures::FutureExt;
use jiff::{SignedDuration, Timestamp};
use std::future::Future;
use std::pin::pin;
use std::time::Duration;
use values::address::ResourceInstance;

/// Instances with calls that may still take effect.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct InFlightCalls {
    /// The instances, in order.
    pub addresses: Vec<ResourceInstance>,
    /// The time after which none of the calls can take effect.
    pub until: Timestamp,
    left: Duration,
}

impl InFlightCalls {
    /// Calls that may take effect for `left` after `now`.
    pub fn new(addresses: Vec<ResourceInstance>, now: Timestamp, left: Duration) -> InFlightCalls {
        let later = SignedDuration::try_from(left)
            .ok()
            .and_then(|remaining| now.checked_add(remaining).ok());
        InFlightCalls { addresses, until: later.unwrap_or(Timestamp::MAX), left }
    }

    /// A call that may take effect until `quiet`, in seconds since the epoch.
    pub fn until(address: &ResourceInstance, now: Timestamp, quiet: i64) -> InFlightCalls {
        let until = Timestamp::from_second(quiet).unwrap_or(now);
        let remaining = Duration::try_from(until.duration_since(now)).unwrap_or_default();
        InFlightCalls { addresses: vec![address.clone()], until, left: remaining }
    }

    /// Whether the calls can no longer take effect.
    fn is_over(&self) -> bool {
        self.left.is_zero()
    }

    /// Notifies hooks, and waits until the calls can no longer take effect. Returns `false` if the
    /// deadline leaves no time for that, or if `given_up` completes first.
    pub async fn outlast(
        &self,
        environment: &Environment,
        deadline: Option<Deadline>,
        given_up: impl Future<Output = ()>,
    ) -> bool {
        if self.is_over() {
            return true;
        }
        let mut given_up = pin!(given_up);
        let in_time = deadline.is_none_or(|deadline| deadline.may_begin_at(self.until));
        if !in_time || given_up.as_mut().now_or_never().is_some() {
            return false;
        }
        for hook in &environment.hooks {
            hook.unanswered(&self.addresses, self.until);
        }
        tokio::select! {
            biased;
            () = environment.clock.sleep(self.left) => true,
            () = given_up => false,
        }
    }

    /// Like `outlast`, but without hooks, a deadline or cancellation.
    pub async fn outlast_without_hooks(&self, clock: &dyn Clock) {
        if !self.is_over() {
            clock.sleep(self.left).await;
        }
    }
}
