//! Applies `ignore_changes`, which replaces configured values with those of the prior object.

use engine_model::object::concealment::mark_like;
use std::collections::BTreeMap;
use std::sync::Arc;
use values::schema::Block;
use values::{Kind, Path, PathStep, Type, Value};

/// The configuration with the prior object's values at the ignored paths. It is unchanged if
/// `prior` is null.
pub fn ignore_changes(prior: &Value, config: &Value, ignored: &[Path]) -> Value {
    if prior.is_null() || config.is_null() {
        return config.clone();
    }
    ignored
        .iter()
        .fold(config.clone(), |config, path| ignore(prior, &config, path).unwrap_or(config))
}

/// `None` if there is no change to ignore. A final `["k"]` selects one element of a map. On any
/// other type it selects the whole value, as in Terraform.
fn ignore(prior: &Value, config: &Value, path: &Path) -> Option<Value> {
    let whole_path = match path.0.split_last() {
        Some((PathStep::Key(_), map)) => &Path(map.to_vec()),
        _ => path,
    };
    let before = whole_path.get(prior)?;
    let configured_value = whole_path.get(config)?;
    if before == configured_value {
        return None;
    }
    // The value that is kept is probably an earlier version of the same secret.
    let before = mark_like(&before, &configured_value, values::Marks::CONCEALED);
    if whole_path == path || !matches!(configured_value.ty(), Type::Map(_)) {
        return Some(put(config, &whole_path.0, Some(&before)));
    }
    // The element inherits the old map's mark only if the new map is not sensitive itself.
    let before = if configured_value.marks().is_sensitive() { before.unmark() } else { before };
    let element = Path(path.0[whole_path.0.len()..].to_vec()).get(&before);
    Some(put(config, &path.0, element.as_ref()))
}

/// All attributes that a configuration may set, for `ignore_changes = all`.
pub fn all_configurable(schema: &Block) -> Vec<Path> {
    schema
        .attributes
        .iter()
        .filter(|(_, a)| a.optional || a.required)
        .map(|(name, _)| Path::attribute(name.clone()))
        .chain(schema.blocks.keys().map(|name| Path::attribute(name.clone())))
        .collect()
}

/// `value` with `new` at the path. If `new` is `None`, the element is removed from its map.
fn put(value: &Value, path: &[PathStep], new: Option<&Value>) -> Value {
    let Some((first, rest)) = path.split_first() else {
        return new.cloned().unwrap_or_else(|| value.clone());
    };
    match (value.kind(), first) {
        (Kind::Object(items), PathStep::Attribute(name) | PathStep::Key(name)) => {
            if !items.contains_key(name) {
                return value.clone();
            }
            value.map_children(&mut |step, child| match &step {
                PathStep::Attribute(n) if n == name => put(child, rest, new),
                _ => child.clone(),
            })
        }
        (Kind::Map(ty, items), PathStep::Key(name)) => {
            let mut items: BTreeMap<Arc<str>, Value> = (**items).clone();
            match (rest.is_empty(), new, items.get(name).cloned()) {
                (true, Some(new), _) => {
                    items.insert(name.clone(), new.clone());
                }
                (true, None, _) => {
                    items.remove(name);
                }
                (false, _, Some(inner)) => {
                    items.insert(name.clone(), put(&inner, rest, new));
                }
                (false, _, None) => {}
            }
            Value::map(ty.clone(), items).with_marks(value.marks())
        }
        // If the configuration omits the map, the result has only the ignored element.
        (Kind::Null(Type::Map(element)), PathStep::Key(name)) if rest.is_empty() => match new {
            Some(new) => Value::map((**element).clone(), [(name.clone(), new.clone())])
                .with_marks(value.marks()),
            None => value.clone(),
        },
        (Kind::List(..) | Kind::Tuple(_), PathStep::Index(i)) => {
            value.map_children(&mut |step, child| match &step {
                PathStep::Index(n) if n == i => put(child, rest, new),
                _ => child.clone(),
            })
        }
        _ => value.clone(),
    }
}
