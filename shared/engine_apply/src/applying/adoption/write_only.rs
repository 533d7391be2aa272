//! Keeps write-only values out of found objects.
//!
//! An import does not know that a value was write-only, so a provider may read it back into a plain
//! attribute. By convention, `NAME_wo` is read back into `NAME`, unless the object's `has_NAME_wo`
//! is set.

use crate::applying::zero_values::is_zero_value;
use providers::TypedSchema;
use std::collections::BTreeSet;
use std::sync::Arc;
use values::{Path, PathStep, Type, Value};

/// A shorter secret is recognised only as a whole value, because it may be part of other text by
/// chance.
const MIN_EMBEDDED_LENGTH: usize = 8;

/// The write-only arguments that a configuration sets, with their values.
fn configured(config: &Value, schema: &TypedSchema) -> Vec<(Path, Value)> {
    let values = schema
        .block
        .write_only_paths(config)
        .into_iter()
        .filter_map(|path| path.get(config).map(|value| (path, value)));
    values.filter(|(_, value)| !value.is_null()).collect()
}

pub(super) fn top_level_name(path: &Path) -> Option<Arc<str>> {
    match path.0.first()? {
        PathStep::Attribute(name) => Some(name.clone()),
        _ => None,
    }
}

pub(super) fn configured_names(config: &Value, schema: &TypedSchema) -> Vec<String> {
    configured(config, schema)
        .into_iter()
        .filter_map(|(path, _)| top_level_name(&path))
        .map(|name| name.to_string())
        .collect::<BTreeSet<_>>()
        .into_iter()
        .collect()
}

/// The attribute next to `path` whose name is made from that of `path`.
fn sibling(path: &Path, rename: impl Fn(&str) -> Option<String>) -> Option<Path> {
    let (PathStep::Attribute(name), parent) = path.0.split_last()? else { return None };
    Some(Path(parent.to_vec()).child(PathStep::Attribute(rename(name)?.into())))
}

fn plain_twin(path: &Path) -> Option<Path> {
    sibling(path, |name| name.strip_suffix("_wo").map(str::to_owned))
}

/// The write-only arguments for which the provider read back another value.
pub(super) fn contradictions(
    config: &Value,
    marked_actual: &Value,
    schema: &TypedSchema,
) -> Vec<Arc<str>> {
    let actual = marked_actual.unmark_deep();
    configured(config, schema)
        .into_iter()
        .filter(|(path, value)| {
            let read_back = plain_twin(path).and_then(|twin| twin.get(&actual));
            read_back.is_some_and(|read_back| !is_zero_value(&read_back) && read_back != *value)
        })
        .filter_map(|(path, _)| top_level_name(&path))
        .collect()
}

/// The object without the write-only values of `config`, and with the flags that keep later reads
/// from returning them.
pub(super) fn conceal(config: &Value, object: &Value, schema: &TypedSchema) -> Value {
    let mut concealment = Concealment::default();
    let object = object.unmark_deep();
    for (path, value) in configured(config, schema) {
        concealment.twins.extend(plain_twin(&path));
        concealment.flags.extend(sibling(&path, |name| Some(format!("has_{name}"))));
        concealment.add_secrets(&value);
        concealment.twins.insert(path);
    }
    if concealment.twins.is_empty() {
        object
    } else {
        concealment.apply(config, &Path::root(), &object)
    }
}

#[derive(Default)]
struct Concealment {
    twins: BTreeSet<Path>,
    flags: BTreeSet<Path>,
    secrets: Vec<String>,
}

impl Concealment {
    fn add_secrets(&mut self, value: &Value) {
        self.secrets.extend(value.as_str().filter(|text| !text.is_empty()).map(str::to_owned));
        value.for_each_child(|_, child| self.add_secrets(child));
    }

    fn is_secret(&self, text: &str) -> bool {
        self.secrets.iter().any(|secret| {
            text == secret || secret.len() >= MIN_EMBEDDED_LENGTH && text.contains(secret.as_str())
        })
    }

    fn apply(&self, config: &Value, path: &Path, value: &Value) -> Value {
        let is_secret = value.as_str().is_some_and(|text| self.is_secret(text));
        // A value that the configuration also puts into a plain argument is recorded by every
        // apply.
        let is_configured = || path.get(config).as_ref() == Some(value);
        if self.twins.contains(path) || is_secret && !is_configured() {
            return Value::null(value.ty());
        }
        if self.flags.contains(path) && value.ty() == Type::Bool {
            return Value::from(true);
        }
        value.map_children(&mut |step, child| self.apply(config, &path.child(step), child))
    }
}
