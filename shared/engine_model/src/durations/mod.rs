//! How long provider calls take, and whether one may start before a deadline.
//!
//! A call cannot be resumed: a read does not tell whether an object is ready, and providers do more
//! work after their own wait. So an [`Estimator`] says how long each call may take, and a
//! [`CallSchedule`] starts it only if that much time is left.

mod call;
mod call_kind;
mod estimate;
mod estimator;
mod group;
mod long_call;
mod plan_facts;
mod recorded;
mod schedule;
mod table;
mod waits;

pub use call::{PlannedCall, has_remote_effects};
pub use call_kind::CallKind;
pub use estimate::Estimate;
pub use estimator::{DurationSettings, Estimator};
pub use group::{Bond, GroupEstimate};
pub use long_call::{LongCall, advice_for_unknown_types};
pub use plan_facts::PlanFacts;
pub use recorded::RecordedDurations;
pub use schedule::CallSchedule;
pub use schedule::{Admission, CallEnd};

use std::time::Duration;

/// Formats a duration in whole seconds, rounded up, as `-deadline` accepts it: `45s`, `1h30m`.
pub fn format(duration: Duration) -> String {
    let seconds = whole_seconds(duration);
    let parts = [(seconds / 3600, 'h'), (seconds / 60 % 60, 'm'), (seconds % 60, 's')];
    let text: String = parts
        .iter()
        .filter(|(count, _)| *count > 0)
        .map(|(count, unit)| format!("{count}{unit}"))
        .collect();
    if text.is_empty() { "0s".into() } else { text }
}

fn whole_seconds(duration: Duration) -> u64 {
    duration.as_secs().saturating_add(u64::from(duration.subsec_nanos() > 0))
}
