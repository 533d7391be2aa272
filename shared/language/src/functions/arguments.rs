//! Typed access to function arguments that have already been checked against the parameters.

use super::failure::Failure;
use super::limits::check_range;
use values::quote::quoted;
use values::{Marks, Number, Value};

/// The string argument at `index`. It is empty if the argument is not a known string, which the
/// parameter checks normally rule out.
pub(super) fn text(arguments: &[Value], index: usize) -> &str {
    arguments.get(index).and_then(Value::as_str).unwrap_or_default()
}

pub(super) fn number(arguments: &[Value], index: usize) -> Result<&Number, Failure> {
    let number = arguments.get(index).and_then(Value::as_number);
    number.map_or(Ok(()), check_range)?;
    number.ok_or_else(|| Failure::argument(index, "a number is required"))
}

/// The argument at `index` as an `i64`. An out-of-range error is about the whole call; use
/// `.at(index)` to attribute it to the argument.
pub(super) fn integer(arguments: &[Value], index: usize) -> Result<i64, Failure> {
    number(arguments, index)?.to_i64().ok_or_else(|| {
        Failure::other(format!(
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

/// Compares two values as `==` does. Returns `None` if the result is unknown.
pub(super) fn equal(a: &Value, b: &Value) -> Option<bool> {
    a.equals(b).as_bool()
}
