//! Verdicts: the results of a saved plan's stages, as data.

use crate::environment::identifiers::Principal;
use serde::{Deserialize, Serialize};
use std::fmt;
use values::remedy::Remedy;

/// One named check of a saved plan.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Stage {
    /// Did the records stay the same during planning?
    Snapshot,
    /// Is the plan signed with our key, intact, unexpired, unused, and for this configuration and
    /// these providers?
    Authenticity,
    /// Is it for this estate?
    Lineage,
    /// Did other runs write meanwhile?
    Serial,
    /// Did the records that the plan depends on change?
    Records,
    /// Did the remote objects that the plan depends on change?
    Resources,
    /// Did the outputs of other estates change?
    Upstream,
    /// Does the team's own policy allow it?
    Policy,
}

/// The result of one check.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Outcome {
    /// As planned.
    Pass,
    /// Could not, or need not, be checked.
    NotChecked,
    /// Different, and harmless.
    Warn,
    /// The plan must not be applied.
    Reject,
}

/// What kind of rejection, for programs.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum RejectCode {
    /// A record has changed.
    Stale,
    /// A remote object has changed.
    Drifted,
    /// The plan has a wrong signature, or is damaged, expired or already used.
    Unauthentic,
    /// Another transaction holds a claim.
    Busy,
    /// An unrecorded object may exist.
    InDoubt,
    /// The team's own policy rejects the plan.
    Policy,
}

impl RejectCode {
    /// Its machine-readable name.
    pub fn as_str(self) -> &'static str {
        match self {
            RejectCode::Stale => "stale",
            RejectCode::Drifted => "drifted",
            RejectCode::Unauthentic => "unauthentic",
            RejectCode::Busy => "busy",
            RejectCode::InDoubt => "in_doubt",
            RejectCode::Policy => "policy",
        }
    }
}

/// The verdict of one stage on one thing.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Verdict {
    pub stage: Stage,
    pub outcome: Outcome,
    /// The kind of rejection, if it is one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub code: Option<RejectCode>,
    /// A sentence that describes the comparison and its result.
    pub message: String,
    /// The instance or output concerned.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub address: Option<String>,
    /// The attribute concerned.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub path: Option<String>,
    /// The value that the plan depends on, masked if it is sensitive.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub planned: Option<String>,
    /// The value that was found, masked if it is sensitive.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub actual: Option<String>,
    /// The command or edit that fixes it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub remedy: Option<String>,
    /// Who accepted the finding, so that it does not reject.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub waived_by: Option<Principal>,
}

impl Verdict {
    /// A verdict on a stage as a whole.
    pub fn new(stage: Stage, outcome: Outcome, message: impl Into<String>) -> Verdict {
        Verdict {
            stage,
            outcome,
            code: None,
            message: message.into(),
            address: None,
            path: None,
            planned: None,
            actual: None,
            remedy: None,
            waived_by: None,
        }
    }
}

impl Verdict {
    /// A rejection.
    pub fn reject(stage: Stage, code: RejectCode, message: impl Into<String>) -> Verdict {
        Verdict { code: Some(code), ..Verdict::new(stage, Outcome::Reject, message) }
    }
    /// Sets the instance or output concerned.
    #[must_use]
    pub fn on(mut self, address: impl fmt::Display) -> Verdict {
        self.address = Some(address.to_string());
        self
    }
    /// Sets the planned and the actual value.
    #[must_use]
    pub fn compared(mut self, planned: impl fmt::Display, actual: impl fmt::Display) -> Verdict {
        self.planned = Some(planned.to_string());
        self.actual = Some(actual.to_string());
        self
    }
    /// Sets the command or edit that fixes it.
    #[must_use]
    pub fn remedy(mut self, remedy: impl Into<String>) -> Verdict {
        self.remedy = Some(remedy.into());
        self
    }
    /// Whether the plan must not be applied.
    pub fn is_reject(&self) -> bool {
        self.outcome == Outcome::Reject
    }
}

impl fmt::Display for Stage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Stage::Snapshot => "snapshot",
            Stage::Authenticity => "authenticity",
            Stage::Lineage => "lineage",
            Stage::Serial => "serial",
            Stage::Records => "records",
            Stage::Resources => "resources",
            Stage::Upstream => "upstream",
            Stage::Policy => "policy",
        })
    }
}

impl fmt::Display for Outcome {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Outcome::Pass => "pass",
            Outcome::NotChecked => "not checked",
            Outcome::Warn => "warn",
            Outcome::Reject => "reject",
        })
    }
}

/// One line: `records: reject: …`, with address, attribute and remedy.
impl fmt::Display for Verdict {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}: ", self.stage, self.outcome)?;
        if let Some(address) = &self.address {
            write!(f, "{address}{}: ", self.path.as_deref().unwrap_or_default())?;
        }
        f.write_str(&self.message)?;
        if let (Some(planned), Some(actual)) = (&self.planned, &self.actual) {
            write!(f, " (planned {planned}, found {actual})")?;
        }
        if let Some(remedy) = &self.remedy {
            write!(f, "; {remedy}")?;
        }
        Ok(())
    }
}

/// The remedy of making a new plan.
pub const PLAN_AGAIN: Remedy<'static> = Remedy::PlanAgain;
