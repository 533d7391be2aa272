//! The payloads that the state machine passes between steps. They hold only references, never
//! configuration, values or plans, so execution histories contain no secrets and payloads do not
//! grow with the estate.

use crate::artifact::ArtifactReference;
use engine_model::environment::identifiers::{PlanId, RunId};
use engine_model::record_format::key::{EstateName, EstateNameError};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::fmt;

/// The purpose of a run.
#[derive(
    Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema,
)]
#[serde(rename_all = "snake_case")]
pub enum Mode {
    /// Plan and report the result, as for a pull request.
    Plan,
    /// Plan, wait for approval, then apply, as for a push.
    Deploy,
    /// Apply a plan that an earlier run made.
    Apply,
    /// Check for drift.
    Drift,
}

impl fmt::Display for Mode {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Mode::Plan => "plan",
            Mode::Deploy => "deploy",
            Mode::Apply => "apply",
            Mode::Drift => "drift",
        })
    }
}

/// An estate's name in a payload.
#[derive(
    Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize, JsonSchema,
)]
#[serde(try_from = "String", into = "String")]
pub struct EstateReference(#[schemars(with = "String")] pub EstateName);

impl TryFrom<String> for EstateReference {
    type Error = EstateNameError;
    fn try_from(name: String) -> Result<EstateReference, EstateNameError> {
        EstateName::new(&name).map(EstateReference)
    }
}

impl From<EstateReference> for String {
    fn from(name: EstateReference) -> String {
        name.0.as_str().to_owned()
    }
}

/// A reference to a saved plan.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct PlanReference {
    pub id: PlanId,
    /// The digest that the plan's MAC covers. Approvals name this digest.
    pub plan_digest: String,
    /// The file.
    pub artifact: ArtifactReference,
}

/// Identifies a run in the state machine's payloads. Its author and commit are in the run's state.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RunReference {
    /// Its id, which is also the name of its first execution.
    pub run: RunId,
    pub estate: EstateReference,
    /// Its purpose.
    pub mode: Mode,
    /// The source archive, once it has been fetched.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub bundle: Option<ArtifactReference>,
    /// The plan, once it was made.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub plan: Option<PlanReference>,
    /// The job of the board that the execution is doing.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub job: Option<JobReference>,
}

impl RunReference {
    /// The name of the execution that has this reference.
    pub fn execution(&self) -> &str {
        self.job.as_ref().map_or(self.run.as_str(), |job| &job.execution)
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct JobReference {
    pub execution: String,
    pub number: u64,
    /// Whether it makes an early plan, which is not signed.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_early: bool,
}

/// A step's response, from which the state machine chooses the next state.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "answer", rename_all = "snake_case", deny_unknown_fields)]
pub enum Answer {
    /// Continue with the next step.
    Success {
        /// The updated run.
        run: RunReference,
    },
    /// There is nothing left to do: no changes, or none that this run may make.
    NothingToDo {
        /// The updated run.
        run: RunReference,
    },
    /// A validation stage or a policy rejected the plan. Nothing was changed.
    Rejected {
        run: RunReference,
        /// The machine-readable reason.
        code: String,
    },
    /// The invocation ran out of time. Invoking the step again resumes it.
    Continue { run: RunReference },
    /// Another invocation or transaction is in progress, or a resumed apply is waiting out an
    /// error. Retry the step later.
    Busy {
        run: RunReference,
        /// When to retry, in RFC 3339 format for the state machine's `Wait` state.
        until: String,
    },
    /// The step failed. Any changes that it made are recorded.
    Failed {
        run: RunReference,
        /// The machine-readable reason.
        code: String,
    },
}

impl Answer {
    /// The run that the response is about.
    pub fn run(&self) -> &RunReference {
        match self {
            Answer::Success { run }
            | Answer::NothingToDo { run }
            | Answer::Rejected { run, .. }
            | Answer::Continue { run }
            | Answer::Busy { run, .. }
            | Answer::Failed { run, .. } => run,
        }
    }
}

/// The outcome that the state machine passes to `report`. Every path through it sets one.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Outcome {
    /// All changes were made.
    Applied,
    /// The plan was made, and nothing is to be applied.
    Planned,
    /// A validation stage rejected the plan.
    Rejected,
    /// An approver declined the plan.
    Declined,
    /// A newer push replaced the run.
    Superseded,
    /// The plan was not approved in time.
    TimedOut,
    /// The run was cancelled.
    Cancelled,
    /// A step failed.
    Failed,
}

/// The input of `report`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ReportInvocation {
    pub run: RunReference,
    pub outcome: Outcome,
    /// The machine-readable reason: a step's code, or the name of the state machine's error.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub code: Option<String>,
    /// The ARN of the state machine. Without it, the request cannot start or wake executions.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub machine: Option<String>,
}

/// The input of `fetch`, `plan`, `validate` and `apply`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Invocation {
    pub run: RunReference,
}

/// Asks a worker to unpack providers from the deployment's mirror, and to do nothing else.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct WarmInvocation {
    /// The estate that will need them.
    pub warm: EstateReference,
    /// The text of a dependency lock file.
    pub lock_file: String,
}

impl AsRef<RunReference> for Invocation {
    fn as_ref(&self) -> &RunReference {
        &self.run
    }
}
