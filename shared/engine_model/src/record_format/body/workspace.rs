use super::{Body, UnknownFields};
use crate::environment::identifiers::WriteId;
use serde::{Deserialize, Serialize};

/// One entry in an estate's list of workspaces.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct WorkspaceBody {
    /// Format of this body.
    pub format: u32,
    /// Random for each write, so that a writer can recognise its own.
    pub write_id: WriteId,
    pub name: String,
    /// Unknown fields, which are preserved.
    #[serde(flatten)]
    pub unknown: UnknownFields,
}

impl Body for WorkspaceBody {
    fn format(&self) -> u32 {
        self.format
    }
}
