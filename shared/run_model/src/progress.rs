//! What the steps of a run have recorded. Functions that run providers can write all of it, so no
//! permission depends on it.

use crate::artifact::ArtifactReference;
use crate::counts::PlanCounts;
use crate::order::{AwaitedEstate, Blocker};
use crate::person::PlanAuthors;
use crate::reference::{EstateReference, PlanReference};
use crate::runner::{StepLocation, StepName};
use crate::upgrade::SupersededRuns;
use crate::used_outputs::UsedOutputs;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

/// The maximum number of failure messages that a log repeats.
pub const MAX_FAILURES: usize = 20;
/// The maximum length, in characters, of each failure message that a log repeats.
pub const MAX_FAILURE_LENGTH: usize = 500;

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct RunProgress {
    /// When the run's state was last written, in seconds since the epoch.
    pub updated: i64,
    /// The machine-readable reason why the run failed or was rejected.
    pub code: Option<String>,
    /// The name of the person who has declined, cancelled or stopped it.
    pub ended_by: Option<String>,
    /// The execution that has reported its end.
    pub execution: Option<String>,
    /// The token that resumes the waiting execution. It is never shown, because anyone who may send
    /// task results to the state machine could use it.
    pub task_token: Option<String>,

    /// The source archive, once it has been fetched.
    pub bundle: Option<ArtifactReference>,
    pub plan: Option<PlanReference>,
    /// `None` until the run has planned.
    pub changes: Option<PlanCounts>,
    /// Whether the plan changes anything, or found drift. The counts do not say: they leave out
    /// outputs and findings.
    pub has_changes: bool,
    /// A copy of the authors of a plan that needs an approval, by which the dashboard sorts it.
    pub plan_authors: Option<PlanAuthors>,
    /// The findings of a drift check.
    pub findings: Option<ArtifactReference>,

    /// The output of each step, as text with sensitive values masked.
    pub notes: Vec<ArtifactReference>,
    /// A message that says why the current step is being retried. Cleared when the step finishes.
    pub held_up: Option<ArtifactReference>,
    /// The output of each step in structured form, for pages and comments.
    pub parts: Vec<ArtifactReference>,
    /// The log of each invocation of plan and apply, in order.
    pub logs: Vec<ProgressLog>,
    /// Where plan, validate and apply ran, in order.
    pub ran_on: Vec<StepLocation>,

    pub waiting_for: Option<AwaitedEstate>,
    /// Whether its estate is `read_only`, so that it starts no apply.
    pub is_paused: bool,
    /// Whether `waiting_for` reads this estate, and goes first because the plan is a removal.
    pub waits_for_reader: bool,
    /// Whether the branch lacked the commit of its push when the run began.
    pub is_off_branch: bool,
    /// Whether it makes a plan while it waits. This is not stored.
    pub plans_early: bool,
    pub blocked_by: Option<Blocker>,
    /// The earlier stage that it waits for.
    pub held_by_stage: Option<String>,
    pub(crate) supersedes: SupersededRuns,
    /// The estates downstream, for the run of a pull request.
    pub downstream: BTreeSet<EstateReference>,
    /// The outputs of other estates that its configuration uses.
    pub uses: UsedOutputs,
    /// The upstream estates that were known when it was allowed to plan. `None` if the run does not
    /// wait for others.
    pub awaited: Option<BTreeSet<EstateReference>>,
    /// The estates whose outputs its plan read.
    pub read: BTreeSet<EstateReference>,
    /// Whether its plan has left the read of another state to the apply, so that `read` may lack
    /// an estate.
    pub has_postponed_read: bool,
    /// The outputs that its apply changed.
    pub changed_outputs: BTreeSet<String>,
    /// The estates that must be applied before the rest of a preview can be planned.
    pub planned_after: BTreeSet<EstateReference>,
}

/// The lines that one invocation of a step prints for each resource. Its full text is the artifacts
/// in `parts`, followed by `tail`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ProgressLog {
    pub step: StepName,
    /// How many of the run's stored step outputs (`RunProgress::notes`) are shown before this log.
    pub notes_before: usize,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub parts: Vec<ArtifactReference>,
    /// The newest lines. They are stored in the run's state instead of an artifact, so that
    /// appending takes one write.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub tail: String,
    /// The lines that report failures, until the step's diagnostics replace them.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub failures: Vec<String>,
}

impl ProgressLog {
    /// A log without any lines.
    pub fn new(step: StepName, notes_before: usize) -> ProgressLog {
        let (parts, tail, failures) = Default::default();
        ProgressLog { step, notes_before, parts, tail, failures }
    }

    /// Puts the log at a position among a run's logs. Repeating that changes nothing.
    pub fn put(&self, logs: &mut Vec<ProgressLog>, position: usize) {
        match logs.get_mut(position) {
            Some(log) => log.clone_from(self),
            None => logs.push(self.clone()),
        }
    }
}
