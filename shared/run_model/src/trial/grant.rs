//! The permission to run a trial.

use crate::artifact::digest;
use serde::{Deserialize, Serialize};

/// How many seconds the permission to run a trial lasts. A trial times out sooner.
const LIFETIME: i64 = 2 * 60 * 60;

/// Authorizes the requests of `plumb doctor -trial` that carry a secret, of which it holds only the
/// digest. It is stored next to `deployment.toml`, so anyone who can write it could already give
/// themselves any permission.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Grant {
    secret_digest: String,
    /// In seconds since the epoch.
    expires: i64,
}

impl Grant {
    /// The name of its object, below `settings/`.
    pub const OBJECT: &str = "trial.json";

    pub fn new(secret: &str, now: i64) -> Grant {
        Grant { secret_digest: digest(secret.as_bytes()), expires: now + LIFETIME }
    }

    pub fn admits(&self, secret: &str, now: i64) -> bool {
        now < self.expires && self.secret_digest == digest(secret.as_bytes())
    }
}
