//! Resolves the steps of a read to instances, and to paths in their values.

use engine_evaluate::evaluation::Expansion;
use language::reads::ReadStep;
use std::collections::BTreeSet;
use std::sync::Arc;
use values::address::InstanceKey;
use values::{Kind, Path, PathStep, Value};

/// Sorts the paths and drops those that are inside another.
pub(super) fn outermost(paths: impl Iterator<Item = Path>) -> Vec<Path> {
    let sorted: BTreeSet<Path> = paths.collect();
    let mut kept = Vec::<Path>::new();
    for path in sorted {
        // A path sorts directly before the paths inside it.
        if kept.last().is_none_or(|outer| !path.starts_with(outer)) {
            kept.push(path);
        }
    }
    kept
}

/// Converts read steps to a path in `value`. The path stops where the value's structure is unknown.
pub(super) fn path_in(value: Option<&Value>, steps: &[ReadStep]) -> Path {
    let mut path = Path::root();
    let mut at = value.cloned();
    for step in steps {
        let Some(value) = at else { break };
        let next = match value.unmark().kind() {
            Kind::Object(_) => name_of(step).map(PathStep::Attribute),
            Kind::Map(..) => name_of(step).map(PathStep::Key),
            Kind::List(..) | Kind::Tuple(_) => position(step).map(PathStep::Index),
            _ => None,
        };
        let Some(next) = next else { break };
        at = Path(vec![next.clone()]).get(&value);
        path.0.push(next);
    }
    path
}

fn position(step: &ReadStep) -> Option<usize> {
    match step {
        ReadStep::Index(index) => usize::try_from(*index).ok(),
        ReadStep::Name(name) => name.parse().ok(),
        ReadStep::Any => None,
    }
}

/// A step as an attribute name. Numbers are converted to strings.
pub(super) fn name_of(step: &ReadStep) -> Option<Arc<str>> {
    match step {
        ReadStep::Name(name) => Some(name.clone()),
        ReadStep::Index(index) => Some(index.to_string().into()),
        ReadStep::Any => None,
    }
}

/// Splits a path into the instances that it selects and the remaining steps. If it names no
/// existing instance, it selects all.
pub(super) fn instances<'p>(
    expansion: &Expansion,
    path: &'p [ReadStep],
) -> (Vec<InstanceKey>, &'p [ReadStep]) {
    if matches!(expansion, Expansion::Single | Expansion::Unknown(_)) {
        return (vec![InstanceKey::None], path);
    }
    match selected_key(expansion, path) {
        Some(key) => (vec![key], &path[1..]),
        None => (expansion.keys(), ReadStep::within_any_element(path).unwrap_or_default()),
    }
}

/// How many instances a path selects, without listing them.
pub(super) fn selected_count(expansion: &Expansion, path: &[ReadStep]) -> usize {
    match expansion {
        _ if selected_key(expansion, path).is_some() => 1,
        Expansion::Count(count) => usize::try_from(*count).unwrap_or(usize::MAX),
        Expansion::ForEach(elements) => elements.len(),
        Expansion::Single | Expansion::Disabled | Expansion::Unknown(_) => 1,
    }
}

fn selected_key(expansion: &Expansion, path: &[ReadStep]) -> Option<InstanceKey> {
    let step = path.first()?;
    let key = match expansion {
        Expansion::Count(_) => InstanceKey::Int(position(step)? as u64),
        Expansion::ForEach(_) => InstanceKey::String(name_of(step)?),
        Expansion::Single | Expansion::Disabled | Expansion::Unknown(_) => return None,
    };
    expansion.contains(&key).then_some(key)
}
