//! Simulated time.

use crate::breakage::Breakage;
use jiff::Timestamp;
use std::time::Duration;

/// The start time of every simulation, in seconds since the epoch.
pub(crate) const BEGINNING: i64 = 1_700_000_000;

/// Converts a time since the start of the simulation to a timestamp.
pub(crate) fn moment(since: Duration) -> Timestamp {
    let seconds = i64::try_from(since.as_secs()).unwrap_or_default();
    Timestamp::from_second(BEGINNING + seconds).unwrap_or(Timestamp::MAX)
}

/// Whether a process's clock stops while the process is suspended.
#[must_use]
pub(crate) fn clocks_stand(breakage: Option<Breakage>) -> bool {
    breakage == Some(Breakage::SkipLeaseCheck)
}
