//! Turns nodes into values: anchors, aliases, keys and merge keys, and their limits.

use super::resolve::to_string;
use super::tags::STANDARD;
use crate::Dialect;
use crate::functions::failure::Failure;
use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;
use values::Value;
use values::quote::quoted;

const MAX_DEPTH: usize = 10_000;
/// The most entries that a document's merge keys may copy. Other aliases share their values.
const MAX_MERGED_ENTRIES: usize = 1 << 22;

pub(super) type Entries = BTreeMap<Arc<str>, Value>;

/// The anchor and the tag that can precede a node's content.
#[derive(Default)]
pub(super) struct Properties<'t> {
    pub(super) anchor: Option<&'t str>,
    pub(super) tag: Option<String>,
}

impl Properties<'_> {
    pub(super) fn is_empty(&self) -> bool {
        self.anchor.is_none() && self.tag.is_none()
    }
}

pub(super) enum Node<'t> {
    /// Its anchor is not defined yet, because Terraform ignores the anchor of a key.
    Scalar(Value, Properties<'t>),
    /// A scalar with the tag `!!merge`, which can only be a key.
    MergeKey,
    /// A collection or an alias. Terraform accepts neither as a key.
    Other(Value),
}

#[derive(Clone, Copy)]
pub(super) enum Collection {
    Sequence,
    Mapping,
}

#[derive(Default)]
pub(super) struct Builder<'t> {
    dialect: Dialect,
    anchors: HashMap<&'t str, Value>,
    /// How many of the collections that are still being read have each anchor.
    unfinished: HashMap<&'t str, usize>,
    depth: usize,
    merged: usize,
}

impl<'t> Builder<'t> {
    pub(super) fn new(dialect: Dialect) -> Builder<'t> {
        Builder { dialect, ..Builder::default() }
    }

    /// Whether a scalar has the tag `!!merge`, and the dialect supports it.
    pub(super) fn is_merge_tag(&self, properties: &Properties<'_>) -> bool {
        let name = properties.tag.as_deref().and_then(|tag| tag.strip_prefix(STANDARD));
        self.dialect == Dialect::OpenTofu && name == Some("merge")
    }

    /// Finishes a node that is not a key.
    pub(super) fn value(&mut self, node: Node<'t>) -> Result<Value, Failure> {
        match node {
            Node::Scalar(value, properties) => {
                self.anchors.extend(properties.anchor.map(|name| (name, value.clone())));
                Ok(value)
            }
            Node::MergeKey => Err(Failure::other("only a key can have the tag !!merge")),
            Node::Other(value) => Ok(value),
        }
    }

    pub(super) fn alias(&self, name: &str) -> Result<Node<'t>, Failure> {
        if self.unfinished.get(name).is_some_and(|count| *count > 0) {
            return Err(Failure::other(format!("the alias *{name} is inside its own anchor")));
        }
        let missing = || Failure::other(format!("no anchor &{name} precedes this alias"));
        self.anchors.get(name).cloned().map(Node::Other).ok_or_else(missing)
    }

    /// Starts a collection, which [`Builder::close`] ends.
    pub(super) fn open(
        &mut self,
        properties: &Properties<'t>,
        kind: Collection,
    ) -> Result<(), Failure> {
        let (name, own_tag) = match kind {
            Collection::Sequence => ("sequence", "seq"),
            Collection::Mapping => ("mapping", "map"),
        };
        let tag = properties.tag.as_deref();
        if let Some(tag) = tag.filter(|tag| tag.strip_prefix(STANDARD) != Some(own_tag)) {
            return Err(Failure::other(format!("a {name} cannot have the tag {}", quoted(tag))));
        }
        if self.depth > MAX_DEPTH {
            let problem = format!("the document exceeds the limit of {MAX_DEPTH} nesting levels");
            return Err(Failure::limit(problem));
        }
        self.depth += 1;
        if let Some(name) = properties.anchor {
            *self.unfinished.entry(name).or_default() += 1;
        }
        Ok(())
    }

    pub(super) fn close(&mut self, properties: Properties<'t>, value: Value) -> Node<'t> {
        self.depth -= 1;
        if let Some(name) = properties.anchor {
            self.unfinished.entry(name).and_modify(|count| *count -= 1);
            self.anchors.insert(name, value.clone());
        }
        Node::Other(value)
    }

    /// Adds a pair to a mapping. Later entries replace earlier ones, even if they are merged.
    pub(super) fn insert(
        &mut self,
        entries: &mut Entries,
        key: &Node,
        value: Value,
    ) -> Result<(), Failure> {
        let (key, properties) = match key {
            Node::Scalar(key, properties) => (key, properties),
            Node::MergeKey => return self.merge(&value, entries),
            Node::Other(_) => {
                return Err(Failure::other("a key cannot be a collection or an alias"));
            }
        };
        let key = to_string(key)?;
        let name = key.as_str().ok_or_else(|| Failure::other("a key cannot be null or missing"))?;
        if name == "<<" && properties.tag.is_none() {
            return self.merge(&value, entries);
        }
        entries.insert(name.into(), value);
        Ok(())
    }

    /// In OpenTofu the value may be a list of mappings. Unlike in YAML's specification, the last
    /// one takes precedence.
    fn merge(&mut self, value: &Value, entries: &mut Entries) -> Result<(), Failure> {
        let mappings = match value.as_slice() {
            Some(items) if self.dialect == Dialect::OpenTofu => items,
            _ => std::slice::from_ref(value),
        };
        for mapping in mappings {
            self.merge_mapping(mapping, entries)?;
        }
        Ok(())
    }

    fn merge_mapping(&mut self, value: &Value, entries: &mut Entries) -> Result<(), Failure> {
        let merged = value.as_map().ok_or_else(|| {
            Failure::other(format!("cannot merge {} into mapping", value.ty().friendly_name()))
        })?;
        // An empty mapping counts too, so that the limit also bounds the time for lists of them.
        self.merged += merged.len().max(1);
        if self.merged > MAX_MERGED_ENTRIES {
            let problem =
                format!("merge keys exceed the limit of {MAX_MERGED_ENTRIES} copied entries");
            return Err(Failure::limit(problem));
        }
        entries.extend(merged.iter().map(|(key, value)| (key.clone(), value.clone())));
        Ok(())
    }
}
