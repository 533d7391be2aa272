//! Follows a schema into the parts of a value.

use std::collections::BTreeMap;
use std::sync::Arc;
use values::schema::{Attribute, AttributeType, Block, NestedBlock, Nesting};

/// The attributes and nested blocks of a block or of a nested attribute.
#[derive(Clone, Copy)]
pub(crate) struct Members<'a> {
    attributes: &'a BTreeMap<Arc<str>, Attribute>,
    blocks: Option<&'a BTreeMap<Arc<str>, NestedBlock>>,
}

/// The part of the schema that applies to a value.
#[derive(Clone, Copy)]
pub(crate) enum Shape<'a> {
    Object(Members<'a>),
    Collection(Members<'a>),
    Configurable,
    ComputedOnly,
}

impl<'a> Shape<'a> {
    pub(crate) fn from_block(block: &'a Block) -> Shape<'a> {
        Shape::nested(&block.attributes, Some(&block.blocks), Nesting::Single)
    }

    fn nested(
        attributes: &'a BTreeMap<Arc<str>, Attribute>,
        blocks: Option<&'a BTreeMap<Arc<str>, NestedBlock>>,
        nesting: Nesting,
    ) -> Shape<'a> {
        let members = Members { attributes, blocks };
        match nesting {
            Nesting::Single | Nesting::Group => Shape::Object(members),
            Nesting::List | Nesting::Set | Nesting::Map => Shape::Collection(members),
        }
    }

    pub(crate) fn element(self) -> Shape<'a> {
        match self {
            Shape::Collection(members) => Shape::Object(members),
            other => other,
        }
    }

    pub(crate) fn member(self, name: &str) -> Shape<'a> {
        let Shape::Object(Members { attributes, blocks }) = self else { return self.element() };
        if let Some(NestedBlock { block, nesting, .. }) = blocks.and_then(|blocks| blocks.get(name))
        {
            return Shape::nested(&block.attributes, Some(&block.blocks), *nesting);
        }
        match attributes.get(name) {
            Some(Attribute { computed: true, optional: false, required: false, .. }) => {
                Shape::ComputedOnly
            }
            Some(Attribute { ty: AttributeType::Nested(nested), .. }) => {
                Shape::nested(&nested.attributes, None, nested.nesting)
            }
            _ => Shape::Configurable,
        }
    }

    pub(crate) fn has_computed_attribute(self, name: &str) -> bool {
        let Shape::Object(members) = self else { return false };
        members.attributes.get(name).is_some_and(|attribute| attribute.computed)
    }

    pub(crate) fn has_block(self, name: &str) -> bool {
        let Shape::Object(members) = self else { return false };
        members.blocks.is_some_and(|blocks| blocks.contains_key(name))
    }
}
