//! Checks and normalises an object before it is stored in a plan or a record.

use super::Violation;
use values::schema::{Block, Nesting};
use values::{PathStep, Type, Value};

/// The write-only attributes that have a value.
pub fn assert_write_only_null(schema: &Block, object: &Value) -> Vec<Violation> {
    let set = schema
        .write_only_paths(object)
        .into_iter()
        .filter(|path| path.get(object).is_some_and(|value| !value.is_null()));
    set.map(|path| Violation::new(&path, "a write-only attribute has a value")).collect()
}

/// The object with its write-only attributes set to null.
pub fn without_write_only(schema: &Block, object: &Value) -> Value {
    schema
        .write_only_paths(object)
        .iter()
        .fold(object.clone(), |object, path| nulled(&object, &path.0))
}

fn nulled(value: &Value, path: &[PathStep]) -> Value {
    let Some((first, rest)) = path.split_first() else { return Value::null(value.ty()) };
    value.map_children(&mut |step, child| {
        if step == *first { nulled(child, rest) } else { child.clone() }
    })
}

/// The object with null block collections replaced by empty ones. The legacy SDK returns null from
/// reads, but a configuration never has null there, so it would show as a permanent difference.
pub fn with_empty_blocks(schema: &Block, object: &Value) -> Value {
    if schema.blocks.is_empty() || object.as_map().is_none() {
        return object.clone();
    }
    object.map_children(&mut |step, value| {
        let PathStep::Attribute(name) = step else { return value.clone() };
        let Some(nested) = schema.blocks.get(&name) else { return value.clone() };
        match &(nested.nesting, value.is_null().then(|| value.ty())) {
            (Nesting::Group, Some(_)) => nested.block.empty_value(),
            (Nesting::List, Some(Type::List(element))) => {
                Value::list((**element).clone(), Vec::new())
            }
            (Nesting::Set, Some(Type::Set(element))) => Value::set((**element).clone(), Vec::new()),
            (Nesting::Single | Nesting::Group, None) => with_empty_blocks(&nested.block, value),
            (_, None) if !nested.block.blocks.is_empty() => {
                value.map_children(&mut |_, block| with_empty_blocks(&nested.block, block))
            }
            _ => value.clone(),
        }
    })
}
