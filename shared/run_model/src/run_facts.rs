//! A run, as its estate's ledger sees it.

use engine_model::environment::identifiers::RunId;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

/// The trusted facts about a run.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct RunFacts {
    pub id: RunId,
    /// `None` for an upload, and for a revision that is not resolved yet.
    pub commit: Option<String>,
    pub scope: Scope,
    /// Whether it applies its configuration to the objects that `-target` names. A targeted destroy
    /// or refresh does not.
    pub applies_targets: bool,
    pub trigger: Trigger,
    /// The people whom its push, its request or the run that caused it names.
    pub authors: BTreeSet<String>,
    /// The newer commit whose changes it is known to undo.
    pub rollback: Option<String>,
    /// The earlier run whose plan it applies.
    pub planned_by: Option<RunId>,
    pub requested: i64,
}

/// What has started a run.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Trigger {
    /// The webhook of a push.
    Push,
    /// The deployment has found that the head of the branch needs a run.
    Check,
    /// The webhook of a push that has created the branch.
    NewBranch,
    /// A stale plan of the same commit.
    Repetition,
    /// A stale plan of the same commit that a person has asked for.
    RepeatedRequest,
    /// An upstream estate has changed an output, or no longer blocks this one.
    Upstream,
    /// A drift check whose findings are reverted automatically.
    Drift,
    /// A person has asked for a plan and its apply.
    Request,
    /// A person has asked to apply the plan of an earlier run.
    SavedPlan,
}

/// How much of its configuration a run applies.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Scope {
    /// The whole configuration, with no plan options such as `-replace` or `-var`.
    Full,
    /// The whole configuration, with plan options.
    FullWithOptions,
    /// Only some of it: the run has `-target`, `-refresh-only`, `-adopt` or `-dismiss`.
    Partial,
    /// None of it: the run destroys the estate.
    Destroy,
}

impl RunFacts {
    /// The run that makes, or has made, this run's plan.
    pub fn planner(&self) -> &RunId {
        self.planned_by.as_ref().unwrap_or(&self.id)
    }
}

impl Trigger {
    /// Whether a person has asked for this very run.
    pub fn is_request(self) -> bool {
        matches!(self, Trigger::Request | Trigger::SavedPlan)
    }

    /// Whether a person has asked for this run, or for the one that it repeats.
    pub fn is_submitted(self) -> bool {
        self.is_request() || self == Trigger::RepeatedRequest
    }

    /// Whether the run exists only because the branch has moved.
    pub fn is_move(self) -> bool {
        matches!(self, Trigger::Push | Trigger::Check)
    }

    /// Whether the run is pointless once a later push has changed the estate.
    pub fn follows_branch(self) -> bool {
        self.is_move()
            || matches!(self, Trigger::NewBranch | Trigger::Repetition | Trigger::RepeatedRequest)
    }
}

impl Scope {
    /// Whether a successful run leaves the estate as its configuration says.
    pub fn is_full(self) -> bool {
        matches!(self, Scope::Full | Scope::FullWithOptions)
    }
}
