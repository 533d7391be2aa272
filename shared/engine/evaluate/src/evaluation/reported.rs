//! The diagnostics of a walk.

use crate::provider::diagnostics::without_repeated_crashes;
use language::diagnostics::{Diagnostic, Diagnostics};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

/// Clones share one list, so that it outlives a walk that is abandoned.
#[derive(Clone, Default)]
pub struct ReportedDiagnostics(Arc<Mutex<Diagnostics>>);

impl ReportedDiagnostics {
    pub(super) fn add(&self, diagnostics: impl IntoIterator<Item = Diagnostic>) -> bool {
        let mut reported = self.lock();
        let mut errors = false;
        for diagnostic in diagnostics {
            errors |= diagnostic.is_error();
            reported.push(diagnostic);
        }
        errors
    }

    pub(super) fn add_first(&self, diagnostics: impl IntoIterator<Item = Diagnostic>) {
        let mut reported = self.lock();
        *reported = diagnostics.into_iter().chain(std::mem::take(&mut *reported)).collect();
    }

    pub fn has_errors(&self) -> bool {
        self.lock().has_errors()
    }

    pub fn take(&self) -> Diagnostics {
        without_repeated_crashes(std::mem::take(&mut *self.lock()))
    }

    fn lock(&self) -> MutexGuard<'_, Diagnostics> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
