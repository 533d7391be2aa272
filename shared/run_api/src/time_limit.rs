//! Keeps a request within the 29 seconds that the gateway waits for its response.

use crate::error::ApiError;
use engine_model::environment::clock::Clock;
use std::time::Duration;

/// For how long a request begins work on further plans, and pauses after write conflicts.
pub(crate) const WORKING_TIME: Duration = Duration::from_secs(20);

/// Lets a request respond in time, with the plans that it has not reached.
#[derive(Clone, Copy)]
pub(crate) struct TimeLimit<'a> {
    clock: &'a dyn Clock,
    end: i64,
}

impl<'a> TimeLimit<'a> {
    pub(crate) fn start(clock: &'a dyn Clock) -> TimeLimit<'a> {
        TimeLimit { clock, end: clock.seconds().saturating_add_unsigned(WORKING_TIME.as_secs()) }
    }

    pub(crate) fn check(self) -> Result<(), ApiError> {
        if self.clock.seconds() >= self.end { Err(ApiError::OutOfTime) } else { Ok(()) }
    }
}
