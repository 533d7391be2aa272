//! Collects the warnings of all estates, so that each is printed once.

use language::diagnostics::Diagnostic;
use std::collections::{BTreeMap, BTreeSet};

/// The estates that each warning is for, by its summary and then its detail.
#[derive(Default)]
pub(super) struct Warnings(BTreeMap<String, BTreeMap<String, BTreeSet<String>>>);

impl Warnings {
    pub(super) fn add(&mut self, estate: &str, summary: String, detail: String) {
        self.0.entry(summary).or_default().entry(detail).or_default().insert(estate.to_owned());
    }

    /// One warning for each summary, with each distinct detail and its estates.
    pub(super) fn into_diagnostics(self) -> impl Iterator<Item = Diagnostic> {
        self.0.into_iter().map(|(summary, details)| {
            let parts = details.into_iter().map(|(detail, estates)| {
                format!("For {}:\n{detail}", Vec::from_iter(estates).join(", "))
            });
            Diagnostic::warning(summary, parts.collect::<Vec<_>>().join("\n\n"))
        })
    }
}
