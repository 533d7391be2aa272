//! The objects of a type that existed before a create.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};
use std::collections::BTreeSet;

/// How many objects a claim may list. Claims are written on the path of every create.
const MAX_STORED: usize = 2000;

/// The length of a digest. Two of them are all but never equal.
const DIGEST_BYTES: usize = 6;

/// Short digests of the objects' identities.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(transparent)]
pub struct ExistingObjects(BTreeSet<String>);

impl ExistingObjects {
    pub fn new<'a>(identities: impl Iterator<Item = &'a str>) -> ExistingObjects {
        ExistingObjects(identities.map(digest).collect())
    }

    pub fn contains(&self, identity: &str) -> bool {
        self.0.contains(&digest(identity))
    }

    pub fn fits_in_claim(&self) -> bool {
        self.0.len() <= MAX_STORED
    }
}

fn digest(identity: &str) -> String {
    STANDARD.encode(&Sha256::digest(identity.as_bytes())[..DIGEST_BYTES])
}
