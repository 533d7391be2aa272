//! The stored result of a committed transaction.

use crate::plan::changes::Summary;
use serde::{Deserialize, Serialize};

/// How an apply ended. The text of errors is not stored, because it may repeat secrets.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct StoredResult {
    pub succeeded: bool,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub failed: Vec<String>,
    #[serde(with = "SummaryForm")]
    pub summary: Summary,
}

#[derive(Serialize, Deserialize)]
#[serde(remote = "Summary")]
struct SummaryForm {
    add: usize,
    change: usize,
    destroy: usize,
    import: usize,
    forget: usize,
    invoke: usize,
}
