//! The creation time that an object reports.

use crate::applying::zero_values::is_zero_value;
use engine_model::environment::clock::moment;
use jiff::Timestamp;
use providers::TypedSchema;
use std::fmt;
use std::time::Duration;
use values::Value;

/// The seconds by which the remote system's clock may differ from ours. A larger difference only
/// leaves the create in doubt.
const CLOCK_SKEW: i64 = 5;

/// An epoch time above this is in milliseconds: in seconds, it would be after the year 5000.
const MAX_EPOCH_SECONDS: i64 = 100_000_000_000;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum CreationTime {
    NotReported,
    /// Seconds since the epoch.
    At(i64),
    Unreadable,
}

impl CreationTime {
    pub(crate) fn from_object(schema: &TypedSchema, object: &Value) -> CreationTime {
        let reported = schema
            .block
            .attributes
            .iter()
            .filter(|(name, a)| a.computed && !a.optional && is_creation_time(name))
            .filter_map(|(name, _)| object.attribute(name))
            .find(|value| !is_zero_value(value));
        // The key was free before the call, so an object that was last modified during the call was
        // also created then.
        let modified = || object.attribute("last_modified").filter(|value| !is_zero_value(value));
        match reported.or_else(modified) {
            Some(value) => seconds(&value).map_or(CreationTime::Unreadable, CreationTime::At),
            None => CreationTime::NotReported,
        }
    }

    /// Whether a call that began at `started`, and takes at most `estimate`, can have created the
    /// object.
    pub(crate) fn fits(self, started: Option<i64>, estimate: Duration) -> bool {
        match (self, started) {
            (CreationTime::NotReported, _) => true,
            (CreationTime::At(created), Some(started)) => {
                let end = started.saturating_add_unsigned(estimate.as_secs());
                (started.saturating_sub(CLOCK_SKEW)..=end.saturating_add(CLOCK_SKEW))
                    .contains(&created)
            }
            (CreationTime::At(_), None) | (CreationTime::Unreadable, _) => false,
        }
    }

    /// Whether the object existed before a call that began at `started`.
    pub(crate) fn precedes(self, started: Option<i64>) -> bool {
        let earliest = started.map(|started| started.saturating_sub(CLOCK_SKEW));
        let CreationTime::At(created) = self else { return false };
        earliest.is_some_and(|earliest| created < earliest)
    }
}

/// Explains why the creation time does not show that the unanswered create made the object.
impl fmt::Display for CreationTime {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            CreationTime::At(created) => {
                write!(f, "its creation time, {}, does not fit the call", moment(*created))
            }
            CreationTime::NotReported | CreationTime::Unreadable => {
                f.write_str("its creation time cannot be read")
            }
        }
    }
}

/// Matches `created_at`, `create_date`, `creation_date_time`, `time_created` and the like.
fn is_creation_time(name: &str) -> bool {
    const CREATION: [&str; 3] = ["create", "created", "creation"];
    const TIME: [&str; 7] = ["at", "on", "date", "time", "datetime", "timestamp", "utc"];
    let mut has_creation = false;
    let mut has_time = false;
    for word in name.split('_') {
        if CREATION.contains(&word) {
            has_creation = true;
        } else if TIME.contains(&word) {
            has_time = true;
        } else {
            return false;
        }
    }
    name == "created" || has_creation && has_time
}

fn seconds(value: &Value) -> Option<i64> {
    let epoch = |time: i64| if time > MAX_EPOCH_SECONDS { time / 1000 } else { time };
    if let Some(number) = value.as_number() {
        return number.to_i64().map(epoch);
    }
    let text = value.as_str()?;
    // Go prints a time as `2024-05-01 10:00:00.5 +0000 UTC`.
    let as_rfc_3339 = || match text.split(' ').collect::<Vec<_>>()[..] {
        [date, time, offset, _zone] => format!("{date}T{time}{offset}").parse().ok(),
        _ => None,
    };
    let time = text.parse::<Timestamp>().ok().or_else(as_rfc_3339);
    time.map(Timestamp::as_second).or_else(|| text.parse().ok().map(epoch))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_usual_names_and_formats_are_understood() {
        for name in ["create_date", "creation_date", "created_at", "create_time", "time_created"] {
            assert!(is_creation_time(name), "{name}");
        }
        for name in ["created_by", "create", "creation_token", "update_time", "key_create_date"] {
            assert!(!is_creation_time(name), "{name}");
        }
        for text in [
            "2023-11-14T22:13:20Z",
            "2023-11-14T23:13:20.250+0100",
            "2023-11-14 22:13:20.25 +0000 UTC",
            "1700000000",
            "1700000000250",
        ] {
            assert_eq!(seconds(&Value::string(text)), Some(1_700_000_000), "{text}");
        }
        assert_eq!(seconds(&Value::string("last Tuesday")), None);
    }

    #[test]
    fn a_time_fits_only_while_the_call_could_run() {
        let fits = |time| CreationTime::At(time).fits(Some(1000), Duration::from_secs(30));
        assert_eq!([994, 995, 1035, 1036].map(fits), [false, true, true, false]);
        assert!(!CreationTime::Unreadable.fits(Some(1000), Duration::ZERO));
    }
}
