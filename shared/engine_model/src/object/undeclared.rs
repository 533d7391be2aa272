//! The attributes of a stored object that its schema lacks. A newer provider has added them, or
//! this one has dropped them without raising the schema version.

use super::StoredObject;
use serde_json::Value as Json;
use values::json::from_json;
use values::{Type, Value};

/// Decodes an object's attributes, and leaves out those that `ty` lacks.
pub fn decode_declared(stored: &StoredObject, ty: &Type) -> Option<Value> {
    match from_json(stored.attributes.as_bytes(), ty) {
        Ok(value) => Some(value),
        Err(_) => from_json(&without_undeclared(stored, ty)?, ty).ok(),
    }
}

/// The stored JSON without the attributes that `ty` lacks, or `None` if there are none.
pub fn without_undeclared(stored: &StoredObject, ty: &Type) -> Option<Vec<u8>> {
    let mut json = crate::stored_json::parse(&stored.attributes).ok()?;
    remove_undeclared(&mut json, ty).then(|| json.to_string().into_bytes())
}

/// Whether anything was removed.
fn remove_undeclared(json: &mut Json, ty: &Type) -> bool {
    let mut removed = false;
    match (json, ty) {
        (Json::Array(items), Type::List(ty) | Type::Set(ty)) => {
            for item in items {
                removed |= remove_undeclared(item, ty);
            }
        }
        (Json::Object(items), Type::Map(ty)) => {
            for item in items.values_mut() {
                removed |= remove_undeclared(item, ty);
            }
        }
        (Json::Object(items), Type::Object(object)) => items.retain(|name, item| {
            let ty = object.attributes.get(name.as_str());
            removed |= ty.is_none_or(|ty| remove_undeclared(item, ty));
            ty.is_some()
        }),
        _ => {}
    }
    removed
}
