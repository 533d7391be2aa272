//! References to artifacts: immutable blobs that are named with their digest.

use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};

/// An artifact's location and expected digest.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ArtifactReference {
    /// Its key in the store of artifacts.
    pub key: String,
    /// SHA-256 of its bytes, in hexadecimal.
    pub digest: String,
}

/// SHA-256 in hexadecimal.
pub fn digest(content: &[u8]) -> String {
    hex::encode(Sha256::digest(content))
}
