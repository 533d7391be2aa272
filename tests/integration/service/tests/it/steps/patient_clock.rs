//! A clock that skips pauses, and on which no time limit is reached.

use super::live::LOG_INTERVAL;
use engine_model::environment::clock::Clock;
use jiff::Timestamp;
use std::pin::Pin;
use std::sync::Arc;
use std::time::Duration;
use test_environment::SetClock;

pub(super) struct PatientClock(pub(super) Arc<SetClock>);

impl Clock for PatientClock {
    fn now(&self) -> Timestamp {
        self.0.now()
    }
    fn elapsed(&self) -> Duration {
        self.0.elapsed()
    }
    fn sleep(&self, duration: Duration) -> Pin<Box<dyn Future<Output = ()> + Send>> {
        let clock = self.0.clone();
        Box::pin(async move {
            if duration > Duration::from_mins(5) {
                std::future::pending::<()>().await;
            }
            // A step's live log would otherwise read and write in every turn.
            let turns = if duration == LOG_INTERVAL { 200 } else { 1 };
            for _ in 0..turns {
                tokio::task::yield_now().await;
            }
            clock.advance(duration.as_secs().try_into().unwrap());
        })
    }
}
