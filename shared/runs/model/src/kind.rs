//! The kinds of runs.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// What a run is for, and what has started it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum RunKind {
    /// Only plans, for a pull request or a request.
    Preview,
    /// Plans and applies a commit that was pushed to the estate's branch.
    Push,
    /// Plans and applies on request.
    Submitted,
    /// Plans and applies because of another run, such as one that changed an upstream output.
    FollowUp,
    /// Applies the plan of an earlier run.
    SavedPlan,
    /// Reverts drift findings.
    AutomaticRevert,
    /// Checks for drift as part of a scan, whose execution starts it.
    ScheduledCheck,
    /// Checks for drift on request.
    RequestedCheck,
    /// Checks the instances that CloudTrail events have named.
    EventCheck,
    /// Checks the findings that another run may have resolved.
    RepairCheck,
}
