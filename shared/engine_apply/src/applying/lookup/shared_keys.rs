//! Notices that several creates of one apply use the same key, as with one fixed name in a resource
//! that has `count`.

use engine_model::hashing::HashMap;
use engine_model::record_format::body::Claim;
use std::sync::{Mutex, MutexGuard, PoisonError};

/// For each key, how many creates are in flight or have succeeded.
#[derive(Default)]
pub(crate) struct SharedKeys(Mutex<HashMap<String, usize>>);

impl SharedKeys {
    pub(crate) fn begin(&self, ty: &str, claim: &Claim) {
        if let Some(key) = key(ty, claim) {
            *self.counts().entry(key).or_default() += 1;
        }
    }

    /// Notes that a create has failed. Returns whether another one accounts for an object with its
    /// key.
    pub(crate) fn fail(&self, ty: &str, claim: &Claim) -> bool {
        let mut counts = self.counts();
        key(ty, claim).and_then(|key| counts.get_mut(&key)).is_some_and(|count| {
            *count = count.saturating_sub(1);
            *count > 0
        })
    }

    fn counts(&self) -> MutexGuard<'_, HashMap<String, usize>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

fn key(ty: &str, claim: &Claim) -> Option<String> {
    Some(format!("{} {ty} {}", claim.provider.as_ref()?, claim.intent().key?))
}
