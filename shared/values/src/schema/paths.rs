use super::{Attribute, AttributeType, Block, NestedBlock, Nesting};
use crate::{Path, PathStep, Value};
use std::collections::BTreeMap;
use std::sync::Arc;

impl Block {
    /// Paths of the attributes in a value that the schema says are sensitive.
    pub fn sensitive_paths(&self, value: &Value) -> Vec<Path> {
        self.attribute_paths(value, &|a| a.sensitive)
    }

    /// Paths of the attributes in a value that are sent to the provider and never stored.
    pub fn write_only_paths(&self, value: &Value) -> Vec<Path> {
        self.attribute_paths(value, &|a| a.write_only)
    }

    /// Returns the outermost paths in `value` whose attributes satisfy `wanted`. An attribute is
    /// listed even if it is null, but the search does not descend into null or unknown values.
    pub fn attribute_paths(
        &self,
        value: &Value,
        predicate: &dyn Fn(&Attribute) -> bool,
    ) -> Vec<Path> {
        let mut paths = Vec::new();
        block(self, value, &Path::root(), predicate, &mut paths);
        paths
    }

    /// Marks the attributes of `value` that the schema declares sensitive.
    #[must_use]
    pub fn mark_sensitive(&self, value: &Value) -> Value {
        let paths = self.sensitive_paths(value);
        value.mark_paths(paths.iter().map(|p| (p, crate::Marks::SENSITIVE)))
    }

    /// Whether any attribute, at any depth, satisfies `wanted`.
    pub fn any_attribute(&self, predicate: &dyn Fn(&Attribute) -> bool) -> bool {
        any(&self.attributes, predicate)
            || self.blocks.values().any(|b| b.block.any_attribute(predicate))
    }
}

type Attributes = BTreeMap<Arc<str>, Attribute>;
type Wanted<'a> = &'a dyn Fn(&Attribute) -> bool;

fn any(attributes: &Attributes, predicate: Wanted<'_>) -> bool {
    attributes.values().any(|a| {
        predicate(a)
            || match &a.ty {
                AttributeType::Plain(_) => false,
                AttributeType::Nested(n) => any(&n.attributes, predicate),
            }
    })
}

fn block(schema: &Block, value: &Value, path: &Path, predicate: Wanted<'_>, paths: &mut Vec<Path>) {
    if value.as_map().is_none() {
        return;
    }
    attributes(&schema.attributes, value, path, predicate, paths);
    for (name, nested) in &schema.blocks {
        let NestedBlock { nesting, block: inner, .. } = nested;
        if !inner.any_attribute(predicate) {
            continue;
        }
        let Some(child) = value.attribute(name) else { continue };
        let path = path.child(PathStep::Attribute(name.clone()));
        each(*nesting, &child, &path, &mut |v, p| block(inner, v, p, predicate, paths));
    }
}

fn attributes(
    schema: &Attributes,
    value: &Value,
    path: &Path,
    predicate: Wanted<'_>,
    paths: &mut Vec<Path>,
) {
    if value.as_map().is_none() {
        return;
    }
    for (name, attribute) in schema {
        let step = PathStep::Attribute(name.clone());
        if predicate(attribute) {
            paths.push(path.child(step));
            continue;
        }
        let AttributeType::Nested(nested) = &attribute.ty else { continue };
        if !any(&nested.attributes, predicate) {
            continue;
        }
        let Some(child) = value.attribute(name) else { continue };
        each(nested.nesting, &child, &path.child(step), &mut |v, p| {
            attributes(&nested.attributes, v, p, predicate, paths);
        });
    }
}

/// Calls `f` for each object in a value with this nesting mode.
fn each(nesting: Nesting, value: &Value, path: &Path, f: &mut dyn FnMut(&Value, &Path)) {
    match nesting {
        Nesting::Single | Nesting::Group => f(value, path),
        Nesting::List | Nesting::Set | Nesting::Map => {
            value.for_each_child(|step, v| f(v, &path.child(step)));
        }
    }
}
