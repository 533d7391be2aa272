//! The rules for one object's change: the value proposed to a provider, and the responses that are
//! valid.

mod compatible;
pub(crate) mod computed_blocks;
mod ignore_changes;
mod plan_valid;
pub(crate) mod proposed;
mod storable;
mod unset;

pub use compatible::assert_object_compatible;
pub use ignore_changes::{all_configurable, ignore_changes};
pub(crate) use plan_valid::assert_plan_valid;
pub use proposed::planned_unknown;
pub use storable::{assert_write_only_null, with_empty_blocks, without_write_only};
pub use unset::{Untouched, changed_unset_paths};

use std::collections::BTreeSet;
use values::{Path, Value};

/// A protocol rule that a provider's response breaks.
#[derive(Debug, Clone, PartialEq)]
pub struct Violation {
    /// The path in the object.
    pub(crate) path: Path,
    /// The problem, without sensitive values.
    pub(crate) message: String,
}

impl Violation {
    fn new(path: &Path, message: impl Into<String>) -> Violation {
        Violation { path: path.clone(), message: message.into() }
    }

    /// Removes values from the message if any of these objects has a mark at, inside or above the
    /// path.
    pub(crate) fn concealed(self, objects: &[&Value]) -> Violation {
        if self.path.is_root() {
            return self;
        }
        let mut near = objects
            .iter()
            .flat_map(|object| object.marked_paths())
            .map(|(path, _)| path)
            .filter(|path| self.path.starts_with(path) || path.starts_with(&self.path));
        match near.next() {
            // Shorten the path too, because keys inside a sensitive value are also sensitive.
            Some(path) => {
                Violation::new(&path.min(self.path), "inconsistent values for sensitive attribute")
            }
            None => self,
        }
    }
}

/// Terraform's format: `.attribute: problem`.
impl std::fmt::Display for Violation {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        if self.path.is_root() {
            f.write_str(&self.message)
        } else {
            write!(f, "{}: {}", self.path, self.message)
        }
    }
}

/// The same value without refinements of its unknowns: a provider may lose them.
fn unrefined(value: &Value) -> Value {
    if value.is_wholly_known() {
        return value.clone();
    }
    if value.is_known() {
        value.map_children(&mut |_, child| unrefined(child))
    } else {
        Value::unknown(value.ty()).with_marks(value.marks())
    }
}

/// The value with every unknown replaced by null.
pub fn without_unknowns(value: &Value) -> Value {
    if value.is_wholly_known() {
        return value.clone();
    }
    if value.is_known() {
        value.map_children(&mut |_, child| without_unknowns(child))
    } else {
        Value::null(value.ty()).with_marks(value.marks())
    }
}

/// Whether two values are equal, ignoring refinements.
fn same(a: &Value, b: &Value) -> bool {
    unrefined(a) == unrefined(b)
}

/// Whether the same parts of two values are sensitive.
pub fn same_marks(a: &Value, b: &Value) -> bool {
    let marks = a.deep_marks().without(values::Marks::CONCEALED);
    marks == b.deep_marks().without(values::Marks::CONCEALED)
        && (marks.is_empty() || sensitive_parts(a) == sensitive_parts(b))
}

fn sensitive_parts(value: &Value) -> BTreeSet<Path> {
    value
        .marked_paths()
        .into_iter()
        .filter(|(_, marks)| marks.is_sensitive())
        .map(|(path, _)| path)
        .collect()
}

/// The attribute of an object that may be null or unknown.
fn attribute(object: &Value, name: &str) -> Value {
    object.attribute(name).unwrap_or_else(Value::dynamic)
}

/// The number of elements of a known collection.
fn length(value: &Value) -> usize {
    value
        .as_slice()
        .map(<[Value]>::len)
        .or_else(|| value.as_map().map(|map| map.len()))
        .unwrap_or(0)
}

/// Whether a plan may change the value at a path. Missing values and nulls of any type count as
/// equal.
pub fn changes_at(path: &Path, prior: &Value, planned: &Value) -> bool {
    let at =
        |object| path.get(object).filter(|value| !value.is_null()).map(|value| value.unmark_deep());
    let before = at(prior);
    let after = at(planned);
    before != after || after.is_some_and(|after| !after.is_wholly_known())
}
