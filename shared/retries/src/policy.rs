//! Decides whether a request is repeated, and when.

use crate::transient::{Cause, Transient};
use std::hash::{BuildHasher, RandomState};
use std::time::Duration;
use tokio::time::Instant;

/// The pause before the first retry. Each later pause is twice as long.
pub const FIRST_PAUSE: Duration = Duration::from_millis(500);
/// No pause is longer, and only the first retry may start later than this after the first attempt.
const TIME_LIMIT: Duration = Duration::from_secs(120);

/// An extension of a request that is not a GET or HEAD, but does no harm if it arrives twice.
#[derive(Clone, Copy, Debug)]
pub struct Idempotent;

/// The retries of one request.
#[derive(Debug)]
pub struct Retries {
    first_pause: Duration,
    is_idempotent: bool,
    started: Instant,
    count: u32,
}

impl Retries {
    /// For a request that does no harm if it arrives twice, such as a read.
    pub fn for_idempotent_request() -> Retries {
        Retries { first_pause: FIRST_PAUSE, is_idempotent: true, started: Instant::now(), count: 0 }
    }

    /// For any other request. It is repeated only if it was throttled, because any other failure
    /// leaves its effect open.
    pub fn for_write() -> Retries {
        Retries { is_idempotent: false, ..Retries::for_idempotent_request() }
    }

    /// Replaces [`FIRST_PAUSE`].
    #[must_use]
    pub fn with_first_pause(self, first_pause: Duration) -> Retries {
        Retries { first_pause, ..self }
    }

    /// The pause before the next attempt, or `None` to give up. A retry never comes earlier than
    /// the server has asked.
    pub fn pause_after(&mut self, failure: Transient) -> Option<Duration> {
        // A server that throttles, or names a time, expects to recover. A host that does not
        // respond is often a wrong address.
        let most = match (failure.cause, failure.retry_after) {
            (Cause::Throttled, _) => 6,
            _ if !self.is_idempotent => 0,
            (Cause::ServerError, Some(_)) => 6,
            (Cause::ServerError, None) => 4,
            (Cause::NoResponse, _) => 2,
        };
        let backoff = self.first_pause.min(TIME_LIMIT) * (1 << self.count);
        let pause =
            backoff.mul_f64(1.0 + jitter() / 4.0).max(failure.retry_after.unwrap_or_default());
        // A large download may take longer than the limit before it fails for the first time.
        let spent = if self.count == 0 { Duration::ZERO } else { self.started.elapsed() };
        if self.count >= most || spent.saturating_add(pause) > TIME_LIMIT {
            return None;
        }
        self.count += 1;
        Some(pause)
    }

    /// Whether to send the request again after an attempt that ended with `failure`. If so, this
    /// logs the retry and returns after the pause. `request` names the request in the log, so it
    /// must not be a whole URL, which may hold secrets.
    pub async fn again(&mut self, failure: Option<Transient>, request: &str) -> bool {
        let Some(failure) = failure else { return false };
        let Some(pause) = self.pause_after(failure) else { return false };
        tracing::info!(request, cause = ?failure.cause, ?pause, "retrying a request");
        tokio::time::sleep(pause).await;
        true
    }
}

/// A random number from 0 to 1, so that requests that failed together do not retry together. It
/// affects only timing, so the randomness is not injected.
pub fn jitter() -> f64 {
    let random = RandomState::new().hash_one(0_u8);
    f64::from(u32::try_from(random >> 32).unwrap_or_default()) / f64::from(u32::MAX)
}
