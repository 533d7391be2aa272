//! The timing of reports on operations that are still running.

use jiff::Timestamp;

/// Seconds between two progress messages for one operation.
pub(crate) const HEARTBEAT: i64 = 10;

pub(crate) fn rounded(time: Timestamp) -> i64 {
    (time.as_millisecond() + 500).div_euclid(1000)
}
