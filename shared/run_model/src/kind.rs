//! The kinds of runs. [`Origin::kind`](crate::origin::Origin::kind) decides which a run is.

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

impl RunKind {
    /// Whether the run checks for drift.
    pub fn is_check(self) -> bool {
        use RunKind::{EventCheck, RepairCheck, RequestedCheck, ScheduledCheck};
        matches!(self, ScheduledCheck | RequestedCheck | EventCheck | RepairCheck)
    }

    /// Whether the run makes a plan in order to apply it.
    pub fn plans_and_applies(self) -> bool {
        use RunKind::{AutomaticRevert, FollowUp, Push, Submitted};
        matches!(self, Push | Submitted | FollowUp | AutomaticRevert)
    }

    /// Whether the run applies a plan: its own, or that of an earlier run.
    pub fn applies(self) -> bool {
        self.plans_and_applies() || self == RunKind::SavedPlan
    }

    /// Whether the deployment started the run for drift, and chose its targets.
    pub fn has_chosen_targets(self) -> bool {
        matches!(self, RunKind::EventCheck | RunKind::RepairCheck | RunKind::AutomaticRevert)
    }
}
