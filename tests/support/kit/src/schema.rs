//! Short ways to write a schema.

use providers::TypedSchema;
use std::collections::BTreeMap;
use std::sync::Arc;
use values::schema::{Attribute, Block, Schema};

/// The attributes of a block, by name.
pub fn attributes<'a>(
    entries: impl IntoIterator<Item = (&'a str, Attribute)>,
) -> BTreeMap<Arc<str>, Attribute> {
    entries.into_iter().map(|(name, attribute)| (Arc::from(name), attribute)).collect()
}

/// The schema of one block.
pub fn typed(block: Block) -> TypedSchema {
    TypedSchema::from(Schema { version: 0, block })
}

/// The schema of a block that has only attributes.
pub fn flat<'a>(entries: impl IntoIterator<Item = (&'a str, Attribute)>) -> TypedSchema {
    typed(Block { attributes: attributes(entries), ..Block::default() })
}
