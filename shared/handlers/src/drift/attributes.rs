//! Reads the attributes of unmarked values as text.

use engine_model::state::State;
use values::Value;
use values::address::{ResourceInstance, ResourceMode};

/// The value of the first of these attributes that is set, as text.
pub(super) fn member(object: &Value, names: &[&str]) -> Option<String> {
    names.iter().find_map(|name| text(&object.attribute(name)?))
}

pub(super) fn text(value: &Value) -> Option<String> {
    match value.as_str() {
        Some(text) => (!text.is_empty()).then(|| text.to_owned()),
        None if value.is_null() => None,
        None => values::json::encode(value).ok(),
    }
}

/// The recorded attributes of a managed instance's current object.
pub(super) fn record(state: &State, address: &ResourceInstance) -> Option<Value> {
    if address.resource.mode != ResourceMode::Managed {
        return None;
    }
    let object = state.instances.get(address)?.current.as_ref()?;
    values::json::decode(object.attributes.as_bytes()).ok()
}
