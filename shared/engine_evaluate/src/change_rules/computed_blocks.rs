//! The blocks that a provider may fill in. A plan request has null for an unset one, where a
//! configuration and an object have an empty collection.

use super::length;
use providers::TypedSchema;
use values::schema::{Block, NestedBlock, Nesting};
use values::{PathStep, Value};

/// The configuration as it is sent in a plan request.
pub(crate) fn with_unset_blocks_null(schema: &TypedSchema, config: &Value) -> Value {
    if !schema.has_computed_blocks() {
        return config.clone();
    }
    map_computed(&schema.block, config, &|nested, blocks| {
        let is_collection = !matches!(nested.nesting, Nesting::Single | Nesting::Group);
        let is_unset = is_collection && blocks.is_known() && length(&blocks) == 0;
        if is_unset { Value::null(blocks.ty()) } else { blocks }
    })
}

/// The plan of a provider that fills in no block.
pub(crate) fn with_unset_blocks_empty(schema: &TypedSchema, proposed: &Value) -> Value {
    if !schema.has_computed_blocks() {
        return proposed.clone();
    }
    map_computed(&schema.block, proposed, &|nested, blocks| {
        if blocks.is_null() { nested.empty_value() } else { blocks }
    })
}

/// Replaces the value of each computed type of block in an object, at any depth.
fn map_computed(
    schema: &Block,
    object: &Value,
    replace: &dyn Fn(&NestedBlock, Value) -> Value,
) -> Value {
    object.map_children(&mut |step, value| {
        let PathStep::Attribute(name) = step else { return value.clone() };
        let Some(nested) = schema.blocks.get(&name) else {
            return value.clone();
        };
        let map_block = |block: &Value| map_computed(&nested.block, block, replace);
        let blocks = match nested.nesting {
            Nesting::Single | Nesting::Group => map_block(value),
            _ => value.map_children(&mut |_, block| map_block(block)),
        };
        if nested.block.computed { replace(nested, blocks) } else { blocks }
    })
}
