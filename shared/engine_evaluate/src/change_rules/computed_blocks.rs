//! The blocks that a provider may fill in. A plan request has null for an unset one, where a
//! configuration and an object have an empty collection.

use super::length;
use providers::{ComputedBlocks, TypedSchema};
use values::schema::{Block, NestedBlock, Nesting};
use values::{PathStep, Value};

/// The configuration as it is sent in a plan request.
pub(crate) fn with_unset_blocks_null(schema: &TypedSchema, config: &Value) -> Value {
    map_computed(&schema.block, schema.computed_blocks(), config, &|nested, blocks| {
        let is_collection = !matches!(nested.nesting, Nesting::Single | Nesting::Group);
        let is_unset = is_collection && blocks.is_known() && length(&blocks) == 0;
        if is_unset { Value::null(blocks.ty()) } else { blocks }
    })
}

/// The plan of a provider that fills in no block.
pub(crate) fn with_unset_blocks_empty(schema: &TypedSchema, proposed: &Value) -> Value {
    map_computed(&schema.block, schema.computed_blocks(), proposed, &|nested, blocks| {
        if blocks.is_null() { nested.empty_value() } else { blocks }
    })
}

/// Replaces the value of each computed type of block in an object, at any depth.
fn map_computed(
    schema: &Block,
    computed: &ComputedBlocks,
    object: &Value,
    replace: &dyn Fn(&NestedBlock, Value) -> Value,
) -> Value {
    if computed.nested.is_empty() {
        return object.clone();
    }
    object.map_children(&mut |step, value| {
        let PathStep::Attribute(name) = step else { return value.clone() };
        let Some((nested, inner)) = schema.blocks.get(&name).zip(computed.nested.get(&name)) else {
            return value.clone();
        };
        let map_block = |block: &Value| map_computed(&nested.block, inner, block, replace);
        let blocks = match nested.nesting {
            Nesting::Single | Nesting::Group => map_block(value),
            _ => value.map_children(&mut |_, block| map_block(block)),
        };
        if inner.is_computed { replace(nested, blocks) } else { blocks }
    })
}
