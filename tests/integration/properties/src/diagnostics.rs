//! Checks that diagnostics can be rendered, and that syntax errors point into the source.

use language::diagnostics::Diagnostics;
use language::rendering::{Layout, render, to_json};
use language::source::Sources;

/// Only this many diagnostics are rendered, because rendering is the slowest part of a check.
const SHOWN: usize = 3;

/// Renders diagnostics as text and as JSON, which must not panic.
pub(crate) fn can_be_shown(diagnostics: &Diagnostics, sources: &Sources) {
    for diagnostic in diagnostics.iter().take(SHOWN) {
        render(diagnostic, sources, 78, Layout::Coloured);
        to_json(diagnostic, sources);
    }
}

/// Asserts that each of a parser's diagnostics has a span that starts within the source text.
pub(crate) fn have_places(diagnostics: &Diagnostics, sources: &Sources) {
    for diagnostic in diagnostics {
        let Some(subject) = diagnostic.subject else {
            panic!("an error of syntax without a place: {}", diagnostic.summary)
        };
        let length = sources.text(subject.file).len();
        assert!(
            subject.start <= subject.end && subject.start as usize <= length,
            "{} at {subject:?} in a text of {length} bytes",
            diagnostic.summary
        );
    }
    can_be_shown(diagnostics, sources);
}
