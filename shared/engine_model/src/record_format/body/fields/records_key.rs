//! The KMS key of an estate's records in a bucket.

use serde::{Deserialize, Serialize};

/// The key that writes request, and where it came from.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum RecordsKey {
    /// Writes request no KMS key.
    #[default]
    None,
    /// A setting named it. Only another setting replaces it.
    Set(String),
    /// It is the key of Terraform's state. It follows that key, and gives way to the bucket's own.
    Inherited(String),
}

impl RecordsKey {
    /// The key's ARN, ID or alias.
    pub fn id(&self) -> Option<&str> {
        match self {
            RecordsKey::None => None,
            RecordsKey::Set(key) | RecordsKey::Inherited(key) => Some(key),
        }
    }
}
