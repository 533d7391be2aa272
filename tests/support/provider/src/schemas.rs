//! The provider's schemas, and their conversion to protocol messages.

use providers::protocol::tfplugin6;
use std::collections::BTreeMap;
use std::sync::Arc;
use values::Type;
use values::json::type_to_json;
use values::schema::{
    Attribute, AttributeType, Block, Description, NestedAttributes, NestedBlock, Nesting, Schema,
};

pub(crate) fn attributes<const N: usize>(
    items: [(&str, Attribute); N],
) -> BTreeMap<Arc<str>, Attribute> {
    items.into_iter().map(|(name, a)| (Arc::from(name), a)).collect()
}

pub(crate) fn plain(ty: Type) -> Attribute {
    Attribute::plain(ty)
}

pub(crate) fn to_wire(schema: &Schema) -> tfplugin6::Schema {
    tfplugin6::Schema {
        version: i64::try_from(schema.version).unwrap_or(i64::MAX),
        block: Some(block(&schema.block)),
    }
}

fn block(b: &Block) -> tfplugin6::schema::Block {
    let (description, description_kind) = description(b.description.as_ref());
    tfplugin6::schema::Block {
        version: 0,
        attributes: b.attributes.iter().map(|(name, a)| attribute(name, a)).collect(),
        block_types: b.blocks.iter().map(|(name, n)| nested_block(name, n)).collect(),
        description,
        description_kind,
        deprecated: b.deprecated,
        computed: b.computed,
    }
}

fn nested_block(name: &str, n: &NestedBlock) -> tfplugin6::schema::NestedBlock {
    use tfplugin6::schema::nested_block::NestingMode;
    let nesting = match n.nesting {
        Nesting::Single => NestingMode::Single,
        Nesting::Group => NestingMode::Group,
        Nesting::List => NestingMode::List,
        Nesting::Set => NestingMode::Set,
        Nesting::Map => NestingMode::Map,
    };
    tfplugin6::schema::NestedBlock {
        type_name: name.into(),
        block: Some(block(&n.block)),
        nesting: nesting.into(),
        min_items: i64::try_from(n.min_items).unwrap_or(i64::MAX),
        max_items: i64::try_from(n.max_items).unwrap_or(i64::MAX),
    }
}

fn attribute(name: &str, a: &Attribute) -> tfplugin6::schema::Attribute {
    let (ty, nested_type) = match &a.ty {
        AttributeType::Plain(ty) => (type_to_json(ty).into_bytes(), None),
        AttributeType::Nested(n) => (Vec::new(), Some(nested_attributes(n))),
    };
    let (description, description_kind) = description(a.description.as_ref());
    tfplugin6::schema::Attribute {
        name: name.into(),
        r#type: ty,
        description,
        required: a.required,
        optional: a.optional,
        computed: a.computed,
        sensitive: a.sensitive,
        description_kind,
        deprecated: a.deprecated,
        nested_type,
        write_only: a.write_only,
    }
}

fn nested_attributes(n: &NestedAttributes) -> tfplugin6::schema::Object {
    use tfplugin6::schema::object::NestingMode;
    let nesting = match n.nesting {
        Nesting::Single | Nesting::Group => NestingMode::Single,
        Nesting::List => NestingMode::List,
        Nesting::Set => NestingMode::Set,
        Nesting::Map => NestingMode::Map,
    };
    tfplugin6::schema::Object {
        attributes: n.attributes.iter().map(|(name, a)| attribute(name, a)).collect(),
        nesting: nesting.into(),
    }
}

fn description(d: Option<&Description>) -> (String, i32) {
    match d {
        None => (String::new(), tfplugin6::StringKind::Plain.into()),
        Some(Description::Plain(text)) => (text.to_string(), tfplugin6::StringKind::Plain.into()),
        Some(Description::Markdown(text)) => {
            (text.to_string(), tfplugin6::StringKind::Markdown.into())
        }
    }
}
