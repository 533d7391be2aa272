//! The stored intent of a create, and the destination of a saved result.

use super::ExistingObjects;
use records::Version;
use serde::{Deserialize, Serialize};
use serde_json::Value as Json;

/// The planned object of a create, and how to find it.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct CreateIntent {
    /// The key of the object, which no object had just before the call.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub key: Option<Json>,
    /// How long the create may take, in seconds.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub estimate: Option<u64>,
    /// When the create began, if the claim's `started` is that of the update that finishes it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub started: Option<i64>,
    /// The values that the create was sent with. Absent if they do not fit into the record.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub values: Option<IntendedValues>,
    /// For a create without a key, all objects that its type had before. Absent if the listing was
    /// incomplete or too long.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub existing: Option<ExistingObjects>,
}

/// The record that a result was to replace.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct SavedFor {
    pub key: String,
    pub version: Version,
}

/// The values that a create was sent with, except write-only ones, as MessagePack in base64.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct IntendedValues {
    pub schema_version: u64,
    pub config: String,
    pub planned: String,
    /// The top-level names of the write-only arguments that were set.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub write_only: Vec<String>,
}
