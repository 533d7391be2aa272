//! Starts the drift scans of estates that have their own schedule in `deployment.toml`.

use super::Api;
use super::error::ApiError;
use engine_model::environment::identifiers::RunId;
use jiff::{SignedDuration, Timestamp};
use state_machine::schedule::Schedule;

/// How often a stack looks for schedules that are due. The template's `EstateSchedules` has the
/// same interval.
const TICK: SignedDuration = SignedDuration::from_mins(5);

impl Api<'_> {
    /// Starts a scan for each schedule that had a time in the five minutes up to and including
    /// `tick`, an RFC 3339 time. A repeated tick starts nothing new.
    ///
    /// # Errors
    /// If `tick` is invalid or a scan cannot be started. The other scans are still started.
    pub async fn start_due_scans(&self, tick: &str) -> Result<Vec<RunId>, ApiError> {
        let invalid = |error: jiff::Error| ApiError::Body(format!("invalid time: {error}"));
        let tick: Timestamp = tick.parse().map_err(invalid)?;
        let previous = tick.checked_sub(TICK).map_err(invalid)?;
        let mut runs = Vec::new();
        let mut failure = None;
        for (schedule, estates) in self.deployment.drift_schedules() {
            let Some(due) = last_time(schedule, previous, tick) else { continue };
            match self.start_drift_scan(&due.to_string(), Some(&estates)).await {
                Ok(started) => runs.extend(started),
                Err(error) => failure = Some(error),
            }
        }
        failure.map_or(Ok(runs), Err)
    }
}

/// The schedule's last time that is after `after` and not after `until`.
fn last_time(schedule: &Schedule, after: Timestamp, until: Timestamp) -> Option<Timestamp> {
    let times = std::iter::successors(schedule.next(after), |time| schedule.next(*time));
    times.take_while(|time| *time <= until).last()
}
