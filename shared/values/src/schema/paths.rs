use super::{Attribute, AttributeType, Block, NestedBlock, Nesting};
use crate::{Path, PathStep, Value};
use std::collections::BTreeMap;
use std::sync::Arc;

impl Block {
    /// Paths of the attributes in a value that the schema says are sensitive.
    pub fn sensitive_paths(&self, value: &Value) -> Vec<Path> {
        self.attribute_paths(value, &|attribute| attribute.sensitive)
    }

    /// Paths of the attributes in a value that are sent to the provider and never stored.
    pub fn write_only_paths(&self, value: &Value) -> Vec<Path> {
        self.attribute_paths(value, &|attribute| attribute.write_only)
    }

    /// Returns the outermost paths in `value` whose attributes satisfy `predicate`. An attribute is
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
        value.mark_paths(paths.iter().map(|path| (path, crate::Marks::SENSITIVE)))
    }

    /// Whether any attribute, at any depth, satisfies `predicate`.
    pub fn any_attribute(&self, predicate: &dyn Fn(&Attribute) -> bool) -> bool {
        any(&self.attributes, predicate)
            || self.blocks.values().any(|nested| nested.block.any_attribute(predicate))
    }
}

type Attributes = BTreeMap<Arc<str>, Attribute>;
type Predicate<'a> = &'a dyn Fn(&Attribute) -> bool;

fn any(attributes: &Attributes, predicate: Predicate<'_>) -> bool {
    attributes.values().any(|attribute| {
        predicate(attribute)
            || match &attribute.ty {
                AttributeType::Plain(_) => false,
                AttributeType::Nested(n) => any(&n.attributes, predicate),
            }
    })
}

fn block(
    schema: &Block,
    value: &Value,
    path: &Path,
    predicate: Predicate<'_>,
    paths: &mut Vec<Path>,
) {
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
        for_each_object(*nesting, &child, &path, &mut |object, object_path| {
            block(inner, object, object_path, predicate, paths)
        });
    }
}

fn attributes(
    schema: &Attributes,
    value: &Value,
    path: &Path,
    predicate: Predicate<'_>,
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
        for_each_object(nested.nesting, &child, &path.child(step), &mut |object, object_path| {
            attributes(&nested.attributes, object, object_path, predicate, paths);
        });
    }
}

/// Calls `f` for each object in a value with this nesting mode.
fn for_each_object(nesting: Nesting, value: &Value, path: &Path, f: &mut dyn FnMut(&Value, &Path)) {
    match nesting {
        Nesting::Single | Nesting::Group => f(value, path),
        Nesting::List | Nesting::Set | Nesting::Map => {
            value.for_each_child(|step, v| f(v, &path.child(step)));
        }
    }
}
