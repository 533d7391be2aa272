//! The values that news, facts and views have in common.

use super::estate_set::EstateSet;
use crate::reference::EstateReference;
use crate::used_outputs::UsedOutputs;
use engine_model::environment::identifiers::{Principal, RunId};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// A reading of the board's clock, which numbers all pushes, runs, jobs and changes. The default is
/// earlier than all of them.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Tick(pub(super) u64);

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct BranchName {
    /// The repository, with its host.
    pub repository: String,
    pub branch: String,
}

/// The digest of a plan's changes. Two plans with the same changes have the same one.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct PlanDigest(pub String);

/// The values of variables by name, as `-var` takes them.
pub type Values = BTreeMap<String, String>;

/// New values of variables. `None` forgets one.
pub type ValueChanges = BTreeMap<String, Option<String>>;

/// The request that has made a release.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReleaseRequest {
    pub id: RunId,
    pub author: Principal,
    /// It is only for display.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub author_name: Option<String>,
}

/// The kind of change that a run makes to its estate.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Kind {
    /// Applies a commit to the whole estate. No other kind makes a commit count as applied.
    Full,
    /// Has `-target`, `-replace`, `-refresh-only`, `-adopt` or `-dismiss`.
    Partial,
    /// Reverts drift automatically.
    Revert,
    /// Has `-var`.
    Variables,
    Destroy,
    Upload,
}

/// Why a run exists.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Cause {
    Push,
    Request,
    /// A request to apply the plan of an earlier run.
    SavedPlan,
    /// This upstream run has changed an output.
    Outputs(EstateReference, RunId),
    /// The plan of this run was stale.
    Stale(RunId),
    /// This run was lost.
    Outage(RunId),
    RollbackDeclined,
    /// A release was made, or taken back.
    Release,
    /// The estate is new, has another branch or other `paths`, or may read a renamed estate.
    Settings,
    /// The board was converted or restored.
    Restore,
}

/// How a run has ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Outcome {
    /// It was applied, or its plan was empty.
    Succeeded,
    Failed,
    /// A person has stopped its apply.
    Stopped,
    /// An outage has ended it.
    Lost,
    /// A person has declined or cancelled it before its apply began.
    Declined,
    /// It has expired, or a check has refused it before its apply began.
    Refused,
    /// Its plan was found to be stale before its apply began.
    Stale,
    /// The board has dropped it, usually for a newer run.
    Superseded,
}

/// The facts of a plan that affect the order of runs.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Plan {
    pub digest: PlanDigest,
    pub result: PlanResult,
    /// Whether its only changes are commands.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub has_only_commands: bool,
    /// Whether the commit does not define the estate, so that no released value was used.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_not_enabled: bool,
    pub changes_outputs: bool,
    pub removal: Option<Removal>,
    /// The resource types that it deletes. A replacement is no deletion, and nor is forgetting.
    pub deletes: BTreeSet<String>,
    /// The resource types that it creates. A replacement is no creation, and nor is an import.
    pub creates: BTreeSet<String>,
    /// Whether it needs a person for a change that no push has brought: it repeats an interrupted
    /// command, for example, or undoes an apply from the CLI.
    pub has_objection: bool,
    pub dependencies: Dependencies,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum PlanResult {
    Failed,
    Empty,
    Changes,
}

/// A plan that creates nothing, and adds nothing to an output.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Removal {
    /// It has only deletions, and removes no part of an output.
    Objects,
    /// It removes a part of an output.
    Outputs,
}

/// The estates and outputs that a plan has read.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Dependencies {
    pub estates: BTreeSet<EstateReference>,
    pub outputs: UsedOutputs,
    /// False if the plan leaves the read of a state to its apply.
    pub is_complete: bool,
}

/// The way in which a change has gone wrong in an estate.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Setback {
    /// A person has declined, cancelled or stopped its run.
    Declined,
    RolledBack,
    /// It is a force push over a commit that the estate may have applied.
    Forced,
    Failed,
    /// A later change may have taken it back before it was applied.
    Skipped,
    /// It has come back through the outputs of estates that read each other.
    Circular,
}

/// Why a plan with changes needs a person, whatever the estate's settings.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Reason {
    /// It undoes a push that the estate has applied, at least in part.
    UndoesPush,
    /// It undoes a destroy, a run with `-var` or an upload.
    UndoesRun(Kind),
    /// It keeps a push that a rollback was to undo.
    DropsRollback,
    /// It is a rollback that undoes a release.
    UndoesRelease,
    /// It brings a release after a rollback.
    ReleaseAfterRollback,
    HasOptions,
    /// It is an automatic revert that would also bring a change.
    RevertBringsChange,
    /// It is an upload in a later stage. Only an override covers this.
    SkipsStages,
    /// It carries a change from before an upgrade, the end of a pause, or new settings.
    OpenChange,
    /// The board was restored, and may have lost a decision.
    Restored,
    /// It carries a change that had this setback, here or in an estate before.
    Setback(Setback),
    /// An earlier stage lacks one of its changes, and it does not wait for that.
    AheadOfStage,
    /// It removes something, and a reader has a later commit.
    MayBeInUse,
    /// Its stage has `own_approval`, and it waits for no earlier stage any more.
    OwnApproval,
    /// See [`Plan::has_objection`].
    Objection,
}

/// How far a reason goes. An approval stops covering a reason that has grown.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Extent {
    /// The estates that cause it.
    pub(super) estates: EstateSet,
    /// The time of its newest cause.
    pub(super) newest: Tick,
}

pub(super) type Reasons = BTreeMap<Reason, Extent>;

/// The plan that an approver saw. A [`RunView`](super::RunView) has one for an approval, and one
/// for an override.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Shown {
    pub(super) digest: PlanDigest,
    pub(super) at: Tick,
    pub(super) reasons: Vec<(Reason, Extent)>,
    /// The estates that an override goes ahead of.
    pub(super) lifted: EstateSet,
}

impl Tick {
    pub(super) fn is_zero(&self) -> bool {
        self.0 == 0
    }
}

impl Shown {
    pub fn digest(&self) -> &PlanDigest {
        &self.digest
    }

    /// A review or an early approval covers the changes, and no reason. `at` is the board's
    /// [clock](super::Board::clock) when it was found to count.
    pub fn without_reasons(digest: PlanDigest, at: Tick) -> Shown {
        Shown { digest, at, reasons: Vec::new(), lifted: EstateSet::default() }
    }
}

impl Extent {
    pub(super) fn covers(&self, other: &Extent) -> bool {
        other.newest <= self.newest && other.estates.is_subset(&self.estates)
    }

    pub(super) fn add(&mut self, estates: &EstateSet, newest: Tick) {
        self.estates.add_all(estates);
        self.newest = self.newest.max(newest);
    }
}

impl From<Tick> for u64 {
    fn from(tick: Tick) -> u64 {
        tick.0
    }
}
