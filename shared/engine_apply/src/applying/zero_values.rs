//! Recognises null, zero and empty values.

use values::{Kind, Value};

/// Whether a value is null, zero or empty, or consists of blocks that have only such values.
pub(crate) fn is_zero_value(value: &Value) -> bool {
    match value.kind() {
        Kind::Null(_) => true,
        Kind::Unknown(..) => false,
        Kind::Bool(set) => !set,
        Kind::Number(number) => number.is_zero(),
        Kind::String(text) => text.is_empty(),
        Kind::Map(_, entries) => entries.is_empty(),
        Kind::Object(attributes) => attributes.values().all(is_zero_value),
        Kind::List(_, items) | Kind::Set(_, items) | Kind::Tuple(items) => {
            items.iter().all(|item| matches!(item.kind(), Kind::Object(_)) && is_zero_value(item))
        }
    }
}
