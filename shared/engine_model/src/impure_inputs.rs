//! The seed and the times behind `timestamp()`, `uuid()` and `bcrypt()`, which all invocations of
//! an apply share.

use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard, PoisonError};

/// The seed and times that impure functions have used so far.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ImpureInputs {
    /// Hexadecimal. It is drawn when the first random byte is needed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    seed: Option<String>,
    /// Seconds since the epoch, by the address of a named value or provider block. All instances of
    /// a module share one.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    times: BTreeMap<String, i64>,
}

impl ImpureInputs {
    /// The time that is kept under `key`. The first call keeps `now`.
    pub fn time(&mut self, key: String, now: i64) -> i64 {
        *self.times.entry(key).or_insert(now)
    }

    /// The seed. The first call draws it.
    pub fn seed(&mut self, draw: impl FnOnce() -> String) -> String {
        self.seed.get_or_insert_with(draw).clone()
    }

    /// Inputs are only ever added, so comparing two counts shows whether there are new ones.
    pub fn count(&self) -> usize {
        self.times.len() + usize::from(self.seed.is_some())
    }
}

/// The inputs of one apply, shared by all its evaluations.
#[derive(Debug, Default)]
pub struct ImpureValues(Mutex<ImpureInputs>);

impl ImpureValues {
    pub fn new(inputs: ImpureInputs) -> ImpureValues {
        ImpureValues(Mutex::new(inputs))
    }

    pub fn inputs(&self) -> MutexGuard<'_, ImpureInputs> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
