use super::Body;
use crate::environment::identifiers::{PlanId, Principal, RunId, WriteId};
use serde::{Deserialize, Serialize};

/// The holder of a [turn](crate::turns). A turn without a record is free.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct TurnBody {
    pub format: u32,
    /// Random for each write, so that a writer can recognise its own.
    pub write_id: WriteId,
    pub plan: PlanId,
    pub attempt: u32,
    pub run: RunId,
    pub principal: Principal,
    /// Set once the holder starts no more calls: the time from which its unanswered ones can no
    /// longer take effect, in seconds since the epoch.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub free_from: Option<i64>,
}

impl Body for TurnBody {
    fn format(&self) -> u32 {
        self.format
    }
}
