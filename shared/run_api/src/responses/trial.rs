//! The responses to `plumb doctor -trial`.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The account's quotas, and the settings that decide how much the stack needs.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct TrialQuotas {
    pub lambda: LambdaConcurrency,
    /// The stack parameter `DriftConcurrency`.
    pub drift_concurrency: u64,
    /// The stack parameter `ApiConcurrency`, if it is set.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub api_concurrency: Option<u64>,
    /// The number of estates.
    pub estates: u64,
}

/// Lambda's quota "Concurrent executions" in the stack's region.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(untagged)]
pub enum LambdaConcurrency {
    Known {
        limit: u64,
        /// The part that no function has reserved.
        unreserved: u64,
    },
    Unknown {
        /// Why it could not be read.
        problem: String,
    },
}
