//! The API call that probably caused a finding.

use crate::visible::named;
use engine_model::environment::clock::moment;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The maximum number of other principals that a description names.
const NAMED: usize = 3;

/// The API call that most likely caused a finding. Events name objects and not attributes, so if
/// there were several calls, any of them may be the cause.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Attribution {
    /// The caller.
    pub principal: String,
    /// The API call, such as `ec2:AuthorizeSecurityGroupIngress`.
    pub call: String,
    /// When it was made, in seconds since the epoch.
    pub time: i64,
    /// The ID of its event in CloudTrail.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub event: Option<String>,
    /// How many other calls are also candidates.
    #[serde(default)]
    pub other_calls: usize,
    /// The callers of those, other than `principal`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub other_principals: Vec<String>,
}

impl Attribution {
    /// One line, such as `by PRINCIPAL with CALL at TIME`, with invisible characters spelled out.
    pub fn description(&self) -> String {
        let Attribution { principal, call, time, .. } = self;
        let others =
            self.other_candidates().map(|candidates| format!(", {candidates}")).unwrap_or_default();
        let text = format!("by {principal} with {call} at {}{others}", moment(*time));
        named(&text).replace(['\n', '\t'], " ")
    }

    /// For example `or by one of 2 other calls (other callers: PRINCIPAL)`. `None` if this call is
    /// the only candidate.
    pub(crate) fn other_candidates(&self) -> Option<String> {
        let calls = match self.other_calls.max(self.other_principals.len()) {
            0 => return None,
            1 => "or by 1 other call".to_owned(),
            count => format!("or by one of {count} other calls"),
        };
        let (listed, rest) = self.other_principals.split_at(self.other_principals.len().min(NAMED));
        Some(match (listed.join(", "), rest.len()) {
            (names, _) if names.is_empty() => calls,
            (names, 0) => format!("{calls} (other callers: {names})"),
            (names, more) => format!("{calls} (other callers: {names} and {more} more)"),
        })
    }
}
