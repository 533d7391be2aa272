//! Finding and undoing the differences between two reads of an object.

use crate::difference::differences;
use crate::stack::deep;
use std::collections::BTreeMap;
use std::sync::Arc;
use values::schema::Block;
use values::{Kind, Path, PathStep, Value};

/// The paths at which two values differ. No path leads into a set, or to a key of a sensitive map.
pub fn changed_paths(block: Option<&Block>, planned: &Value, actual: &Value) -> Vec<Path> {
    differences(block, planned, actual, &[]).into_iter().map(|difference| difference.path).collect()
}

/// `actual` with the part at a path as `planned` has it. A key that `planned` lacks is removed.
pub fn restore_path(actual: &Value, planned: &Value, path: &Path) -> Value {
    restore(actual, planned, &path.0)
}

fn restore(actual: &Value, planned: &Value, steps: &[PathStep]) -> Value {
    let Some((step, rest)) = steps.split_first() else { return planned.clone() };
    let members = |members: &BTreeMap<Arc<str>, Value>, name: &Arc<str>| {
        let mut members = members.clone();
        let restored = match (members.remove(name), planned.as_map().and_then(|map| map.get(name)))
        {
            (Some(actual), Some(planned)) => Some(restore(&actual, planned, rest)),
            (_, planned) => planned.cloned(),
        };
        members.extend(restored.map(|value| (name.clone(), value)));
        members
    };
    let restored = deep(|| match (actual.kind(), step) {
        (Kind::Object(attributes), PathStep::Attribute(name)) => {
            Value::object(members(attributes, name))
        }
        (Kind::Map(ty, entries), PathStep::Key(name)) => {
            Value::map(ty.clone(), members(entries, name))
        }
        (Kind::List(..) | Kind::Tuple(_), PathStep::Index(index)) => {
            let Some(planned) = planned.as_slice().and_then(|items| items.get(*index)) else {
                return planned.clone();
            };
            actual.map_children(&mut |child_step, item| {
                if child_step == *step { restore(item, planned, rest) } else { item.clone() }
            })
        }
        _ => planned.clone(),
    });
    restored.with_marks(actual.marks())
}
