use crate::stack::with_stack;
use crate::{Kind, Type, Value};
use std::collections::BTreeMap;
use std::sync::Arc;

fn object(items: BTreeMap<Arc<str>, Value>) -> Value {
    Value::object(items)
}

fn is_false(v: &Value) -> bool {
    matches!(v.kind(), Kind::Bool(false))
}

/// Maps each element through `keep`. If that returns `None`, an attribute or map element is omitted
/// and a sequence element becomes null. Sequences become tuples and maps become objects, because
/// the new elements may differ in type.
fn transform(value: &Value, keep: &dyn Fn(&Value) -> Option<Value>) -> Value {
    match value.kind() {
        Kind::List(_, e) | Kind::Set(_, e) | Kind::Tuple(e) => Value::tuple(
            e.iter()
                .map(|child| keep(child).unwrap_or_else(|| Value::null(child.ty())))
                .collect::<Vec<_>>(),
        ),
        Kind::Map(_, e) | Kind::Object(e) => {
            object(e.iter().filter_map(|(key, child)| Some((key.clone(), keep(child)?))).collect())
        }
        _ => value.unmark(),
    }
}

/// Builds `after_unknown` for a plan's JSON, with `true` for each unknown value. Known attributes
/// and map elements are omitted, and known elements of sequences are `false`.
#[must_use]
pub fn unknown_as_bool(value: &Value) -> Value {
    with_stack(|| match value.kind() {
        Kind::Unknown(..) => Value::bool(true),
        Kind::Null(_) | Kind::Bool(_) | Kind::Number(_) | Kind::String(_) => Value::bool(false),
        Kind::Map(..) | Kind::Object(_) => {
            transform(value, &|child| Some(unknown_as_bool(child)).filter(|b| !is_false(b)))
        }
        _ => transform(value, &|child| Some(unknown_as_bool(child))),
    })
}

/// Builds `before_sensitive`, `after_sensitive` or `sensitive_values`, with `true` for each
/// sensitive value. Other attributes and map elements are omitted, and other elements of sequences
/// are `false`.
#[must_use]
pub fn sensitive_as_bool(value: &Value) -> Value {
    if value.marks().is_sensitive() {
        return Value::bool(true);
    }
    with_stack(|| match value.kind() {
        Kind::Unknown(Type::List(_) | Type::Set(_) | Type::Tuple(_), _) => Value::tuple([]),
        Kind::Unknown(Type::Map(_) | Type::Object(_), _) => Value::empty_object(),
        Kind::Unknown(..) | Kind::Null(_) | Kind::Bool(_) | Kind::Number(_) | Kind::String(_) => {
            Value::bool(false)
        }
        Kind::Map(..) | Kind::Object(_) => {
            transform(value, &|child| Some(sensitive_as_bool(child)).filter(|b| !is_false(b)))
        }
        _ => transform(value, &|child| Some(sensitive_as_bool(child))),
    })
}

/// Returns the known part of a value, without marks, for `after` in a plan's JSON. Unknown
/// attributes and map elements are omitted, and unknown elements of sequences become null. Returns
/// `None` if the value itself is unknown.
pub fn known_part(value: &Value) -> Option<Value> {
    with_stack(|| match value.kind() {
        Kind::Unknown(..) => None,
        _ => Some(transform(value, &known_part)),
    })
}
