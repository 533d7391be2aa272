//! Says for each path of an object whether its configuration sets it. Drift checks, the validation
//! of saved plans and the recording of parents all use this definition.
//!
//! An argument is unset if it is absent, null or empty. Many providers do not distinguish these,
//! and a provider that enforces an empty value shows that in its plan.

mod computed;
mod paths;

pub use computed::is_computed_change;

use crate::provider_facts::{
    computed_fields, is_always_set_by_service, is_set_by_service, lists_service_values,
};
use language::evaluate::constant;
use language::syntax::ast::Body;
use paths::{PathSet, field_steps};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::sync::Arc;
use values::schema::Block;
use values::{Kind, Path, PathStep, Value};

/// Who decides the value at a path.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Setting {
    /// The configuration sets it.
    Configured,
    /// The configuration has this block or object, but need not set all of its members.
    Partial,
    /// `ignore_changes` names it, or it is unset and has an ignored part.
    Ignored,
    /// It is unset and a service changes it in normal operation, or `computed_fields` names it.
    ByService,
    /// It is unset, and not expected to change.
    Unset,
}

impl Setting {
    /// Whether the configuration leaves the whole value to others.
    pub fn is_left_to_others(self) -> bool {
        !matches!(self, Setting::Configured | Setting::Partial)
    }
}

/// When an argument that was not evaluated counts as set.
#[derive(Clone, Copy, PartialEq, Eq)]
enum SetIf {
    /// The resource's block names it.
    Named,
    /// It is a constant. This is the rule without facts about the provider, because modules often
    /// pass null.
    Constant,
}

/// The paths that the configuration of one instance sets, without their values. By default, none.
///
/// The blocks of a set have no identity. Paths into a set therefore have only names, and an
/// argument counts as set if any of its blocks sets it.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Arguments {
    set: PathSet,
    /// The blocks and objects that the configuration has, even if they are empty.
    blocks: PathSet,
    ignored: PathSet,
    computed: PathSet,
    /// The arguments were not evaluated, so any of several alternatives may have been set.
    #[serde(skip)]
    is_deleted: bool,
}

impl Arguments {
    /// The arguments of an evaluated configuration of the resource type `ty`.
    pub fn from_config(ty: &str, config: &Value) -> Arguments {
        let mut arguments = Arguments::default();
        arguments.add_value(Path::root(), config);
        arguments.add_manifest(ty, config);
        arguments
    }

    /// The arguments of a `recorded` object that is deleted. A deletion evaluates none, so only the
    /// resource's `body` says which are set, if it still exists.
    pub fn for_deleted(ty: &str, body: Option<&Body>, recorded: &Value) -> Arguments {
        let mut arguments = Arguments { is_deleted: true, ..Arguments::default() };
        if let Some(body) = body {
            let rule = if lists_service_values(ty) { SetIf::Named } else { SetIf::Constant };
            arguments.add_body(rule, &Path::root(), body, recorded);
        }
        arguments.add_manifest(ty, recorded);
        arguments
    }

    /// Top-level attributes that are set as a whole.
    pub fn named(names: Vec<Arc<str>>) -> Arguments {
        let mut arguments = Arguments::default();
        for name in names {
            arguments.set.insert(&[PathStep::Attribute(name)]);
        }
        arguments
    }

    /// Adds the paths of `ignore_changes`.
    #[must_use]
    pub fn ignoring(mut self, ignored: &[Path]) -> Arguments {
        for path in ignored {
            self.ignored.insert(&path.0);
        }
        self
    }

    /// Who decides the value at a path of an object of the type `ty`.
    pub fn at(&self, ty: &str, path: &[PathStep]) -> Setting {
        let by_service = if self.is_deleted { is_always_set_by_service } else { is_set_by_service };
        if self.computed.covers(path) {
            Setting::ByService
        } else if self.ignored.covers(path) {
            Setting::Ignored
        } else if self.set.covers(path) {
            Setting::Configured
        } else if self.blocks.reaches(path) {
            Setting::Partial
        } else if by_service(ty, path) {
            Setting::ByService
        } else if self.ignored.reaches(path) {
            Setting::Ignored
        } else {
            Setting::Unset
        }
    }

    /// Whether a service sets everything that differs at a path between two reads of an object. A
    /// map may appear only because a service has added its first key.
    pub fn is_changed_by_service(&self, ty: &str, path: &Path, old: &Value, new: &Value) -> bool {
        let mut open = vec![path.clone()];
        while let Some(path) = open.pop() {
            let values = [old, new].map(|object| path.get(object).filter(|value| !value.is_null()));
            if values[0] == values[1] || self.at(ty, &path.0) == Setting::ByService {
                continue;
            }
            let maps: Option<Vec<_>> = values.iter().flatten().map(Value::as_map).collect();
            let names: BTreeSet<_> = maps.iter().flatten().flat_map(|map| map.keys()).collect();
            if names.is_empty() {
                return false;
            }
            open.extend(names.into_iter().map(|name| path.child(PathStep::Key(name.clone()))));
        }
        true
    }

    /// Like [`Arguments::is_changed_by_service`]. Without facts about the provider, its service may
    /// also set any unset, computed value.
    pub fn may_be_changed_by_service(
        &self,
        ty: &str,
        schema: &Block,
        path: &Path,
        old: &Value,
        new: &Value,
    ) -> bool {
        self.is_changed_by_service(ty, path, old, new)
            || !lists_service_values(ty) && is_computed_change(schema, self, path, old, new)
    }

    fn add_value(&mut self, path: Path, value: &Value) {
        let mut open = vec![(path, value.clone(), false)];
        while let Some((path, value, is_in_set)) = open.pop() {
            let is_object = |value: &Value| matches!(value.kind(), Kind::Object(_));
            let has_members = match value.kind() {
                Kind::Object(_) => true,
                _ if is_blank(&value) => continue,
                Kind::Map(_, members) => members.values().any(is_object),
                _ => value.as_slice().unwrap_or_default().iter().any(is_object),
            };
            if !has_members {
                self.set.insert(&path.0);
                continue;
            }
            self.blocks.insert(&path.0);
            let is_in_set = is_in_set || matches!(value.kind(), Kind::Set(..));
            let has_no_step = is_in_set && value.as_slice().is_some();
            value.for_each_child(|step, child| {
                if !child.is_null() {
                    let path = if has_no_step { path.clone() } else { path.child(step) };
                    open.push((path, child.clone(), is_in_set));
                }
            });
        }
    }

    fn add_body(&mut self, rule: SetIf, path: &Path, body: &Body, recorded: &Value) {
        self.blocks.insert(&path.0);
        for (name, value) in recorded.as_map().into_iter().flatten() {
            let path = path.child(PathStep::Attribute(name.clone()));
            if let Some(attribute) = body.attribute(name) {
                let (configured, diagnostics) = constant(&attribute.expression);
                if rule == SetIf::Named {
                    self.set.insert(&path.0);
                } else if !diagnostics.has_errors() {
                    self.add_value(path, &configured);
                }
                continue;
            }
            let mut dynamic = body.blocks.iter().filter(|block| &*block.type_name == "dynamic");
            if dynamic.any(|block| block.labels.iter().any(|label| label.text == *name)) {
                self.add_unevaluated_blocks(rule, &path);
                continue;
            }
            for (index, block) in
                body.blocks.iter().filter(|block| block.type_name == *name).enumerate()
            {
                match value.kind() {
                    Kind::Object(_) => self.add_body(rule, &path, &block.body, value),
                    Kind::List(_, items) if index < items.len() => {
                        let path = path.child(PathStep::Index(index));
                        self.add_body(rule, &path, &block.body, &items[index]);
                    }
                    _ => self.add_unevaluated_blocks(rule, &path),
                }
            }
        }
    }

    fn add_unevaluated_blocks(&mut self, rule: SetIf, path: &Path) {
        let paths = if rule == SetIf::Named { &mut self.set } else { &mut self.blocks };
        paths.insert(&path.0);
    }

    /// A `kubernetes_manifest` is configured in one attribute, and read into another.
    fn add_manifest(&mut self, ty: &str, config: &Value) {
        let Some(fields) = computed_fields(ty) else { return };
        let result = Path::attribute(fields.result.as_str());
        if let Some(manifest) = config.attribute(&fields.configured) {
            self.add_value(result.clone(), &manifest);
        }
        let listed = config.attribute(&fields.argument);
        let listed: Vec<&str> = match listed.as_ref().and_then(Value::as_slice) {
            Some(listed) => listed.iter().filter_map(Value::as_str).collect(),
            None => fields.default.iter().map(String::as_str).collect(),
        };
        for steps in listed.into_iter().map(field_steps).filter(|steps| !steps.is_empty()) {
            self.computed.insert(&[result.0.clone(), steps].concat());
        }
    }
}

/// Whether a value is null or a collection without elements.
pub fn is_empty(value: &Value) -> bool {
    value.is_null()
        || value.as_slice().is_some_and(<[Value]>::is_empty)
        || value.as_map().is_some_and(|members| members.is_empty())
}

/// Whether a value is [empty](is_empty) or the empty string. An object never is, because even one
/// without members has a meaning: `namespaceSelector: {}` selects all namespaces.
pub fn is_blank(value: &Value) -> bool {
    !matches!(value.kind(), Kind::Object(_)) && (is_empty(value) || value.as_str() == Some(""))
}
