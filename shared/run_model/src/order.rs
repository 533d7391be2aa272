//! The part of a run's state that concerns its place among other runs. No permission depends on it.

use crate::author::{Names, Retried};
use crate::ids::derived_id;
use crate::plain_status::PlainStatus;
use crate::preview_basis::PreviewBasis;
use crate::promotion::Promotion;
use crate::reference::EstateReference;
use crate::run_changes::RunChanges;
use crate::source::Commit;
use crate::status::Status;
use crate::title::Title;
use crate::upgrade::{RollbackTitle, SupersededRuns};
use crate::used_outputs::UsedOutputs;
use engine_model::environment::identifiers::RunId;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

/// A run's place among the runs of other estates.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct RunOrder {
    /// A copy of the names in its origin.
    #[serde(skip_serializing_if = "Names::is_empty")]
    pub(crate) names: Names,
    /// Why the deployment started the run by itself.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub cause: Option<Cause>,
    /// A copy of the field in [`Origin`](crate::origin::Origin), as is `retried`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) rollout: Option<Rollout>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) retried: Option<Retried>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) ended_by: Option<String>,
    /// For a rollback, the newer commit whose changes it undoes. This is an untrusted copy of the
    /// field in [`Origin`](crate::origin::Origin).
    #[serde(skip_serializing_if = "Option::is_none")]
    pub rollback: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) rollback_title: Option<RollbackTitle>,
    /// A copy of the changes that it applies or undoes.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) changes: Option<RunChanges>,
    /// For a pull request that is behind its branch, whether its head or its merge was planned.
    /// Copied from the run's [`Origin`](crate::origin::Origin).
    #[serde(skip_serializing_if = "Option::is_none")]
    pub preview_basis: Option<PreviewBasis>,
    /// The title of its pull request or commit. This is an untrusted copy of the field in
    /// [`Origin`](crate::origin::Origin).
    #[serde(skip_serializing_if = "Option::is_none")]
    pub title: Option<Title>,
    /// Which commits the earlier stages lack. Set once the run stops waiting for those stages. This
    /// is an untrusted copy of the field in [`Origin`](crate::origin::Origin).
    #[serde(skip_serializing_if = "Option::is_none")]
    pub promotion: Option<Promotion>,
    /// The earlier stage that it waits for.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub held_by_stage: Option<String>,
    /// The run that it waits for.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub waiting_for: Option<AwaitedEstate>,
    /// Whether its estate is `read_only`, so that it starts no apply.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub is_paused: bool,
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub waits_for_reader: bool,
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub is_off_branch: bool,
    /// The run that blocked it, if it is a preview or from a release up to 0.1.5.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub blocked_by: Option<Blocker>,
    #[serde(skip_serializing_if = "SupersededRuns::is_empty")]
    pub(crate) supersedes: SupersededRuns,
    /// The estates downstream, for the run of a pull request, a destroy or a rollback.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub downstream: BTreeSet<EstateReference>,
    /// The outputs of other estates that its configuration uses.
    #[serde(skip_serializing_if = "UsedOutputs::is_all")]
    pub uses: UsedOutputs,
    /// The upstream estates that were known when it was allowed to plan. `None` if the run does not
    /// wait for others.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub awaited: Option<BTreeSet<EstateReference>>,
    /// The estates whose outputs its plan read.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub read: BTreeSet<EstateReference>,
    /// Whether its plan has left the read of another state to the apply, so that `read` may lack
    /// an estate.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub(crate) has_postponed_read: bool,
    /// The outputs that its apply changed.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub changed_outputs: BTreeSet<String>,
    /// The estates that must be applied before the rest of a preview can be planned.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub(crate) planned_after: BTreeSet<EstateReference>,
}

impl RunOrder {
    pub fn is_empty(&self) -> bool {
        *self == RunOrder::default()
    }
}

/// Why the deployment started a run by itself.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Cause {
    /// The event that started it.
    pub reason: Reason,
    /// The run that caused the new run. The new run joins that run's rollout.
    #[serde(flatten)]
    pub after: UpstreamRun,
    /// The estates in the chain of automatic runs that led to this one. No estate is planned twice
    /// in a chain, so a dependency cycle cannot loop forever.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub chain: BTreeSet<EstateReference>,
    /// Whether both runs are previews.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    is_preview: bool,
}

/// An event that starts a run.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum Reason {
    /// An upstream estate changed an output that this estate uses.
    OutputsChanged,
    /// The upstream estate that blocked this estate's last run has succeeded. Only runs of
    /// releases up to 0.1.5 have this.
    Unblocked,
    /// This estate's plan was refused as stale.
    Stale,
    /// A drift check found changes that the estate reverts automatically.
    Drift,
    /// A run may have resolved drift findings.
    Repaired,
}

/// A run that comes before another one.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct UpstreamRun {
    pub estate: EstateReference,
    pub run: RunId,
    pub rollout: Rollout,
}

impl UpstreamRun {
    pub fn new(estate: EstateReference, run: RunId, rollout: Rollout) -> UpstreamRun {
        UpstreamRun { estate, run, rollout }
    }
}

/// An estate that a run waits for.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AwaitedEstate {
    pub estate: EstateReference,
    /// Its open run, or else its last one.
    pub run: Option<RunId>,
}

/// An upstream run that did not succeed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Blocker {
    /// Its estate.
    pub estate: EstateReference,
    /// Its ID.
    #[schemars(with = "String")]
    pub run: RunId,
    /// How it ended. `None` if it did not end in time.
    pub status: Option<Status>,
    /// Its code.
    pub code: Option<String>,
}

impl Cause {
    pub fn new(reason: Reason, after: UpstreamRun, chain: BTreeSet<EstateReference>) -> Cause {
        Cause { reason, after, chain, is_preview: false }
    }

    pub fn from_planned_outputs(after: UpstreamRun, chain: BTreeSet<EstateReference>) -> Cause {
        Cause { is_preview: true, ..Cause::new(Reason::OutputsChanged, after, chain) }
    }

    pub fn explanation(&self) -> String {
        let estate = &self.after.estate.0;
        let run = &self.after.run;
        let because = match self.reason {
            Reason::OutputsChanged if self.is_preview => {
                format!("run {run} of {estate} plans to change an output that this estate uses")
            }
            Reason::OutputsChanged => {
                format!("run {run} of {estate} changed an output that this estate uses")
            }
            Reason::Unblocked => {
                format!("{estate} blocked an earlier run, and since its run {run} no longer does")
            }
            Reason::Stale => format!("the plan of run {run} had become stale"),
            Reason::Drift => format!("drift check {run} found changes that this estate reverts"),
            Reason::Repaired => format!("run {run} may have resolved drift findings"),
        };
        format!("Started automatically, because {because}.")
    }
}

impl Blocker {
    pub fn new(
        estate: EstateReference,
        run: RunId,
        status: Option<Status>,
        code: Option<String>,
    ) -> Blocker {
        Blocker { estate, run, status, code }
    }

    pub fn explanation(&self) -> String {
        let ending = match self.status {
            None => "did not end within a week".to_owned(),
            Some(status) => {
                format!("ended as \"{}\"", PlainStatus::with_code(status, self.code.as_deref()))
            }
        };
        format!("Blocked: run {} of {} {ending}. Nothing was changed.", self.run, self.estate.0)
    }
}

/// Identifies a rollout.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Rollout(RunId);

impl Rollout {
    pub fn for_commit(commit: &Commit) -> Rollout {
        Rollout(derived_id(&["rollout", &commit.repository, &commit.sha]))
    }

    /// The previews of a commit in one pull request or merge group. They are ordered like runs.
    pub fn for_previews(commit: &Commit) -> Rollout {
        let number = commit.pull_request.map(|number| number.to_string()).unwrap_or_default();
        Rollout(derived_id(&["previews", &commit.repository, &commit.sha, &commit.branch, &number]))
    }

    /// The rollout of a request: the run with this ID, its retries and its follow-ups.
    pub fn for_single_run(run: &RunId) -> Rollout {
        Rollout(run.clone())
    }

    /// The name in the address of its page: the commit of a push, and otherwise its ID.
    pub fn name(&self, commit: Option<&Commit>) -> String {
        match commit {
            Some(commit) if Rollout::for_commit(commit) == *self => commit.sha.clone(),
            _ => self.0.to_string(),
        }
    }

    pub fn id(&self) -> &RunId {
        &self.0
    }
}
