//! The response about a rollback of several estates.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The estates that have applied changes which a commit lacks.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct RollbackView {
    /// The full hash of the commit to go back to.
    pub commit: String,
    /// In the order of their stages and dependencies.
    pub estates: Vec<RollbackEstate>,
    /// The estates that cannot be rolled back to the commit.
    pub left_out: Vec<LeftOutEstate>,
    /// The estates of the commit's branch that have nothing to undo.
    pub unaffected: Vec<String>,
}

#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct RollbackEstate {
    pub estate: String,
    /// A line for each change that the rollback undoes, newest first, as text for people.
    pub undoes: Vec<String>,
    /// The run that rolls it back, once that is submitted.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub run: Option<String>,
}

#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct LeftOutEstate {
    pub estate: String,
    /// As text for people.
    pub reason: String,
}
