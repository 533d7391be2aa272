//! Computes the differences of attributes, guided by their types or nested schemas.

use super::change::Change;
use super::dynamic::diff_dynamic;
use super::hidden::{sensitive, unknown};
use super::paths::Paths;
use super::sequence::align_elements;
use super::sets::pair_up;
use super::tree::{Diff, DiffKind, combine};
use crate::json::{Json, with_stack};
use engine_model::plan::changes::Action;
use std::collections::BTreeMap;
use std::sync::Arc;
use values::Type;
use values::schema::{Attribute, AttributeType, NestedAttributes, Nesting};

/// The difference of an attribute. `parent` is the action of the block or object that holds it.
pub(super) fn diff_attribute(change: &Change, attribute: &Attribute, parent: Action) -> Diff {
    if attribute.write_only {
        // A write-only value is not stored, so a change cannot be detected. As in Terraform, it is
        // shown as unchanged in an update.
        let action = if parent == Action::Update { Action::NoOp } else { parent };
        return Diff::new(DiffKind::WriteOnly, action, change.replace.matches());
    }
    match &attribute.ty {
        AttributeType::Plain(ty) => diff_type(change, ty),
        AttributeType::Nested(nested) => diff_nested(change, nested, nested.nesting),
    }
}

/// The difference of a value of a declared type.
pub(crate) fn diff_type(change: &Change, ty: &Type) -> Diff {
    if *ty == Type::Dynamic {
        return diff_dynamic(change);
    }
    let change = &change.without_empty_strings();
    with_stack(|| {
        sensitive(change, |bare| diff_type(bare, ty))
            .or_else(|| unknown(change, Json::Bool(false), |before| diff_type(before, ty)))
            .unwrap_or_else(|| diff_known(change, ty))
    })
}

fn diff_known(change: &Change, ty: &Type) -> Diff {
    let replace = change.replace.matches();
    let before = change.before.clone();
    let after = change.after.clone();
    match ty {
        Type::Dynamic => diff_dynamic(change),
        Type::Bool | Type::Number => {
            Diff::new(DiffKind::Scalar { before, after }, change.action(), replace)
        }
        Type::String => Diff::new(DiffKind::Text { before, after }, change.action(), replace),
        Type::Object(object) => {
            let (attributes, action) =
                diff_object(change, &object.attributes, |change, ty, _| diff_type(change, ty));
            Diff::new(DiffKind::Object { attributes, schema: false }, action, replace)
        }
        Type::Map(element) => {
            let (elements, action) =
                diff_map(change, change.all_keys(), |change| diff_type(change, element));
            Diff::new(DiffKind::Map { elements, schema: false }, action, replace)
        }
        Type::List(element) => diff_list(change, element),
        Type::Tuple(types) => {
            let mut action = change.initial_action();
            let mut elements = Vec::with_capacity(types.len());
            for (i, ty) in types.iter().enumerate() {
                let element = diff_type(&change.elements(Some(i), Some(i)).unless_irrelevant(), ty);
                action = combine(action, element.action);
                elements.push(element);
            }
            Diff::new(DiffKind::List { elements, context: true }, action, replace)
        }
        Type::Set(element) => {
            let (elements, action) = diff_set(change, |change| diff_type(change, element));
            Diff::new(DiffKind::Set { elements, schema: false }, action, replace)
        }
    }
}

fn diff_list(change: &Change, element: &Type) -> Diff {
    let mut action = change.container_action();
    let mut elements = Vec::new();
    let objects = matches!(element, Type::Object(_));
    align_elements(
        change,
        |_| objects,
        |b, a| {
            // If a list is relevant, all its elements are.
            let child = Change { relevant: Paths::All, ..change.elements(b, a) };
            let diff = diff_type(&child, element);
            action = combine(action, diff.action);
            elements.push(diff);
        },
    );
    let kind = DiffKind::List { elements, context: true };
    Diff::new(kind, action, change.replace.matches())
}

/// Attributes of an object; those that are null before and after are left out.
fn diff_object<T>(
    change: &Change,
    attributes: &BTreeMap<Arc<str>, T>,
    inner: impl Fn(&Change, &T, Action) -> Diff,
) -> (BTreeMap<Arc<str>, Diff>, Action) {
    let mut action = change.initial_action();
    let mut diffs = BTreeMap::new();
    for (name, attribute) in attributes {
        let child = change.key(name).unless_irrelevant().implicit();
        let diff = inner(&child, attribute, action);
        if diff.action == Action::NoOp && child.is_null() {
            continue;
        }
        action = combine(action, diff.action);
        diffs.insert(name.clone(), diff);
    }
    (diffs, action)
}

/// Elements of a map under the given keys.
pub(super) fn diff_map(
    change: &Change,
    keys: impl IntoIterator<Item = Arc<str>>,
    inner: impl Fn(&Change) -> Diff,
) -> (BTreeMap<Arc<str>, Diff>, Action) {
    let mut action = change.container_action();
    let elements = keys
        .into_iter()
        .map(|key| {
            let diff = inner(&change.key(&key).unless_irrelevant());
            action = combine(action, diff.action);
            (key, diff)
        })
        .collect();
    (elements, action)
}

/// Elements of a set: the old ones first, then the added ones.
pub(super) fn diff_set(change: &Change, inner: impl Fn(&Change) -> Diff) -> (Vec<Diff>, Action) {
    let mut action = change.initial_action();
    let elements = pair_up(change)
        .into_iter()
        .map(|child| {
            let diff = inner(&child);
            action = combine(action, diff.action);
            diff
        })
        .collect();
    (elements, action)
}

/// Elements of a list, paired by position.
pub(super) fn diff_positions(
    change: &Change,
    inner: impl Fn(&Change) -> Diff,
) -> (Vec<Diff>, Action) {
    let mut action = change.initial_action();
    let length = |json: &Json| json.as_array().map_or(0, <[Json]>::len);
    let elements = (0..length(&change.before).max(length(&change.after)))
        .map(|i| {
            let diff = inner(&change.elements(Some(i), Some(i)).unless_irrelevant());
            action = combine(action, diff.action);
            diff
        })
        .collect();
    (elements, action)
}

/// The difference of a nested attribute.
fn diff_nested(change: &Change, nested: &NestedAttributes, nesting: Nesting) -> Diff {
    let inner = |change: &Change| diff_nested(change, nested, nesting);
    with_stack(|| {
        sensitive(change, inner)
            .or_else(|| unknown(change, all_unknown(nested.attributes.keys()), inner))
            .unwrap_or_else(|| diff_known_nested(change, nested, nesting))
    })
}

fn diff_known_nested(change: &Change, nested: &NestedAttributes, nesting: Nesting) -> Diff {
    let replace = change.replace.matches();
    let diff_element = |change: &Change| diff_nested(change, nested, Nesting::Single);
    match nesting {
        Nesting::Single | Nesting::Group => {
            let (attributes, action) = diff_object(change, &nested.attributes, diff_attribute);
            Diff::new(DiffKind::Object { attributes, schema: true }, action, replace)
        }
        Nesting::Map => {
            let (elements, action) = diff_map(change, change.explicit_keys(), diff_element);
            Diff::new(DiffKind::Map { elements, schema: true }, action, replace)
        }
        Nesting::List => {
            let (elements, action) = diff_positions(change, diff_element);
            Diff::new(DiffKind::List { elements, context: false }, action, replace)
        }
        Nesting::Set => {
            let (elements, action) = diff_set(change, diff_element);
            Diff::new(DiffKind::Set { elements, schema: true }, action, replace)
        }
    }
}

/// An unknown mask that marks each of these attributes.
pub(super) fn all_unknown<'a>(names: impl Iterator<Item = &'a Arc<str>>) -> Json {
    Json::object(names.map(|name| (name.clone(), Json::Bool(true))))
}
