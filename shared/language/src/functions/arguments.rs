//! Typed access to function arguments that have already been checked against the parameters, and size limits for
//! results.

use super::call::CallError;
use values::quote::quoted;
use values::{Marks, Number, Value};

/// The most elements that a function may generate from smaller arguments.
pub(super) const MAX_ELEMENTS: usize = 1 << 20;

/// The string argument at `index`. It is empty if the argument is not a known string, which the parameter checks
/// normally rule out.
pub(super) fn text(arguments: &[Value], index: usize) -> &str {
    arguments.get(index).and_then(Value::as_str).unwrap_or_default()
}

pub(super) fn number(arguments: &[Value], index: usize) -> Result<&Number, CallError> {
    let found = arguments.get(index).and_then(Value::as_number);
    found.ok_or_else(|| CallError::argument(index, "a number is required"))
}

/// The argument at `index` as an `i64`. An out-of-range error is about the whole call; use `.at(index)` to attribute it
/// to the argument.
pub(super) fn integer(arguments: &[Value], index: usize) -> Result<i64, CallError> {
    number(arguments, index)?.to_i64().ok_or_else(|| {
        CallError::other(format!(
            "value must be a whole number, between {} and {}",
            i64::MIN,
            i64::MAX
        ))
    })
}

/// The elements of the list, set or tuple at `index`. Empty if it is null or unknown.
pub(super) fn elements(arguments: &[Value], index: usize) -> &[Value] {
    arguments.get(index).and_then(Value::as_slice).unwrap_or_default()
}

/// Fails if a result with this many elements would exceed the limit.
pub(super) fn check_count(count: usize) -> Result<(), CallError> {
    match count > MAX_ELEMENTS {
        true => Err(CallError::other(format!(
            "the result would have {count} elements, but the limit is {MAX_ELEMENTS}"
        ))),
        false => Ok(()),
    }
}

/// Quotes a string for an error message, or returns a placeholder if it is sensitive or ephemeral.
pub(super) fn quoted_unless_marked(text: &str, marks: Marks) -> String {
    hidden(marks).map_or_else(|| quoted(text), str::to_owned)
}

/// The placeholder for a sensitive or ephemeral value, or `None` if the value may be shown.
pub(super) fn hidden(marks: Marks) -> Option<&'static str> {
    match (marks.is_ephemeral(), marks.is_secret()) {
        (true, true) => Some("(ephemeral sensitive value)"),
        (true, false) => Some("(ephemeral value)"),
        (false, true) => Some("(sensitive value)"),
        (false, false) => None,
    }
}

impl CallError {
    /// Attributes an error about the whole call to the argument at `index`.
    pub(super) fn at(self, index: usize) -> CallError {
        match self {
            CallError::Other { message } => CallError::Argument { index, message },
            error => error,
        }
    }
}

/// Compares two values as `==` does. Returns `None` if the result is unknown.
pub(super) fn equal(a: &Value, b: &Value) -> Option<bool> {
    a.equals(b).as_bool()
}
