//! Splits a value as a plan's JSON does: its known part, its unknown mask and its sensitive mask.

use crate::json::{Json, with_stack};
use std::collections::BTreeMap;
use std::sync::Arc;
use values::address::InstanceKey;
use values::schema::{Attribute, AttributeType, Block, NestedAttributes, Nesting};
use values::{Kind, Type, Value};

/// A key as JSON.
pub(crate) fn index_json(key: &InstanceKey) -> Option<Json> {
    match key {
        InstanceKey::None => None,
        InstanceKey::Int(i) => Some(Json::number(i)),
        InstanceKey::String(s) => Some(Json::String(s.clone())),
    }
}

/// The known part of a value. Unknown attributes and map elements are left out, unknown elements of
/// sequences are null, and so is a value that is unknown as a whole.
pub(crate) fn known(value: &Value) -> Json {
    with_stack(|| match value.kind() {
        Kind::Null(_) | Kind::Unknown(..) => Json::Null,
        Kind::Bool(b) => Json::Bool(*b),
        Kind::Number(n) => Json::number(n),
        Kind::String(s) => Json::String(s.clone()),
        Kind::List(_, e) | Kind::Set(_, e) | Kind::Tuple(e) => {
            Json::array(e.iter().map(known).collect())
        }
        Kind::Map(_, e) | Kind::Object(e) => {
            let members = e.iter().filter(|(_, v)| v.is_known());
            Json::object(members.map(|(key, member)| (key.clone(), known(member))))
        }
    })
}

/// A known value, with its sensitive parts replaced by null.
pub(crate) fn disclosed(value: &Value) -> Json {
    with_stack(|| match value.kind() {
        _ if value.marks().is_sensitive() => Json::Null,
        Kind::List(_, e) | Kind::Set(_, e) | Kind::Tuple(e) => {
            Json::array(e.iter().map(disclosed).collect())
        }
        Kind::Map(_, e) | Kind::Object(e) => {
            Json::object(e.iter().map(|(key, member)| (key.clone(), disclosed(member))))
        }
        _ => known(value),
    })
}

/// `true` where a value is unknown; known attributes and map elements are left out.
pub(crate) fn unknown(value: &Value) -> Json {
    with_stack(|| match value.kind() {
        Kind::Unknown(..) => Json::Bool(true),
        Kind::Null(_) | Kind::Bool(_) | Kind::Number(_) | Kind::String(_) => Json::Bool(false),
        Kind::List(_, e) | Kind::Set(_, e) | Kind::Tuple(e) => {
            Json::array(e.iter().map(unknown).collect())
        }
        Kind::Map(_, e) | Kind::Object(e) => {
            let members = e.iter().map(|(key, member)| (key.clone(), unknown(member)));
            Json::object(members.filter(|(_, unknown)| *unknown != Json::Bool(false)))
        }
    })
}

/// The part of a schema that applies to a value, for finding sensitive attributes.
#[derive(Clone, Copy)]
pub(crate) enum Shape<'a> {
    /// No schema. Only marks count.
    Plain,
    /// A block's object.
    Block(&'a Block),
    /// All blocks of one name.
    Blocks(Nesting, &'a Block),
    Attribute(&'a Attribute),
    /// One object of a nested attribute.
    Nested(&'a NestedAttributes),
}

impl<'a> Shape<'a> {
    fn is_sensitive(self) -> bool {
        matches!(self, Shape::Attribute(a) if a.sensitive)
    }
    fn attribute(self, name: &str) -> Shape<'a> {
        match self {
            Shape::Block(b) => match (b.attributes.get(name), b.blocks.get(name)) {
                (Some(a), _) => Shape::Attribute(a),
                (None, Some(nested)) => Shape::Blocks(nested.nesting, &nested.block),
                (None, None) => Shape::Plain,
            },
            Shape::Nested(n) => n.attributes.get(name).map_or(Shape::Plain, Shape::Attribute),
            _ => Shape::Plain,
        }
    }
    /// The shape of one element, or of the value itself if its nesting is single or group.
    fn element(self) -> Shape<'a> {
        match self {
            Shape::Blocks(_, block) => Shape::Block(block),
            Shape::Attribute(Attribute { ty: AttributeType::Nested(n), .. }) => Shape::Nested(n),
            _ => Shape::Plain,
        }
    }
    fn collects_singly(self) -> bool {
        match self {
            Shape::Blocks(nesting, _) => matches!(nesting, Nesting::Single | Nesting::Group),
            Shape::Attribute(Attribute { ty: AttributeType::Nested(n), .. }) => {
                matches!(n.nesting, Nesting::Single | Nesting::Group)
            }
            _ => false,
        }
    }
}

/// `true` where a value is sensitive, by mark or by schema; other attributes and map elements are
/// left out. A sensitive element makes a whole set sensitive.
pub(crate) fn sensitive(value: &Value, shape: Shape<'_>) -> Json {
    if value.marks().is_sensitive() || shape.is_sensitive() {
        return Json::Bool(true);
    }
    let shape = if shape.collects_singly() { shape.element() } else { shape };
    with_stack(|| match value.kind() {
        Kind::Unknown(t, _) => match t {
            Type::List(_) | Type::Set(_) | Type::Tuple(_) => Json::array(Vec::new()),
            Type::Map(_) | Type::Object(_) => Json::object::<Arc<str>>([]),
            _ => Json::Bool(false),
        },
        Kind::Null(_) | Kind::Bool(_) | Kind::Number(_) | Kind::String(_) => Json::Bool(false),
        Kind::List(_, e) | Kind::Tuple(e) => {
            Json::array(e.iter().map(|item| sensitive(item, shape.element())).collect())
        }
        Kind::Set(_, e) => {
            let items: Vec<Json> = e.iter().map(|item| sensitive(item, shape.element())).collect();
            if items.iter().any(holds_true) { Json::Bool(true) } else { Json::array(items) }
        }
        Kind::Map(_, e) | Kind::Object(e) => sensitive_members(e, shape),
    })
}

fn sensitive_members(members: &BTreeMap<Arc<str>, Value>, shape: Shape<'_>) -> Json {
    let members = members.iter().map(|(key, member)| {
        let shape = match shape {
            Shape::Block(_) | Shape::Nested(_) => shape.attribute(key),
            other => other.element(),
        };
        (key.clone(), sensitive(member, shape))
    });
    Json::object(members.filter(|(_, sensitive)| *sensitive != Json::Bool(false)))
}

pub(crate) fn holds_true(json: &Json) -> bool {
    with_stack(|| match json {
        Json::Bool(b) => *b,
        Json::Array(items) => items.iter().any(holds_true),
        Json::Object(items) => items.values().any(holds_true),
        _ => false,
    })
}

/// A type in the form that Terraform's JSON has it: `"string"`, `["list","string"]`.
pub fn type_json(ty: &Type) -> Json {
    let tagged = |kind: &str, item: Json| Json::array(vec![Json::string(kind), item]);
    match ty {
        Type::Dynamic => Json::string("dynamic"),
        Type::Bool => Json::string("bool"),
        Type::Number => Json::string("number"),
        Type::String => Json::string("string"),
        Type::List(t) => tagged("list", type_json(t)),
        Type::Set(t) => tagged("set", type_json(t)),
        Type::Map(t) => tagged("map", type_json(t)),
        Type::Tuple(ts) => tagged("tuple", Json::array(ts.iter().map(type_json).collect())),
        Type::Object(o) => {
            let attributes =
                Json::object(o.attributes.iter().map(|(name, ty)| (name.clone(), type_json(ty))));
            let mut items = vec![Json::string("object"), attributes];
            if !o.optional.is_empty() {
                items.push(Json::array(o.optional.iter().map(Json::string).collect()));
            }
            Json::array(items)
        }
    }
}
