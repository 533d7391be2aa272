//! Finds the reads whose values end up in a sensitive value or argument, so that they can be hidden
//! at their source too.

use super::Evaluator;
use crate::reads::{BoundNames, ReadMark};

/// The position in the read log, and the counts of bound names, at one moment of an evaluation.
#[derive(Clone, Copy)]
pub(crate) struct Checkpoint {
    reads: ReadMark,
    names: BoundNames,
}

impl Evaluator<'_> {
    pub(crate) fn checkpoint(&self) -> Checkpoint {
        Checkpoint { reads: self.reads.mark(), names: self.bound_names }
    }

    /// Records that everything evaluated since `start` ended up in a sensitive value or argument.
    pub(crate) fn sensitive_since(&mut self, start: Checkpoint) {
        self.reads.mark_sensitive(start.reads, self.reads.mark());
        self.bound_names.sensitive += u64::from(self.bound_names.used > start.names.used);
    }

    /// Ends the scope of bound names, such as a loop's variables, whose values were evaluated
    /// between two checkpoints. If any bound name was used in a sensitive expression within that
    /// scope, all those values count as sensitive.
    pub(crate) fn end_binding(&mut self, start: Checkpoint, end: Checkpoint) {
        if self.bound_names.sensitive > end.names.sensitive {
            self.reads.mark_sensitive(start.reads, end.reads);
        }
    }

    /// Like `end_binding`, for a call that renders a template, whose arguments are the values of
    /// the template's variables.
    pub(super) fn end_template(&mut self, start: Checkpoint) {
        self.end_binding(start, Checkpoint { reads: self.reads.mark(), ..start });
    }
}
