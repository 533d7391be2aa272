//! Remembers which errors a failure of the store has caused, so that an apply can report it once.

use crate::estate::EstateError;
use crate::recorder::RecordError;
use engine_model::hashing::HashSet;
use language::diagnostics::Diagnostic;
use std::sync::{Mutex, PoisonError};

/// The errors that one report of the store's failure can replace, because nothing is lost: the
/// change was not started, its result is saved in a file, or the next apply repeats it. The
/// released error types have no field for a cause, so this set holds each error's `detail`.
#[derive(Default)]
pub struct OutageErrors(Mutex<HashSet<String>>);

impl OutageErrors {
    /// Remembers `error` if its cause is a failure of the store, and returns it.
    pub fn note(&self, cause: &EstateError, error: RecordError) -> RecordError {
        if matches!(cause, EstateError::Store(_)) {
            self.0.lock().unwrap_or_else(PoisonError::into_inner).insert(error.detail.clone());
        }
        error
    }

    pub fn contains(&self, diagnostic: &Diagnostic) -> bool {
        self.0.lock().unwrap_or_else(PoisonError::into_inner).contains(&diagnostic.detail)
    }
}
