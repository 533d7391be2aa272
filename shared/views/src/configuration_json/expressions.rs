//! Converts expressions and block bodies to the JSON of a plan's `configuration`.

use super::{Object, set};
use crate::json::{Json, with_stack};
use crate::value_json::known;
use indexmap::IndexMap;
use language::decode::interpreted;
use language::evaluate::constant;
use language::reference::{Reference, Subject, references_in};
use language::syntax::ast::{Block, Body, Expression, TraversalStep};
use language::variables::Variable;
use std::sync::Arc;
use values::convert::convert;
use values::schema::Nesting;
use values::{Type, Value, schema};

pub(super) fn is_empty(json: &Json) -> bool {
    match json {
        Json::Array(items) => items.is_empty(),
        Json::Object(items) => items.is_empty(),
        _ => false,
    }
}

/// An expression's constant value and references. Empty if it has neither.
pub(super) fn expression(expression: &Expression) -> Json {
    let mut object = Object::new();
    if let Some(value) = constant_value(expression) {
        object.insert("constant_value".into(), known(&value));
    }
    let texts = references_in(expression)
        .into_iter()
        .flatten()
        .flat_map(|reference| texts(&reference))
        .map(Json::string);
    set(&mut object, "references", Json::array(texts.collect()));
    Json::object(object)
}

/// A reference up to the instance key or module output, without further steps.
pub(super) fn reference_text(reference: &Reference) -> String {
    let subject = reference.subject.to_string();
    let (named, _) = named(reference);
    named.iter().fold(subject, |text, step| text + &step.to_string())
}

/// The reference and its prefixes, longest first.
fn texts(reference: &Reference) -> Vec<String> {
    let (named, beyond) = named(reference);
    let object = reference_text(reference);
    let mut texts = Vec::with_capacity(beyond.len() + 2);
    for length in (1..=beyond.len()).rev() {
        let steps = &beyond[..length];
        texts.push(steps.iter().fold(object.clone(), |text, step| text + &step.to_string()));
    }
    texts.push(object);
    if let [before @ .., _] = named {
        let subject = reference.subject.to_string();
        texts.push(before.iter().fold(subject, |text, step| text + &step.to_string()));
    }
    texts
}

/// Splits a reference's steps into those that select the object (a key, a module's output) and the
/// rest.
fn named(reference: &Reference) -> (&[TraversalStep], &[TraversalStep]) {
    let steps = reference.remaining();
    let key = usize::from(matches!(steps.first(), Some(TraversalStep::Index { .. })));
    let count = match reference.subject {
        Subject::Resource(_) => key,
        Subject::ModuleCall(_) => {
            key + usize::from(matches!(steps.get(key), Some(TraversalStep::Attribute { .. })))
        }
        _ => 0,
    };
    steps.split_at(count)
}

/// The arguments of a module call that name variables of the module.
pub(super) fn arguments(body: &Body, variables: &IndexMap<Arc<str>, Variable>) -> Json {
    let arguments =
        body.attributes.iter().filter(|attribute| variables.contains_key(&attribute.name));
    Json::object(arguments.map(|a| (a.name.clone(), expression(&a.expression))))
}

/// The arguments and blocks of a body that its schema declares. Dynamic blocks are left out.
pub(super) fn body(body: &Body, schema: Option<&schema::Block>) -> Json {
    with_stack(|| match schema {
        Some(schema) => by_schema(&interpreted(body, schema), schema),
        None => as_written(body),
    })
}

fn by_schema(given: &Body, schema: &schema::Block) -> Json {
    let mut object = Object::new();
    for attribute in &given.attributes {
        if schema.attributes.contains_key(&attribute.name) {
            object.insert(attribute.name.clone(), expression(&attribute.expression));
        }
    }
    for (name, nested) in &schema.blocks {
        let mut blocks = given.blocks.iter().filter(|block| block.type_name == *name).peekable();
        if blocks.peek().is_none() {
            continue;
        }
        let content = |block: &Block| body(&block.body, Some(&nested.block));
        let json = match nested.nesting {
            Nesting::Single | Nesting::Group => blocks.last().map_or(Json::Null, content),
            Nesting::List | Nesting::Set => Json::array(blocks.map(content).collect()),
            Nesting::Map => Json::object(
                blocks
                    .filter_map(|block| Some((block.labels.first()?.text.clone(), content(block)))),
            ),
        };
        object.insert(name.clone(), json);
    }
    // An attribute whose objects are written as blocks.
    for (name, attribute) in &schema.attributes {
        let blocks = blocks_named(given, name);
        if blocks.is_empty() {
            continue;
        }
        let mut expression = Object::new();
        if let Some(value) = constant_blocks(&blocks, &attribute.implied_type()) {
            expression.insert("constant_value".into(), known(&value));
        }
        let references = blocks.into_iter().flat_map(references_in_block);
        set(&mut expression, "references", Json::array(references.collect()));
        object.insert(name.clone(), Json::object(expression));
    }
    Json::object(object)
}

fn blocks_named<'a>(body: &'a Body, name: &str) -> Vec<&'a Block> {
    body.blocks.iter().filter(|block| &*block.type_name == name).collect()
}

/// The objects that blocks stand for in a list or set of type `ty`, in the order in which they are
/// written. `None` unless all their arguments are constant.
fn constant_blocks(blocks: &[&Block], ty: &Type) -> Option<Value> {
    let attributes = ty.element()?.attributes()?;
    let object = |block: &&Block| {
        attributes
            .iter()
            .map(|(name, ty)| {
                let value = match (block.body.attribute(name), &*blocks_named(&block.body, name)) {
                    (Some(attribute), _) => constant_value(&attribute.expression)?,
                    (None, []) => Value::null(ty.without_optional()),
                    (None, nested) => constant_blocks(nested, ty)?,
                };
                Some((name.clone(), convert(&value, ty).ok()?))
            })
            .collect::<Option<Vec<_>>>()
            .map(Value::object)
    };
    blocks.iter().map(object).collect::<Option<Vec<_>>>().map(Value::tuple)
}

fn constant_value(expression: &Expression) -> Option<Value> {
    let (value, diagnostics) = constant(expression);
    (!diagnostics.has_errors() && value.is_wholly_known()).then_some(value)
}

fn references_in_block(block: &Block) -> Vec<Json> {
    block
        .body
        .attributes
        .iter()
        .flat_map(|a| references_in(&a.expression))
        .flatten()
        .flat_map(|reference| texts(&reference))
        .map(Json::string)
        .collect()
}

fn as_written(given: &Body) -> Json {
    let mut object: Object =
        given.attributes.iter().map(|a| (a.name.clone(), expression(&a.expression))).collect();
    let mut blocks: std::collections::BTreeMap<Arc<str>, Vec<Json>> = Default::default();
    for block in given.blocks.iter().filter(|block| &*block.type_name != "dynamic") {
        blocks.entry(block.type_name.clone()).or_default().push(body(&block.body, None));
    }
    object.extend(blocks.into_iter().map(|(name, blocks)| (name, Json::array(blocks))));
    Json::object(object)
}
