use super::{Body, UnknownFields};
use serde::{Deserialize, Serialize};

/// The key that authenticates an estate's plans. It is written once.
#[derive(Serialize, Deserialize)]
pub struct PlanKeyBody {
    pub format: u32,
    /// 32 bytes in hexadecimal.
    pub key: String,
    #[serde(flatten)]
    pub unknown: UnknownFields,
}

impl Body for PlanKeyBody {
    fn format(&self) -> u32 {
        self.format
    }
}
