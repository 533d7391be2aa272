//! The line with which every page, list and message about a run starts.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::fmt;

/// What a run is for and who is behind it, as text for people. Users chose parts of it, so it must
/// be escaped.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Headline {
    /// The title of its commit, or its operation, such as `Rollback from 1a2b3c4 to 5d6e7f8`.
    pub what: String,
    /// Who pushed, wrote or requested it.
    pub who: String,
    /// The name of an operation that an approver must not mistake for an ordinary change, such as
    /// `rollback`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub caution: Option<String>,
}

impl fmt::Display for Headline {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}, by {}", self.what, self.who)
    }
}
