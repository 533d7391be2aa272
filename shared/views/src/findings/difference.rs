//! Compares two values of an object, ignoring what no apply would act on.

use engine_model::unset::is_blank;
use std::collections::BTreeSet;
use values::{Kind, Path, PathStep, Value};

/// The paths at which two unmarked values differ. Null equals an empty value, and an unknown part
/// of `after` equals anything. No path leads into a set, or into lists of different lengths.
pub fn changed_paths(before: &Value, after: &Value) -> Vec<Path> {
    let mut paths = Vec::new();
    let mut open = vec![(Path::root(), before.clone(), after.clone())];
    while let Some((path, before, after)) = open.pop() {
        if !after.is_known() || before == after || is_blank(&before) && is_blank(&after) {
            continue;
        }
        match (before.kind(), after.kind()) {
            (Kind::Object(_), Kind::Object(_))
            | (Kind::Map(..), Kind::Map(..) | Kind::Null(_))
            | (Kind::Null(_), Kind::Map(..)) => {
                let is_object = matches!(before.kind(), Kind::Object(_));
                let maps = [before.as_map(), after.as_map()];
                let names: BTreeSet<_> = maps.iter().flatten().flat_map(|map| map.keys()).collect();
                for name in names {
                    let step = if is_object { PathStep::Attribute } else { PathStep::Key };
                    let path = path.child(step(name.clone()));
                    match maps.map(|map| map.and_then(|map| map.get(name))) {
                        [Some(old), Some(new)] => open.push((path, old.clone(), new.clone())),
                        // A key counts even if its value is empty.
                        _ => paths.push(path),
                    }
                }
            }
            (Kind::List(_, old) | Kind::Tuple(old), Kind::List(_, new) | Kind::Tuple(new))
                if old.len() == new.len() =>
            {
                open.extend(old.iter().zip(new.iter()).enumerate().map(|(index, (old, new))| {
                    (path.child(PathStep::Index(index)), old.clone(), new.clone())
                }));
            }
            (Kind::Set(..), Kind::Set(..)) if elements(&before) == elements(&after) => {}
            _ => paths.push(path),
        }
    }
    paths
}

/// Whether one of the paths is this one, leads to it, or lies within it.
pub fn overlaps(paths: &BTreeSet<Path>, path: &Path) -> bool {
    (0..path.0.len()).any(|length| paths.contains(&Path(path.0[..length].to_vec())))
        || paths.range(path..).next().is_some_and(|next| next.starts_with(path))
}

/// The elements of a set, each in a form in which null equals an empty value.
fn elements(set: &Value) -> BTreeSet<BTreeSet<(Path, Value)>> {
    set.as_slice().into_iter().flatten().map(contents).collect()
}

/// The [`leaves`] of a value, and a null for each element within it, because an empty one has none.
fn contents(value: &Value) -> BTreeSet<(Path, Value)> {
    let mut contents: BTreeSet<_> = leaves(value).collect();
    let mut open = vec![(Path::root(), value.clone())];
    while let Some((path, value)) = open.pop() {
        value.for_each_child(|step, child| open.push((path.child(step), child.clone())));
        if !matches!(path.0.last(), None | Some(PathStep::Attribute(_))) {
            contents.insert((path, Value::dynamic_null()));
        }
    }
    contents
}

/// The strings, numbers, bools and unknowns in a value that are not blank.
pub(super) fn leaves(value: &Value) -> impl Iterator<Item = (Path, Value)> {
    let mut open = vec![(Path::root(), value.clone())];
    std::iter::from_fn(move || {
        while let Some((path, value)) = open.pop() {
            let siblings = open.len();
            value.for_each_child(|step, child| open.push((path.child(step), child.clone())));
            if open.len() == siblings && !is_blank(&value) {
                return Some((path, value));
            }
        }
        None
    })
}
