//! The stored form of a run's state, and the parameters of a new run.
//!
//! [`RunState`] defines the JSON of the record. All other code uses a [`Run`](crate::run::Run).

use crate::artifact::ArtifactReference;
use crate::author::Author;
use crate::counts::{ChangeCounts, RecordChanges};
use crate::kind::RunKind;
use crate::options::RunOptions;
use crate::order::RunOrder;
use crate::person::PlanAuthors;
use crate::progress::ProgressLog;
use crate::reference::{EstateReference, PlanReference, RunReference};
use crate::runner::StepLocation;
use crate::source::{Commit, RunSource};
use crate::status::Status;
use crate::upgrade;
use engine_model::environment::identifiers::{Principal, RunId, WriteId};
use serde::de::Error as _;
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use serde_json::Value;
use std::collections::BTreeSet;

/// The version of the record format.
pub(crate) const FORMAT: u32 = 1;
/// The most seconds between a run's request and its start. Recovery of an interrupted request may
/// come much later, when nobody expects the change any more.
pub const BEGINS_WITHIN: i64 = 24 * 60 * 60;

/// The state of a run.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(remote = "Self")]
pub struct RunState {
    pub format: u32,
    pub(crate) write_id: WriteId,
    pub run: RunId,
    pub estate: EstateReference,
    pub kind: RunKind,
    /// The source of its configuration.
    pub source: RunSource,
    /// The commit to which `fetch` resolved a revision. It does not change if the ref moves.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub resolved: Option<Commit>,
    /// The branch's head before the push.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub before: Option<String>,
    /// Who pushed or requested it.
    pub author: Author,
    /// The authors of the pushed commits: their logins at the host, or their email addresses if the
    /// host knows no login.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub authors: BTreeSet<String>,
    /// Its progress.
    pub status: Status,
    /// The machine-readable reason why it failed or was rejected.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub code: Option<String>,
    /// When it was requested, in seconds since the epoch.
    pub requested: i64,
    /// When this state was last written.
    pub updated: i64,
    /// The execution that has reported its end.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub execution: Option<String>,
    /// The source archive, once it has been fetched.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub bundle: Option<ArtifactReference>,
    /// The plan.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub plan: Option<PlanReference>,
    /// The plan's change counts.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub changes: Option<ChangeCounts>,
    /// The plan's counts of forgotten and moved objects.
    #[serde(default, skip_serializing_if = "RecordChanges::is_empty")]
    pub record_changes: RecordChanges,
    /// Whether the plan changes anything, or found drift.
    #[serde(default)]
    pub has_changes: bool,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub plan_authors: Option<PlanAuthors>,
    /// Who cancelled it. Once this is set, no further step starts.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cancelled_by: Option<Principal>,
    /// The newer push's run that replaced it. Once this is set, no further step starts.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub superseded_by: Option<RunId>,
    /// The token that resumes the waiting execution. It is never shown, because anyone who may send
    /// task results to the state machine could use it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub task_token: Option<String>,
    /// The output of each step, as text with sensitive values masked.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub notes: Vec<ArtifactReference>,
    /// A message that says why the current step is being retried. Cleared when the step finishes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub held_up: Option<ArtifactReference>,
    /// The output of each step in structured form, for pages and comments.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub parts: Vec<ArtifactReference>,
    /// The progress of each invocation of plan and apply, in order.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub progress: Vec<ProgressLog>,
    /// Where plan, validate and apply ran, in order.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub ran_on: Vec<StepLocation>,
    /// The findings of a drift check.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub findings: Option<ArtifactReference>,
    /// A copy of the run's plan options, for lists of runs. The trusted ones are in its
    /// [`Origin`](crate::origin::Origin).
    #[serde(default, skip_serializing_if = "RunOptions::is_empty")]
    pub options: RunOptions,
    /// Its place among the runs of other estates.
    #[serde(default, skip_serializing_if = "RunOrder::is_empty")]
    pub order: RunOrder,
}

impl Serialize for RunState {
    fn serialize<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        RunState::serialize(self, to)
    }
}

impl<'de> Deserialize<'de> for RunState {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<RunState, D::Error> {
        let record = upgrade::with_kind(Value::deserialize(from)?);
        record.and_then(RunState::deserialize).map_err(D::Error::custom)
    }
}

impl RunState {
    /// Fails if the state was stored in a format that this version cannot read.
    pub fn check_format(&self) -> Result<(), String> {
        match self.format {
            FORMAT => Ok(()),
            other => {
                Err(format!("unsupported format {other} (this version reads format {FORMAT})"))
            }
        }
    }

    /// The run's commit. `None` for an upload, or a revision that is not resolved yet.
    pub(crate) fn commit(&self) -> Option<&Commit> {
        match &self.source {
            RunSource::Commit(commit) => Some(commit),
            RunSource::Revision(_) => self.resolved.as_ref(),
            RunSource::Bundle(_) => None,
        }
    }
}

/// The parameters of a new run.
#[derive(Clone, Debug)]
pub struct NewRun {
    pub run: RunId,
    pub estate: EstateReference,
    pub kind: RunKind,
    /// The source of its configuration.
    pub source: RunSource,
    /// The branch's head before the push.
    pub before: Option<String>,
    /// Who pushed or requested it.
    pub author: Author,
    /// The logins or addresses of the authors of the pushed commits.
    pub authors: BTreeSet<String>,
    /// The source archive, if an earlier run fetched it.
    pub bundle: Option<ArtifactReference>,
    /// The plan, if an earlier run made it.
    pub plan: Option<PlanReference>,
}

impl NewRun {
    /// The reference that the run's execution starts with.
    pub fn reference(&self) -> RunReference {
        RunReference {
            run: self.run.clone(),
            estate: self.estate.clone(),
            mode: self.kind.mode(),
            bundle: self.bundle.clone(),
            plan: self.plan.clone(),
            job: None,
        }
    }
}

/// The previous commit of a push, unless the push created its branch. The host can compare the two.
pub fn previous_commit(before: Option<&str>) -> Option<&str> {
    before.filter(|sha| sha.bytes().any(|byte| byte != b'0'))
}
