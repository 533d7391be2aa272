use values::msgpack::{from_msgpack, to_msgpack};
use values::{Type, Value, json};

/// Checks the MessagePack codec of the plugin protocol. The input is a type as JSON, a newline, and
/// an encoded value. A decoded value must survive a round trip through MessagePack, and through
/// JSON if it is known.
///
/// # Panics
/// If that does not hold.
pub fn messagepack(input: &[u8]) {
    let (ty, bytes) = split_input(input);
    let Ok(value) = from_msgpack(bytes, &ty) else { return };
    let settled = again(&value, &ty);
    // The first round trip may shorten floats and drop refinements of unknown values. Later ones
    // must change nothing.
    if value.is_wholly_known() && !holds_a_number(&value) {
        assert_eq!(settled, value, "of {ty:?}");
    }
    assert_eq!(again(&settled, &ty), settled, "of {ty:?}");
    if let Some(settled) = again_from_json(&value, &ty) {
        assert_eq!(again_from_json(&settled, &ty), Some(settled), "of {ty:?}");
    }
}

/// Splits the input into the type and the encoded value. Without a valid type, the type is dynamic.
fn split_input(input: &[u8]) -> (Type, &[u8]) {
    let end = input.iter().position(|byte| *byte == b'\n');
    let typed = end.and_then(|end| Some((json::type_from_json(input.get(..end)?).ok()?, end)));
    match typed {
        Some((ty, end)) => (ty.without_optional(), input.get(end + 1..).unwrap_or_default()),
        None => (Type::Dynamic, input),
    }
}

fn again(value: &Value, ty: &Type) -> Value {
    let written = match to_msgpack(value, ty) {
        Ok(written) => written,
        Err(error) => panic!("{value:?} of {ty:?} cannot be written: {error}"),
    };
    match from_msgpack(&written, ty) {
        Ok(again) => again,
        Err(error) => panic!("{value:?} of {ty:?} cannot be read again: {error}"),
    }
}

/// A round trip through JSON. `None` if the value has an unknown or infinite part.
fn again_from_json(value: &Value, ty: &Type) -> Option<Value> {
    let text = json::to_json(value, ty).ok()?;
    match json::from_json(text.as_bytes(), ty) {
        Ok(again) => Some(again),
        Err(error) => panic!("{text} of {ty:?} cannot be read again: {error}"),
    }
}

fn holds_a_number(value: &Value) -> bool {
    let mut pending = vec![value.clone()];
    while let Some(value) = pending.pop() {
        if value.as_number().is_some() {
            return true;
        }
        value.for_each_child(|_, child| pending.push(child.clone()));
    }
    false
}
