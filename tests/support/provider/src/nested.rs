//! `test_nested`: every way to nest blocks and attributes.

use crate::failure::Failure;
use crate::schemas::{attributes, plain};
use crate::world::World;
use std::sync::Arc;
use values::schema::{
    Attribute, AttributeType, Block, NestedAttributes, NestedBlock, Nesting, Schema,
};
use values::{Type, Value};

pub(crate) const TYPE: &str = "test_nested";

/// The value of every computed attribute.
const COMPUTED: &str = "computed";

fn item() -> std::collections::BTreeMap<Arc<str>, Attribute> {
    attributes([
        ("value", plain(Type::String).optional()),
        ("computed", plain(Type::String).optional().computed()),
    ])
}

/// Has the blocks `single`, `group`, `list`, `set` and `map`, and nested attributes with the same
/// names plus `_attribute`. Each nested object has `value` and `computed`.
pub(crate) fn schema() -> Schema {
    let kinds = [
        ("single", Nesting::Single),
        ("group", Nesting::Group),
        ("list", Nesting::List),
        ("set", Nesting::Set),
        ("map", Nesting::Map),
    ];
    let mut block = Block {
        attributes: attributes([("id", plain(Type::String).computed())]),
        ..Block::default()
    };
    for (name, nesting) in kinds {
        let inner = Block { attributes: item(), ..Block::default() };
        let nested = NestedBlock { nesting, min_items: 0, max_items: 0, block: inner };
        block.blocks.insert(name.into(), nested);
        if nesting != Nesting::Group {
            let ty = AttributeType::Nested(NestedAttributes { nesting, attributes: item() });
            let attribute = Attribute { ty, ..plain(Type::String).optional() };
            block.attributes.insert(format!("{name}_attribute").into(), attribute);
        }
    }
    Schema { version: 0, block }
}

pub(crate) fn plan(prior: &Value, proposed: &Value) -> Value {
    if proposed == prior {
        return proposed.clone();
    }
    let planned = open(proposed);
    let prior_id = if prior.is_null() { None } else { prior.attribute("id") };
    with_id(&planned, prior_id.unwrap_or_else(|| Value::unknown(Type::String)))
}

fn with_id(object: &Value, id: Value) -> Value {
    let mut map = object.as_map().cloned().unwrap_or_default();
    map.insert("id".into(), id);
    Value::object(map)
}

/// Makes the computed attributes that are not set unknown.
fn open(value: &Value) -> Value {
    value.map_children(&mut |step, child| {
        let computed = matches!(&step, values::PathStep::Attribute(n) if &**n == "computed");
        if computed && child.is_null() { Value::unknown(Type::String) } else { open(child) }
    })
}

/// Replaces unknown attributes with their final values.
fn fill(value: &Value) -> Value {
    if value.is_known() {
        value.map_children(&mut |_, child| fill(child))
    } else {
        Value::string(COMPUTED)
    }
}

pub(crate) fn write(world: &World, planned: &Value, ty: &Type) -> Result<Value, Failure> {
    let id = match planned.attribute("id").as_ref().and_then(Value::as_str) {
        Some(id) => id.to_owned(),
        None => uuid::Uuid::new_v4().to_string(),
    };
    let object = fill(&with_id(planned, Value::string(&*id)));
    world.write(TYPE, &id, &object, ty)?;
    Ok(object)
}
