//! Recognises the changes that a schema allows a service to make: those of unset, computed values.
//!
//! A schema does not say which blocks are computed, so any block that the configuration lacks may
//! be. If the configuration is gone, only the number of such blocks may change.

use super::Arguments;
use crate::shape::Shape;
use values::schema::Block;
use values::{Path, PathStep, Value};

/// Whether only unset, computed values differ at a path between two unmarked reads of an object.
pub fn is_computed_change(
    schema: &Block,
    arguments: &Arguments,
    path: &Path,
    old: &Value,
    new: &Value,
) -> bool {
    let mut shape = Shape::from_block(schema);
    let mut ends_at_block = false;
    for (index, step) in path.0.iter().enumerate() {
        if is_computed(arguments, shape, &path.0[..=index]) {
            return true;
        }
        ends_at_block = matches!(step, PathStep::Attribute(name) if shape.has_block(name));
        shape = child_shape(shape, step);
    }
    let Some((old, new)) = path.get(old).zip(path.get(new)) else { return false };
    let is_resized = old.as_slice().map(<[Value]>::len) != new.as_slice().map(<[Value]>::len);
    if ends_at_block && is_resized {
        return is_unset(arguments, &path.0);
    }
    // No path leads into a set, whose elements may differ only in computed values.
    without_computed(arguments, shape, path, &old) == without_computed(arguments, shape, path, &new)
}

/// Whether a path ends at an unset, computed member of an object that has this shape.
fn is_computed(arguments: &Arguments, shape: Shape<'_>, path: &[PathStep]) -> bool {
    let Some(PathStep::Attribute(name)) = path.last() else { return false };
    let has_configuration = arguments.blocks.reaches(&[]);
    let may_be_computed =
        shape.has_computed_attribute(name) || shape.has_block(name) && has_configuration;
    may_be_computed && is_unset(arguments, path)
}

fn is_unset(arguments: &Arguments, path: &[PathStep]) -> bool {
    !arguments.set.covers(path) && !arguments.blocks.reaches(path)
}

fn child_shape<'a>(shape: Shape<'a>, step: &PathStep) -> Shape<'a> {
    match step {
        PathStep::Attribute(name) => shape.member(name),
        _ => shape.element(),
    }
}

/// The value at a path, with null for each unset, computed value in it.
fn without_computed(arguments: &Arguments, shape: Shape<'_>, path: &Path, value: &Value) -> Value {
    if !matches!(shape, Shape::Object(_) | Shape::Collection(_)) {
        return value.clone();
    }
    let is_in_set = path.0.iter().any(|step| matches!(step, PathStep::Element(_)));
    value.map_children(&mut |step, child| {
        // The paths of arguments in a set have only names.
        let is_skipped = is_in_set && matches!(step, PathStep::Index(_));
        let path = if is_skipped { path.clone() } else { path.child(step.clone()) };
        if is_computed(arguments, shape, &path.0) {
            return Value::null(child.ty());
        }
        without_computed(arguments, child_shape(shape, &step), &path, child)
    })
}
