use super::{Body, UnknownFields, WrittenBy};
use crate::checks::CheckForm;
use crate::environment::identifiers::WriteId;
use serde::{Deserialize, Serialize};

/// The record of the last apply's check results.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct ChecksBody {
    pub format: u32,
    /// Random for each write, so that a writer can recognise its own.
    pub write_id: WriteId,
    pub written_by: WrittenBy,
    /// The results, as in Terraform's state.
    pub results: Vec<CheckForm>,
    /// Unknown fields. They are dropped when the results are written again.
    #[serde(flatten)]
    pub unknown: UnknownFields,
}

impl Body for ChecksBody {
    fn format(&self) -> u32 {
        self.format
    }
}
