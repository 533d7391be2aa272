//! The errors that `try` and `can` do not catch. They are kept apart from ordinary errors, so code
//! that discards those cannot turn one of these into a value.

use super::fallbacks::how_to_leave;
use super::{Evaluator, Locals};
use crate::diagnostics::{Diagnostic, Diagnostics};
use crate::functions::failure::FailureKind;
use crate::functions::limits::too_many_digits;
use crate::syntax::ast::Expression;
use std::ops::Range;
use values::{Type, Value};

#[derive(Clone, Copy, PartialEq)]
enum Reach {
    /// The evaluation fails, as for an invalid reference or a lack of memory.
    Evaluation,
    /// A limit has left one value unknown. The evaluation fails unless a condition makes that value
    /// unnecessary.
    Value,
}

#[derive(Default)]
pub(crate) struct Refusals(Vec<(Diagnostic, Reach)>);

impl Refusals {
    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(super) fn len(&self) -> usize {
        self.0.len()
    }

    pub(super) fn contains(&self, error: &Diagnostic) -> bool {
        self.0.iter().any(|(recorded, _)| recorded == error)
    }

    /// Fails the whole evaluation.
    pub(super) fn push(&mut self, error: Diagnostic) {
        self.0.push((error, Reach::Evaluation));
    }

    pub(crate) fn extend(&mut self, errors: impl IntoIterator<Item = Diagnostic>) {
        for error in errors {
            self.push(error);
        }
    }

    /// Removes the limits that a subexpression has reached. `range` is the length of this list
    /// before and after it was evaluated.
    pub(super) fn take_limits(&mut self, range: Range<usize>) -> Diagnostics {
        let limits = self.0.extract_if(range, |(_, reach)| *reach == Reach::Value);
        limits.map(|(error, _)| error).collect()
    }
}

impl Evaluator<'_> {
    /// Like [`Evaluator::fail`], for an error that may be one of Plumbline's own limits.
    pub(super) fn fail_as(
        &mut self,
        kind: FailureKind,
        error: Diagnostic,
        about: &Expression,
        locals: Locals<'_>,
    ) {
        let mut error = self.with_details(error, about, locals);
        match kind {
            FailureKind::Invalid => self.diagnostics.push(error),
            FailureKind::OtherDialect => {
                error.detail = format!("{} {}", error.detail, how_to_leave(self.dialect()));
                self.diagnostics.push(error);
            }
            FailureKind::Limit => {
                if self.attempts > 0 && self.template_depth == 0 {
                    error.detail.push_str(
                        "\n\nThe functions try and can do not catch this error, because Terraform \
                         may return a value here.",
                    );
                }
                self.refused.0.push((error, Reach::Value));
            }
        }
    }

    /// Reports that an expression's result has too many digits, and returns an unknown number.
    pub(super) fn refuse_number(&mut self, expression: &Expression, locals: Locals<'_>) -> Value {
        let failure = too_many_digits();
        let detail = format!("This value cannot be computed: {}.", failure.message);
        let error = Diagnostic::error("Result too large", detail).at(expression.span);
        self.fail_as(failure.kind, error, expression, locals);
        Value::unknown(Type::Number)
    }

    /// The errors to report. Refusals hide the others, which may only be their consequences.
    pub(super) fn into_errors(self) -> Diagnostics {
        if self.refused.is_empty() {
            self.diagnostics.into_iter().collect()
        } else {
            self.refused.0.into_iter().map(|(error, _)| error).collect()
        }
    }
}
