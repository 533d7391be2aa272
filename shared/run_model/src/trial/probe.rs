//! The observations that a step of a trial makes with its own role.

use crate::runner::BuildTimeout;
use serde::{Deserialize, Serialize};
use std::fmt;

/// A step with a role of its own that runs providers.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum TrialStep {
    Preview,
    Plan,
    Validate,
    Apply,
}

/// A step, and where it ran.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct StepLocation {
    pub on_long_runner: bool,
    pub step: TrialStep,
}

impl fmt::Display for StepLocation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self.step {
            TrialStep::Preview => "preview",
            TrialStep::Plan => "plan",
            TrialStep::Validate => "validate",
            TrialStep::Apply => "apply",
        })?;
        f.write_str(if self.on_long_runner { " on the long runner" } else { "" })
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Probe {
    pub place: StepLocation,
    /// Whether the step could move to a long runner.
    pub can_hand_over: bool,
    pub build_timeout: BuildTimeout,
    pub has_records_in_cluster: bool,
    pub roles: Vec<RoleAttempt>,
    /// Only `apply` can write records, so only it tries uploads.
    pub uploads: Option<Uploads>,
}

/// The setting in which an estate names a role.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Purpose {
    Plan,
    Apply,
    /// Both `plan.role` and `apply.role`.
    Shared,
    /// Either setting of a protected estate. A trial runs on the standard workers.
    Protected,
}

impl Purpose {
    pub fn is_for(self, step: TrialStep) -> bool {
        match self {
            Purpose::Plan => step != TrialStep::Apply,
            Purpose::Apply => step == TrialStep::Apply,
            Purpose::Shared => true,
            Purpose::Protected => false,
        }
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RoleAttempt {
    pub estate: String,
    pub role: String,
    pub purpose: Purpose,
    pub result: Assumption,
}

/// The result of trying to assume a role.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Assumption {
    Assumed,
    /// The step could not assume the role directly, but could through this role, the estate's
    /// `plan.role`.
    Through(String),
    Denied,
    /// The request failed for this reason, and would fail in a real run too.
    Failed(String),
    /// The request was throttled, or there was no time to make it.
    Unknown(String),
}

/// The results of uploads to the bucket. An error says what went wrong.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Uploads {
    pub conditional: Result<(), String>,
    /// An upload that is streamed from a file, and read back.
    pub streamed: Result<(), String>,
    /// Checksums are sent only to Amazon's own endpoints.
    pub sends_checksums: bool,
}
