//! The system clock and random number generator, which programs pass to the libraries.

use engine_model::environment::clock::Clock;
use engine_model::environment::random::Random;
use jiff::Timestamp;
use std::time::Duration;

/// The system's wall clock, and a monotonic clock that keeps counting while the machine is
/// suspended.
pub struct WallClock;

impl Clock for WallClock {
    fn now(&self) -> Timestamp {
        Timestamp::now()
    }
    fn elapsed(&self) -> Duration {
        operating_system::time_since_boot()
    }
}

/// The operating system's random number generator.
pub struct SystemRandom;

impl Random for SystemRandom {
    fn fill(&self, bytes: &mut [u8]) {
        if let Err(error) = getrandom::fill(bytes) {
            // There is no safe fallback: IDs and keys must not be predictable.
            panic!("the operating system gives no randomness: {error}");
        }
    }
}
