//! Versions, the tokens that compare-and-swap compares.

use std::fmt;
use std::sync::Arc;

use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};

/// A store's opaque token for one state of one key: an `ETag`, a `resourceVersion`, a hash.
///
/// Only equality is meaningful. Versions have no order, and those of different stores or keys
/// cannot be compared. The empty token means that the key does not exist.
///
/// A token may be derived from the body alone, so a record that is changed and changed back could
/// get its old version again. The engine prevents this by putting a fresh write id in every body.
#[derive(Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Version(Arc<str>);

impl Version {
    /// Wraps a token that came from a store, directly or through a saved copy.
    pub fn new(token: impl Into<Arc<str>>) -> Self {
        Self(token.into())
    }

    /// The version of a key that does not exist.
    #[must_use]
    pub fn absent() -> Self {
        Self(Arc::from(""))
    }

    /// Whether this is the version of a key that does not exist.
    #[must_use]
    pub fn is_absent(&self) -> bool {
        self.0.is_empty()
    }

    /// The token itself; empty for [`Version::absent`].
    #[must_use]
    pub fn as_str(&self) -> &str {
        &self.0
    }

    /// Derives a version from the body, for stores without tokens of their own: 128 bits of its
    /// SHA-256, in hex.
    pub(crate) fn from_body(body: &[u8]) -> Self {
        let digest = Sha256::digest(body);
        Self::new(hex::encode(digest.get(..16).unwrap_or(&digest)))
    }
}

impl Default for Version {
    fn default() -> Self {
        Self::absent()
    }
}

/// Writes the token, or the word `absent`. Use [`Version::as_str`] to store or compare a version.
impl fmt::Display for Version {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(if self.is_absent() { "absent" } else { &self.0 })
    }
}

impl fmt::Debug for Version {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Version({:?})", &*self.0)
    }
}
