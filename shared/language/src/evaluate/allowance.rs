//! Limits the memory that one evaluation may use. Nested loops and strings that keep doubling would
//! otherwise exhaust it long before they finish.

use super::Evaluator;
use crate::diagnostics::Diagnostic;
use crate::source::Span;
use crate::syntax::ast::MAX_NESTING;
use values::{Extent, Number, Value};

/// The approximate limit on all intermediate values of one evaluation, in bytes.
const MAX_BYTES: usize = 512 << 20;
/// The longest string that a template may produce, in bytes. Functions have the same limit.
pub(super) const MAX_TEXT_BYTES: usize = 64 << 20;
/// The limit on the number of values nested in a value, and of types nested in its type.
const MAX_PARTS: u32 = 1 << 25;
const REPEATED: &str = "which exceeds the memory limit. A repeated value counts each time it \
    appears: refer only to the parts that you need.";
/// The approximate size of one element of a collection, in bytes.
const ELEMENT: usize = 64;

/// How many bytes the evaluation has produced, and whether it has already reported exceeding a
/// limit.
#[derive(Debug, Default)]
pub(super) struct Allowance {
    pub(super) spent: usize,
    limit_reported: bool,
}

impl Evaluator<'_> {
    /// Counts one more element. Reports an error and returns false if that exceeds the limit.
    pub(super) fn may_add_element(&mut self, span: Span) -> bool {
        self.spend(ELEMENT, span)
    }

    /// Counts a function's result, including parts that it shares with the arguments. Returns it,
    /// or an unknown value if it exceeds the limit.
    pub(super) fn account_for(&mut self, value: Value, span: Span) -> Value {
        let elements = value.as_slice().map_or(0, <[Value]>::len);
        let text = value.as_str().map_or(0, str::len);
        if self.spend(text + elements * ELEMENT, span) { value } else { Value::dynamic() }
    }

    /// Checks that the values together are small and shallow enough to be compared or converted.
    ///
    /// Code that builds values calls this, so code that walks them needs no check. String lengths
    /// do not count, because such a walk does not copy strings.
    pub(super) fn may_hold(&mut self, values: &[Value], span: Span) -> bool {
        let mut parts = 0u32;
        for extent in values.iter().map(Value::extent) {
            parts = parts.saturating_add(extent.values.max(extent.types));
            let detail = if extent.depth > MAX_NESTING {
                format!("This value exceeds the limit of {MAX_NESTING} nesting levels.")
            } else if parts > MAX_PARTS {
                format!("These values have more than {MAX_PARTS} elements, {REPEATED}")
            } else {
                continue;
            };
            self.refuse_once(detail, span);
            return false;
        }
        true
    }

    /// Checks that the values together are small enough to be serialized.
    pub(super) fn may_write(&mut self, values: &[Value], span: Span) -> bool {
        let bytes = values.iter().map(|value| value.extent().bytes).fold(0, u32::saturating_add);
        let most = Extent::MOST_WRITTEN;
        if bytes > most {
            let detail = format!(
                "These values take more than {most} bytes when serialized, {REPEATED} A number \
                 with over {} digits also exceeds the limit: in YAML, quote a hash such as \
                 1e23456.",
                Number::MOST_DIGITS
            );
            self.refuse_once(detail, span);
        }
        bytes <= most
    }

    /// Counts `piece` bytes that a template appends to its `text` bytes so far. Reports an error
    /// and returns false if that exceeds a limit.
    pub(super) fn may_add_text(&mut self, text: usize, piece: usize, span: Span) -> bool {
        if text + piece <= MAX_TEXT_BYTES {
            return self.spend(piece, span);
        }
        self.refuse_once(
            format!("The result of this template exceeds the limit of {MAX_TEXT_BYTES} bytes."),
            span,
        );
        false
    }

    fn spend(&mut self, bytes: usize, span: Span) -> bool {
        self.allowance.spent = self.allowance.spent.saturating_add(bytes);
        if self.allowance.spent <= MAX_BYTES {
            return true;
        }
        self.refuse_once(
            format!(
                "Evaluating this expression creates more than {MAX_BYTES} bytes of \
                intermediate values, which exceeds the memory limit. Nested loops multiply: loop \
                over fewer elements, or move parts into separate local values."
            ),
            span,
        );
        false
    }

    /// Reports the first exceeded limit. `try` cannot catch the error, because its next argument
    /// would have no memory left either.
    fn refuse_once(&mut self, detail: String, span: Span) {
        if !std::mem::replace(&mut self.allowance.limit_reported, true) {
            self.refused.push(Diagnostic::error("Result too large", detail).at(span));
        }
    }
}
