//! Where a step runs: in a function with a short time limit, or on the long runner.

use crate::reference::{Answer, RunReference};
use engine_model::environment::stop::Deadline;
use jiff::Timestamp;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::fmt;
use std::time::Duration;

/// A step that can move to the long runner.
#[derive(
    Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema,
)]
#[serde(rename_all = "snake_case")]
pub enum StepName {
    /// Makes the saved plan.
    Plan,
    /// Checks the saved plan.
    Validate,
    /// Applies the saved plan.
    Apply,
}

impl fmt::Display for StepName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            StepName::Plan => "plan",
            StepName::Validate => "validate",
            StepName::Apply => "apply",
        })
    }
}

/// The compute that runs a step.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(tag = "runner", rename_all = "snake_case")]
pub enum Compute {
    /// A Lambda function.
    Lambda,
    /// The long runner of a stack.
    #[serde(rename = "codebuild")]
    CodeBuild {
        /// The id of the build.
        build: String,
    },
    /// `plumb serve`.
    Serve,
    /// The long runner of `plumb serve`.
    ServeLong,
}

impl Compute {
    /// Whether this is a long runner.
    pub fn is_long(&self) -> bool {
        matches!(self, Compute::CodeBuild { .. } | Compute::ServeLong)
    }
}

impl fmt::Display for Compute {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Compute::Lambda => f.write_str("Lambda"),
            Compute::CodeBuild { build } => write!(f, "the long runner (CodeBuild build {build})"),
            Compute::Serve => f.write_str("plumb serve"),
            Compute::ServeLong => f.write_str("the long runner (in plumb serve)"),
        }
    }
}

/// Records that a step of a run, or a part of it, ran on some compute.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct StepLocation {
    /// The step.
    pub step: StepName,
    /// Where it ran.
    #[serde(flatten)]
    pub compute: Compute,
}

/// How the timeout of a build compares with the one that the stack has asked for.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum BuildTimeout {
    AsRequested,
    /// The account allows less.
    Shortened {
        minutes: u16,
    },
    /// The build could not read its own timeout.
    Unknown,
}

/// One invocation of a step: where it runs, how much time it has, and whether it can hand over to a
/// long runner.
#[derive(Clone, Debug)]
pub struct Runner {
    pub compute: Compute,
    pub started: Timestamp,
    pub deadline: Deadline,
    long_runner: Option<Duration>,
    build_timeout: BuildTimeout,
}

impl Runner {
    /// An invocation that has no long runner to hand over to.
    pub fn new(compute: Compute, started: Timestamp, deadline: Deadline) -> Runner {
        Runner {
            compute,
            started,
            deadline,
            long_runner: None,
            build_timeout: BuildTimeout::AsRequested,
        }
    }

    /// Lets the invocation hand over to a long runner that has `time` for a step.
    #[must_use]
    pub fn with_long_runner(self, time: Duration) -> Runner {
        Runner { long_runner: Some(time), ..self }
    }

    #[must_use]
    pub fn with_build_timeout(self, build_timeout: BuildTimeout) -> Runner {
        Runner { build_timeout, ..self }
    }

    pub fn build_timeout(&self) -> BuildTimeout {
        self.build_timeout
    }

    /// A warning for the run's output, if the step may have less time than the stack has asked for.
    pub fn warning(&self) -> Option<String> {
        match self.build_timeout {
            BuildTimeout::AsRequested => None,
            BuildTimeout::Shortened { minutes } => Some(format!(
                "Warning: CodeBuild ends this build after {minutes} minutes, whatever LongRunnerTimeoutMinutes says. The step keeps to that limit."
            )),
            BuildTimeout::Unknown => Some(
                "Warning: This build could not read its own timeout, and relies on \
                 LongRunnerTimeoutMinutes. An account may end builds after 45 minutes. See the \
                 build's log; in a VPC, the subnets need a route to CodeBuild."
                    .to_owned(),
            ),
        }
    }

    pub fn can_hand_over(&self) -> bool {
        self.long_runner.is_some()
    }

    /// The most time that this deployment can give to one provider call.
    pub fn longest_invocation(&self) -> Duration {
        let own_duration = self.deadline.end.duration_since(self.started);
        self.long_runner.unwrap_or_else(|| Duration::try_from(own_duration).unwrap_or_default())
    }

    /// Says how to give a step more time than [`Runner::longest_invocation`].
    pub fn remedy(&self) -> &'static str {
        if !self.can_hand_over() && !self.compute.is_long() {
            "The long runner is turned off. Set the stack parameter LongRunner to enabled (and VpcId, if the stack has SubnetIds)"
        } else if matches!(self.build_timeout, BuildTimeout::Shortened { .. }) {
            "That is too long for the build timeout that CodeBuild imposes on this account. Service Quotas does not list that limit, so ask AWS Support to remove it"
        } else {
            "That is too long even for the long runner. Raise the stack parameter LongRunnerTimeoutMinutes (at most 2160)"
        }
    }
}

/// The response of a step that can move to the long runner.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(tag = "answer", rename_all = "snake_case")]
pub enum StepAnswer {
    /// The state machine has to run the same step on the long runner.
    LongRunner { run: RunReference },
    /// Any other response.
    #[serde(untagged)]
    Other(Answer),
}
