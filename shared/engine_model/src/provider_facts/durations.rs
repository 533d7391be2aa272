//! The entries of a data file that say how long calls take.

use super::patterns::Types;
use jiff::SignedDuration;
use serde::Deserialize;
use std::collections::BTreeMap;
use std::time::Duration;

/// Parses a duration as Go writes it, such as `90s` or `1h30m`.
pub(crate) fn parse(text: &str) -> Option<Duration> {
    Duration::try_from(text.parse::<SignedDuration>().ok()?).ok()
}

#[derive(Clone, Copy, Deserialize)]
#[serde(try_from = "String")]
pub(crate) struct Time(pub(crate) Duration);

impl TryFrom<String> for Time {
    type Error = String;

    fn try_from(text: String) -> Result<Time, String> {
        parse(&text).map(Time).ok_or_else(|| format!("{text} is not a duration such as 90s"))
    }
}

/// The longest time that the calls of a type usually take.
#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(crate) struct UsualDuration {
    pub(crate) create: Option<Time>,
    pub(crate) update: Option<Time>,
    pub(crate) delete: Option<Time>,
    /// Whether the time depends on the object's size, so that history never lowers the estimate.
    pub(crate) size: bool,
    pub(crate) tags: Option<TagUpdate>,
    /// The attributes whose update is as quick as one of tags.
    pub(crate) quick: Vec<String>,
}

/// The estimate for an update of tags alone.
#[derive(Clone, Copy, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum TagUpdate {
    /// It is estimated like any other update.
    Slow,
    #[serde(untagged)]
    Takes(Time),
}

/// A higher estimate that applies if any of its conditions holds. No timeout lowers it.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct SlowCase {
    pub(crate) types: Types,
    pub(crate) create: Option<Time>,
    pub(crate) update: Option<Time>,
    pub(crate) delete: Option<Time>,
    #[serde(default)]
    pub(crate) sets: Vec<String>,
    #[serde(default)]
    pub(crate) has: Vec<String>,
    #[serde(default)]
    pub(crate) plan_removes: Vec<Removal>,
}

/// The delete of an object of a type. With an attribute, the object must have it set, and changing
/// it counts too.
#[derive(Debug, Deserialize, PartialEq, Eq, PartialOrd, Ord)]
#[serde(from = "String")]
pub(crate) struct Removal {
    pub(crate) ty: String,
    pub(crate) attribute: Option<String>,
}

impl From<String> for Removal {
    fn from(text: String) -> Removal {
        match text.split_once('.') {
            Some((ty, name)) => Removal { ty: ty.to_owned(), attribute: Some(name.to_owned()) },
            None => Removal { ty: text, attribute: None },
        }
    }
}

/// A wait that calls make if all its conditions hold. Its times are the default limits.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Wait {
    pub(crate) types: Types,
    /// By the path of an argument.
    #[serde(default, rename = "if")]
    pub(crate) conditions: BTreeMap<String, Expected>,
    pub(crate) create: Option<Time>,
    pub(crate) update: Option<Time>,
    pub(crate) delete: Option<Time>,
    /// The argument that has the limit in seconds, if the `timeouts` block does not set it.
    pub(crate) limit: Option<String>,
    /// How often one call may wait for `limit`. The default is once.
    pub(crate) times: Option<u32>,
}

/// The values of an argument that make a call wait.
#[derive(Deserialize)]
#[serde(untagged, deny_unknown_fields)]
pub(crate) enum Expected {
    IsSet(bool),
    OneOf(Vec<String>),
    AnyString { except: Vec<String> },
}
