//! Finds the values that were added to an object between two reads. Each value has a digest, by which it is recognised later.

use super::aws::parts_of;
use super::entries::{content, digest};
use super::parts::Part;
use engine_model::saved_plan::configurable_attributes;
use engine_model::service_values::is_set_by_service;
use std::collections::BTreeSet;
use std::sync::Arc;
use values::schema::{Block, Nesting};
use values::{Path, PathStep, Value};
use views::findings::changed_paths;

/// An object at one time.
pub(super) struct Snapshot<'a> {
    pub(super) ty: &'a str,
    schema: &'a Block,
    pub(super) marked: &'a Value,
    pub(super) value: Value,
    /// The value without computed-only attributes, at any depth.
    configurable: Value,
}

/// New values at one path, or new elements of the collection there.
pub(super) struct Addition {
    pub(super) path: Path,
    pub(super) added: BTreeSet<String>,
    /// The values that are no longer there.
    pub(super) replaced: BTreeSet<String>,
}

impl<'a> Snapshot<'a> {
    pub(super) fn new(ty: &'a str, schema: &'a Block, marked: &'a Value) -> Snapshot<'a> {
        let value = marked.unmark_deep();
        let configurable = configurable_attributes(schema, &value);
        Snapshot { ty, schema, marked, value, configurable }
    }

    /// The top-level attributes and blocks that a configuration could set, except those that a service sets and the `configured` ones.
    pub(super) fn unset(&self, configured: &[Arc<str>]) -> Vec<Arc<str>> {
        let optional = self.schema.attributes.iter().filter(|(_, attribute)| attribute.optional);
        let names = optional.map(|(name, _)| name).chain(self.schema.blocks.keys());
        let unset = names.filter(|it| !configured.contains(it) && !is_set_by_service(self.ty, it));
        unset.cloned().collect()
    }

    /// Set if separate resources fill the attribute that this path leads to or into.
    pub(super) fn part(&self, path: &Path) -> Option<&'static Part> {
        parts_of(self.ty).find(|part| attribute_of(path) == Some(part.attribute))
    }

    /// The digest of the value at a path, or those of its elements. Empty values have none.
    pub(super) fn digests(&self, path: &Path) -> BTreeSet<String> {
        if let Some(part) = self.part(path) {
            return part.entries(&self.value).into_iter().map(|entry| entry.digest).collect();
        }
        let Some(value) = path.get(&self.configurable) else { return BTreeSet::new() };
        let values = value.as_slice().unwrap_or(std::slice::from_ref(&value));
        let contents = values.iter().filter_map(|value| {
            Some(content(value)).filter(|it| !it.is_empty() || value.as_bool().is_some())
        });
        let path = path.to_string();
        contents.map(|content| digest(&[&path, &content])).collect()
    }

    /// The values of an attribute that `old` lacks.
    ///
    /// Removals do not count, because deleting an attachment in another estate causes one and leaves no record that could explain
    /// it. Nor does the first value of an attribute, which a newer provider or the service has filled in.
    pub(super) fn additions(&self, old: &Snapshot<'_>, attribute: &Arc<str>) -> Vec<Addition> {
        let paths = self.paths_changed_since(old, attribute).into_iter();
        let additions = paths.map(|path| {
            let (before, after) = (old.digests(&path), self.digests(&path));
            Addition { path, added: &after - &before, replaced: &before - &after }
        });
        additions.filter(|addition| !addition.added.is_empty()).collect()
    }

    fn paths_changed_since(&self, old: &Snapshot<'_>, attribute: &Arc<str>) -> BTreeSet<Path> {
        let top = Path::attribute(attribute.clone());
        let values = top.get(&old.value).zip(top.get(&self.value));
        let Some((before, after)) = values.filter(|(before, after)| before != after) else {
            return BTreeSet::new();
        };
        if self.part(&top).is_some() {
            return [top].into();
        }
        let is_list =
            self.schema.blocks.get(attribute).is_some_and(|it| it.nesting == Nesting::List);
        if before.is_null() || is_list && before.as_slice().is_some_and(<[Value]>::is_empty) {
            return BTreeSet::new();
        }
        let changed = changed_paths(&before, &after).into_iter();
        let changed = changed.filter(|path| !path.get(&before).is_some_and(|it| it.is_null()));
        let whole = changed.map(|mut path| {
            // An element is recognised by its content, wherever it is in its list.
            path.0.pop_if(|step| matches!(step, PathStep::Index(_)));
            Path(top.0.iter().cloned().chain(path.0).collect())
        });
        whole.collect()
    }
}

/// The top-level attribute that a path leads to or into.
pub(super) fn attribute_of(path: &Path) -> Option<&str> {
    match path.0.first()? {
        PathStep::Attribute(name) => Some(name),
        _ => None,
    }
}
