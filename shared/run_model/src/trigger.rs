//! The runs that the deployment starts for drift by itself, as the API and journals name them.
//!
//! Identify such a run by its kind, and not by its author: a principal may have the same name.

use crate::author::Author;
use engine_model::environment::identifiers::Principal;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// Why the deployment started a run for drift. It also chose the run's targets.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum DriftTrigger {
    /// The run checks the instances that CloudTrail events have named.
    Events,
    /// The run checks the findings that another run may have resolved.
    Repair,
    /// The run reverts findings, or plans such a revert again because it was stale.
    AutoRevert,
}

impl DriftTrigger {
    /// The name that runs, approvals and journals show.
    pub fn principal(self) -> Principal {
        Principal::from_stored(match self {
            DriftTrigger::Events => "cloudtrail",
            DriftTrigger::Repair => "plumbline",
            DriftTrigger::AutoRevert => "automatic-revert",
        })
    }

    pub fn author(self) -> Author {
        Author::Principal(self.principal())
    }
}
