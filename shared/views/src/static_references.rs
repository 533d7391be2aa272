//! Helpers for following references without evaluating them.

use language::syntax::ast::{Body, IndexKey, TraversalStep};
use values::address::InstanceKey;
use values::{Number, PathStep, Value};

/// The part of a body that writes blocks of one type, literally or through `dynamic`.
pub(crate) fn blocks_of_type(body: &Body, name: &str) -> Body {
    let blocks = body.blocks.iter().filter(|block| {
        *block.type_name == *name
            || (&*block.type_name == "dynamic"
                && block.labels.first().is_some_and(|label| *label.text == *name))
    });
    body.with_content(Vec::new(), blocks.cloned().collect())
}

/// The instance key that steps begin with, and the steps after it.
pub(crate) fn instance_key(steps: &[TraversalStep]) -> (InstanceKey, &[TraversalStep]) {
    let [TraversalStep::Index { key, .. }, rest @ ..] = steps else {
        return (InstanceKey::None, steps);
    };
    match key {
        IndexKey::String(text) => (InstanceKey::String(text.clone()), rest),
        IndexKey::Number(digits) => {
            (digits.parse().map_or(InstanceKey::None, InstanceKey::Int), rest)
        }
        IndexKey::Bool(_) | IndexKey::Null | IndexKey::Invalid => (InstanceKey::None, rest),
    }
}

pub(crate) fn path_step(step: &TraversalStep) -> Option<PathStep> {
    match step {
        TraversalStep::Attribute { name, .. } => Some(PathStep::Attribute(name.clone())),
        TraversalStep::Index { key: IndexKey::String(text), .. } => {
            Some(PathStep::Key(text.clone()))
        }
        TraversalStep::Index { key: IndexKey::Number(digits), .. } => match digits.parse() {
            Ok(index) => Some(PathStep::Index(index)),
            Err(_) => Number::parse(digits).map(|index| PathStep::Element(Value::number(index))),
        },
        TraversalStep::Index { .. } => None,
    }
}
