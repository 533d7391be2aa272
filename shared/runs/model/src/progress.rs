//! The lines that a step prints for each resource while it plans or applies. They are untrusted text.

use crate::artifact::ArtifactReference;
use crate::runner::StepName;
use serde::{Deserialize, Serialize};

/// The maximum number of failure messages that a log repeats.
pub const MOST_FAILURES: usize = 20;
/// The maximum length, in characters, of each failure message that a log repeats.
pub const LONGEST_FAILURE: usize = 500;

/// The progress log of one invocation of a step. Its full text is the artifacts in `parts`, followed by `tail`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ProgressLog {
    pub step: StepName,
    /// How many of the run's stored step outputs (`RunState::notes`) are shown before this log.
    pub notes_before: usize,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub parts: Vec<ArtifactReference>,
    /// The newest lines. They are stored in the run's state instead of an artifact, so that appending takes one write.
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
