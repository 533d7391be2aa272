//! Builds the proposed new state from the configured values, and the prior values of computed
//! attributes.

use super::{attribute, same, unrefined};
use std::collections::BTreeMap;
use std::sync::Arc;
use values::schema::{Attribute, AttributeType, Block, NestedAttributes, NestedBlock, Nesting};
use values::{Kind, Path, PathStep, Value};

/// The proposed new state to send to the provider. `prior` may be null.
pub(crate) fn proposed_new(schema: &Block, prior: &Value, config: &Value) -> Value {
    if !prior.is_null() {
        merge_block(schema, prior, config)
    } else if config.is_null() {
        prior.clone()
    } else {
        merge_block(schema, &schema.empty_value(), config)
    }
}

/// The planned value of an object without a provider call: its configuration, with computed
/// attributes unknown.
pub fn planned_unknown(schema: &Block, config: &Value) -> Value {
    merge_block(schema, &Value::unknown(schema.implied_type()), config)
}

/// A schema with attributes: a block or a nested attribute.
#[derive(Clone, Copy)]
enum Shape<'s> {
    Block(&'s Block),
    Object(&'s NestedAttributes),
}

impl<'s> Shape<'s> {
    fn merge(self, prior: &Value, config: &Value) -> Value {
        match self {
            Shape::Block(block) => proposed_new(block, prior, config),
            Shape::Object(_) if config.is_null() => config.clone(),
            Shape::Object(nested) => {
                Value::object(merge_attributes(&nested.attributes, prior, config))
            }
        }
    }
    /// The attribute that a path inside leads to, if it leads to one.
    fn attribute_at(self, path: &[PathStep]) -> Option<&'s Attribute> {
        let (name, rest) = match path.split_first()? {
            (PathStep::Attribute(name), rest) => (name, rest),
            (_, rest) => return self.attribute_at(rest),
        };
        let (attributes, blocks) = match self {
            Shape::Block(b) => (&b.attributes, Some(&b.blocks)),
            Shape::Object(n) => (&n.attributes, None),
        };
        if let Some(attribute) = attributes.get(name) {
            return match (
                &attribute.ty,
                rest.iter().any(|step| matches!(step, PathStep::Attribute(_))),
            ) {
                (AttributeType::Nested(n), true) => Shape::Object(n).attribute_at(rest),
                _ => Some(attribute),
            };
        }
        Shape::Block(&blocks?.get(name)?.block).attribute_at(rest)
    }
}

fn merge_block(schema: &Block, prior: &Value, config: &Value) -> Value {
    if config.is_null() || !config.is_known() {
        return prior.clone();
    }
    let mut new = merge_attributes(&schema.attributes, prior, config);
    for (name, block) in &schema.blocks {
        let value = nested_block(block, &attribute(prior, name), &attribute(config, name));
        new.insert(name.clone(), value);
    }
    Value::object(new)
}

fn merge_attributes(
    attributes: &BTreeMap<Arc<str>, Attribute>,
    prior: &Value,
    config: &Value,
) -> BTreeMap<Arc<str>, Value> {
    let merge = |(name, schema): (&Arc<str>, &Attribute)| {
        let before = attribute(prior, name);
        let configured = attribute(config, name);
        let new =
            match &schema.ty {
                _ if schema.computed && configured.is_null() => {
                    if holds_configured(schema, &before) { configured } else { before }
                }
                AttributeType::Nested(nested) => nested_attribute(nested, &before, &configured),
                AttributeType::Plain(_) => configured,
            };
        (name.clone(), new)
    };
    attributes.iter().map(merge).collect()
}

/// Whether an optional and computed nested attribute holds a value that only the configuration can
/// have set. If so, the provider did not compute it, and removing it from the configuration removes
/// the value.
fn holds_configured(schema: &Attribute, value: &Value) -> bool {
    let AttributeType::Nested(nested) = &schema.ty else { return false };
    if !schema.optional {
        return false;
    }
    let mut found = false;
    walk(value, &mut Vec::new(), &mut |path, child| {
        if found || child.is_null() {
            return !found;
        }
        if let Some(attribute) = Shape::Object(nested).attribute_at(path) {
            found |= !attribute.computed;
        }
        !found
    });
    found
}

fn nested_block(schema: &NestedBlock, prior: &Value, config: &Value) -> Value {
    let shape = Shape::Block(&schema.block);
    match schema.nesting {
        _ if !config.is_known() => config.clone(),
        Nesting::Single if config.is_null() => config.clone(),
        Nesting::Single | Nesting::Group => shape.merge(prior, config),
        nesting => collection(nesting, shape, prior, config),
    }
}

fn nested_attribute(schema: &NestedAttributes, prior: &Value, config: &Value) -> Value {
    let shape = Shape::Object(schema);
    match schema.nesting {
        _ if !config.is_known() || config.is_null() => config.clone(),
        Nesting::Single | Nesting::Group => shape.merge(prior, config),
        nesting => collection(nesting, shape, prior, config),
    }
}

fn collection(nesting: Nesting, shape: Shape<'_>, prior: &Value, config: &Value) -> Value {
    match nesting {
        Nesting::List => list(shape, prior, config),
        Nesting::Map => map(shape, prior, config),
        Nesting::Set => set(shape, prior, config),
        Nesting::Single | Nesting::Group => shape.merge(prior, config),
    }
}

fn list(shape: Shape<'_>, prior: &Value, config: &Value) -> Value {
    config.map_children(&mut |step, element| match &step {
        PathStep::Index(_) if !prior.is_known() => {
            shape.merge(&Value::unknown(element.ty()), element)
        }
        PathStep::Index(i) => match prior.as_slice().and_then(|elements| elements.get(*i)) {
            Some(before) => shape.merge(before, element),
            None => element.clone(),
        },
        _ => element.clone(),
    })
}

fn map(shape: Shape<'_>, prior: &Value, config: &Value) -> Value {
    config.map_children(&mut |step, element| match &step {
        PathStep::Key(k) | PathStep::Attribute(k) => {
            match prior.as_map().and_then(|entries| entries.get(k)) {
                Some(before) => shape.merge(before, element),
                None => element.clone(),
            }
        }
        _ => element.clone(),
    })
}

fn set(shape: Shape<'_>, prior: &Value, config: &Value) -> Value {
    let Kind::Set(element_type, elements) = config.kind() else { return config.clone() };
    let before = prior.as_slice().unwrap_or(&[]);
    let mut used = vec![false; before.len()];
    let merged = elements
        .iter()
        .map(|element| {
            let position = (0..before.len())
                .find(|i| !used[*i] && may_have_come_from(shape, &before[*i], element));
            match position {
                Some(i) => {
                    used[i] = true;
                    shape.merge(&before[i], element)
                }
                None => shape.merge(&Value::null(element_type.clone()), element),
            }
        })
        .collect();
    Value::set(element_type.clone(), merged)
}

/// Whether the prior element differs from the configured one only in computed attributes.
fn may_have_come_from(shape: Shape<'_>, prior: &Value, config: &Value) -> bool {
    if same(prior, config) {
        return true;
    }
    let mut valid = true;
    walk(prior, &mut Vec::new(), &mut |path, before| {
        if !valid {
            return false;
        }
        let Some(configured) = Path(path.to_vec()).get(config) else {
            valid = false;
            return false;
        };
        if unrefined(&configured) == unrefined(before) {
            return false;
        }
        if matches!(configured.ty(), values::Type::Set(_)) {
            valid = false;
            return false;
        }
        match shape.attribute_at(path) {
            None => true,
            Some(Attribute { ty: AttributeType::Nested(_), .. }) => true,
            Some(attribute) => {
                valid = attribute.computed && configured.is_null();
                false
            }
        }
    });
    valid
}

/// Visits a value, and its children if `visit` returns `true`.
fn walk(
    value: &Value,
    path: &mut Vec<PathStep>,
    visit: &mut dyn FnMut(&[PathStep], &Value) -> bool,
) {
    if !visit(path, value) {
        return;
    }
    value.for_each_child(|step, child| {
        path.push(step);
        walk(child, path, visit);
        path.pop();
    });
}
