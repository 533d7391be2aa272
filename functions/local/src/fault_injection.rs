//! Lets tests kill the process at a chosen write, and skip the waits of schedules. Release builds
//! do not contain this code.

use crate::environment::ProcessEnvironment;
use engine_model::environment::clock::Clock;
use records::RecordStore;
use std::sync::Arc;

/// Wraps a store so that the process kills itself right after the write whose number is in
/// `PLUMB_TEST_KILL_AFTER_WRITE`. Without that variable, returns the store unchanged.
#[cfg(debug_assertions)]
pub(crate) fn with_kill_point(
    store: Arc<dyn RecordStore>,
    environment: &ProcessEnvironment,
) -> Arc<dyn RecordStore> {
    use records::testing::{Answer, ObservedStore, Write};
    use rustix::process::{Signal, getpid, kill_process};

    let number = environment.get("PLUMB_TEST_KILL_AFTER_WRITE");
    let Some(last) = number.and_then(|number| number.parse::<u64>().ok()) else {
        return store;
    };
    Arc::new(ObservedStore::new(store, move |write: &Write| {
        if write.number < last {
            return Answer::Deliver;
        }
        // SIGKILL, so that no destructor runs and nothing is flushed.
        let _ = kill_process(getpid(), Signal::KILL);
        Answer::Withhold
    }))
}

#[cfg(not(debug_assertions))]
pub(crate) fn with_kill_point(
    store: Arc<dyn RecordStore>,
    _: &ProcessEnvironment,
) -> Arc<dyn RecordStore> {
    store
}

/// The clock of schedules. If `PLUMB_TEST_FAST_SCHEDULES` is set, its time passes only in sleeps,
/// and five minutes take a second.
#[cfg(debug_assertions)]
pub(crate) fn clock_of_schedules(
    clock: Arc<dyn Clock>,
    environment: &ProcessEnvironment,
) -> Arc<dyn Clock> {
    use std::pin::Pin;
    use std::sync::{Mutex, PoisonError};
    use std::time::Duration;

    struct Fast(jiff::Timestamp, Mutex<Duration>);

    impl Clock for Fast {
        fn now(&self) -> jiff::Timestamp {
            self.0 + self.elapsed()
        }
        fn elapsed(&self) -> Duration {
            *self.1.lock().unwrap_or_else(PoisonError::into_inner)
        }
        fn sleep(&self, duration: Duration) -> Pin<Box<dyn Future<Output = ()> + Send>> {
            *self.1.lock().unwrap_or_else(PoisonError::into_inner) += duration;
            Box::pin(tokio::time::sleep(duration / 300))
        }
    }

    match environment.get("PLUMB_TEST_FAST_SCHEDULES") {
        Some(_) => Arc::new(Fast(clock.now(), Mutex::default())),
        None => clock,
    }
}

#[cfg(not(debug_assertions))]
pub(crate) fn clock_of_schedules(clock: Arc<dyn Clock>, _: &ProcessEnvironment) -> Arc<dyn Clock> {
    clock
}
