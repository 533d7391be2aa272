//! Parses durations such as `"90s"` and `"24h"`.

use engine_model::durations::DurationSettings;
use schemars::JsonSchema;
use serde::de::Error;
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use std::collections::BTreeMap;
use std::time::Duration;

/// The longest duration: a hundred years, so that adding it to a timestamp cannot overflow.
const MAX_SECONDS: i64 = 36_500 * 24 * 60 * 60;

/// A duration in whole seconds, written as a number with one of the units `s`, `m`, `h` and `d`:
/// `"90s"`, `"24h"`. A day has 24 hours, and the maximum is 36 500 days.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, JsonSchema)]
pub struct Seconds(#[schemars(with = "String", regex(pattern = "^[0-9]+[smhd]$"))] pub i64);

impl Seconds {
    /// Parses a duration. Returns `None` if it is invalid or zero.
    pub fn parse(text: &str) -> Option<Seconds> {
        seconds(text).filter(|seconds| *seconds > 0).map(Seconds)
    }
}

fn seconds(text: &str) -> Option<i64> {
    let unit = text.chars().next_back()?;
    let factor = match unit {
        's' => 1,
        'm' => 60,
        'h' => 60 * 60,
        'd' => 24 * 60 * 60,
        _ => return None,
    };
    let digits = text.strip_suffix(unit)?;
    if digits.is_empty() || !digits.bytes().all(|byte| byte.is_ascii_digit()) {
        return None;
    }
    digits.parse::<i64>().ok()?.checked_mul(factor).filter(|seconds| *seconds <= MAX_SECONDS)
}

impl<'de> Deserialize<'de> for Seconds {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Seconds, D::Error> {
        let text = String::deserialize(deserializer)?;
        Seconds::parse(&text).ok_or_else(|| no_length(&text))
    }
}

impl Serialize for Seconds {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        with_unit(&self.0, serializer)
    }
}

/// Serializes seconds as a settings file has them, which is how the schemas show a default.
pub(crate) fn with_unit<S: Serializer>(seconds: &i64, serializer: S) -> Result<S::Ok, S::Error> {
    match seconds % 3600 {
        0 => serializer.serialize_str(&format!("{}h", seconds / 3600)),
        _ => serializer.serialize_str(&format!("{seconds}s")),
    }
}

/// Deserializes a duration that may be zero.
pub(crate) fn zero_or_more<'de, D: Deserializer<'de>>(deserializer: D) -> Result<i64, D::Error> {
    let text = String::deserialize(deserializer)?;
    seconds(&text).ok_or_else(|| no_length(&text))
}

/// Deserializes a table with entries such as `aws_db_instance = "40m"` and `"pagerduty_*" = "1m"`.
pub fn durations_by_type<'de, D: Deserializer<'de>>(
    deserializer: D,
) -> Result<DurationSettings, D::Error> {
    let setting = |(ty, text): (String, String)| {
        let name = ty.strip_suffix('*').unwrap_or(&ty);
        if !language::syntax::is_identifier(name) {
            return Err(D::Error::custom(format!(
                "{ty:?} is not a resource type or a prefix. Write a type, as in aws_db_instance = \"40m\", or the start of one and a final *, as in \"pagerduty_*\" = \"1m\""
            )));
        }
        let seconds = seconds(&text).ok_or_else(|| no_length::<D::Error>(&text))?;
        Ok((ty, Duration::from_secs(seconds.unsigned_abs())))
    };
    BTreeMap::<String, String>::deserialize(deserializer)?.into_iter().map(setting).collect()
}

fn no_length<E: Error>(text: &str) -> E {
    E::custom(format!(
        "{text:?} is not a valid duration; use a number and a unit (s, m, h or d), such as \"24h\", up to \"36500d\""
    ))
}
