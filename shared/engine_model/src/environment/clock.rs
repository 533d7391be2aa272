//! The injected clock.

use jiff::Timestamp;
use std::future::Future;
use std::pin::Pin;
use std::time::Duration;

/// The clocks of a machine.
pub trait Clock: Send + Sync {
    /// The current wall-clock time.
    fn now(&self) -> Timestamp;
    /// Monotonic time since a fixed moment. It keeps running while the machine is suspended.
    fn elapsed(&self) -> Duration;
    /// Sleeps for this long.
    fn sleep(&self, duration: Duration) -> Pin<Box<dyn Future<Output = ()> + Send>> {
        Box::pin(tokio::time::sleep(duration))
    }
    /// Seconds since the epoch.
    fn seconds(&self) -> i64 {
        self.now().as_second()
    }
}

/// Formats seconds since the epoch as `2026-01-31T12:00:00Z`.
pub fn moment(seconds: i64) -> String {
    Timestamp::from_second(seconds).map_or_else(|_| seconds.to_string(), |time| time.to_string())
}

/// The longest sleep before the wall clock is read again, since it may have been set or the machine
/// suspended.
const MAX_SLEEP: Duration = Duration::from_secs(1);

/// Returns when the wall clock has reached a moment.
pub async fn sleep_until(clock: &dyn Clock, moment: Timestamp) {
    loop {
        let remaining = moment.duration_since(clock.now());
        match Duration::try_from(remaining) {
            Ok(remaining) if !remaining.is_zero() => clock.sleep(remaining.min(MAX_SLEEP)).await,
            _ => return,
        }
    }
}
