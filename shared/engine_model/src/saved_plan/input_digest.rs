//! The digests in which a plan records its inputs.

use language::evaluate::residual::Digest;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The SHA-256 digest of an input, in hexadecimal.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(transparent)]
pub struct InputDigest(pub(super) String);

impl From<Digest> for InputDigest {
    fn from(digest: Digest) -> InputDigest {
        InputDigest(hex::encode(digest.0))
    }
}

/// Digests by the name of an argument, a provisioner, an output or a file.
pub type Parts = BTreeMap<String, InputDigest>;
