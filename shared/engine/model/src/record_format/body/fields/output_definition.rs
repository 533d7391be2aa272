//! The stored definition of a root output.

use crate::environment::identifiers::PlanId;
use serde::{Deserialize, Serialize};

/// The definition of a root output, from the last plan that changed it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RecordedDefinition {
    pub digest: String,
    /// That plan's transaction. It writes the output's value only when it ends.
    pub transaction: PlanId,
    /// The run that applied that plan and who started it, for messages.
    pub by: String,
}
