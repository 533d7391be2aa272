//! The diagnostics of a walk.

use crate::provider::diagnostics::without_repeated_crashes;
use engine_model::hashing::HashSet;
use language::diagnostics::{Diagnostic, Diagnostics};
use language::source::Span;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

/// Clones share one list, so that it outlives a walk that is abandoned.
#[derive(Clone, Default)]
pub struct ReportedDiagnostics(Arc<Mutex<Reported>>);

#[derive(Default)]
struct Reported {
    list: Diagnostics,
    /// The location and detail of each diagnostic in `list` that is not to be repeated.
    added_once: HashSet<(Option<Span>, String)>,
}

impl ReportedDiagnostics {
    pub(super) fn add(&self, diagnostics: impl IntoIterator<Item = Diagnostic>) -> bool {
        let mut reported = self.lock();
        let mut errors = false;
        for diagnostic in diagnostics {
            errors |= diagnostic.is_error();
            reported.list.push(diagnostic);
        }
        errors
    }

    /// Adds a diagnostic unless it was added before, as for another instance of the same block.
    pub(super) fn add_once(&self, diagnostic: Diagnostic) {
        let mut reported = self.lock();
        if reported.added_once.insert((diagnostic.subject, diagnostic.detail.clone())) {
            reported.list.push(diagnostic);
        }
    }

    pub(super) fn add_first(&self, diagnostics: impl IntoIterator<Item = Diagnostic>) {
        let list = &mut self.lock().list;
        *list = diagnostics.into_iter().chain(std::mem::take(list)).collect();
    }

    pub fn has_errors(&self) -> bool {
        self.lock().list.has_errors()
    }

    pub fn take(&self) -> Diagnostics {
        without_repeated_crashes(std::mem::take(&mut *self.lock()).list)
    }

    fn lock(&self) -> MutexGuard<'_, Reported> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
