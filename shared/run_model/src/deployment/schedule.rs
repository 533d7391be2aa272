//! An estate's own schedule of drift checks.

use super::Deployment;
use serde::Deserialize;
use state_machine::schedule::{Schedule, ScheduleError};
use std::collections::BTreeMap;

/// A `rate(...)` or `cron(...)` expression.
#[derive(Clone, Debug, PartialEq, Deserialize)]
#[serde(try_from = "String")]
pub struct DriftSchedule {
    /// The expression as it was written.
    pub text: String,
    /// The times that it stands for.
    pub times: Schedule,
}

impl TryFrom<String> for DriftSchedule {
    type Error = ScheduleError;

    fn try_from(text: String) -> Result<DriftSchedule, ScheduleError> {
        Ok(DriftSchedule { times: Schedule::parse(&text)?, text })
    }
}

impl Deployment {
    /// Each schedule with its estates, which are scanned together.
    pub fn drift_schedules(&self) -> impl Iterator<Item = (&Schedule, Vec<&str>)> {
        let mut groups = BTreeMap::<&str, (&Schedule, Vec<&str>)>::new();
        for (name, estate) in &self.estates {
            if let Some(DriftSchedule { text, times }) = &estate.schedule {
                groups.entry(text).or_insert_with(|| (times, Vec::new())).1.push(name);
            }
        }
        groups.into_values()
    }
}
