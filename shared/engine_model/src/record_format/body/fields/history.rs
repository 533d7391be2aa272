//! The summary of the history that the estate's record keeps.

use serde::{Deserialize, Serialize};
use sha2::{Digest as _, Sha256};

/// Lets a run see without a request that the records match the history. It may lag behind the log.
#[derive(Serialize, Deserialize)]
pub struct HistorySummary {
    pub number: u64,
    pub time: i64,
    pub checksum: Digest,
    /// The checksum of the addresses of all managed instances.
    pub addresses: Digest,
    /// No content that was replaced before this time is kept.
    pub since: i64,
}

/// The first half of a SHA-256, or a sum of such halves. A sum does not depend on the order, and
/// can be updated.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(into = "String", try_from = "String")]
pub struct Digest(u128);

impl Digest {
    pub fn new(name: &str, content: &str) -> Digest {
        let hash = Sha256::new().chain_update(name).chain_update([0]);
        let hash = hash.chain_update(content).finalize();
        Digest(hash.iter().take(16).fold(0, |sum, byte| (sum << 8) | u128::from(*byte)))
    }

    pub fn sum(digests: impl Iterator<Item = Digest>) -> Digest {
        Digest(digests.fold(0, |sum: u128, digest| sum.wrapping_add(digest.0)))
    }

    /// This sum with one of its terms replaced.
    pub fn replacing(self, old: Option<Digest>, new: Option<Digest>) -> Digest {
        let old = old.unwrap_or_default();
        let new = new.unwrap_or_default();
        Digest(self.0.wrapping_sub(old.0).wrapping_add(new.0))
    }
}

impl From<Digest> for String {
    fn from(digest: Digest) -> String {
        format!("{:032x}", digest.0)
    }
}

impl TryFrom<String> for Digest {
    type Error = std::num::ParseIntError;

    fn try_from(text: String) -> Result<Digest, Self::Error> {
        u128::from_str_radix(&text, 16).map(Digest)
    }
}
