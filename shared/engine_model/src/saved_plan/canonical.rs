//! The canonical form of a plan's changes. Validation compares it, and the change digest hashes it,
//! so the two agree on when changes are the same.

use super::SavedPlan;
use crate::object::DeposedKey;
use crate::object::terraform_data::{is_data, without_null_store};
use crate::plan::ImportKey;
use crate::plan::actions::{ActionInvocation, ActionOnFailure};
use crate::plan::changes::{Action, ResourceInstanceChange};
use crate::saved_plan::input_digest::Parts;
use crate::shape::Shape;
use crate::stack::deep;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::sync::Arc;
use values::address::ResourceInstance;
use values::msgpack::{from_msgpack, to_msgpack};
use values::schema::Block;
use values::{Kind, Path, PathStep, Type, Value};

/// The changes of one plan.
pub type CanonicalChanges = BTreeMap<ChangeKey, CanonicalChange>;

/// Identifies a change across plans.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum ChangeKey {
    /// The current or a deposed object of an instance.
    Object(ResourceInstance, Option<DeposedKey>),
    /// An action invocation, by its [`ActionInvocation::id`].
    Invocation(String),
}

impl ChangeKey {
    pub fn from_change(change: &ResourceInstanceChange) -> ChangeKey {
        ChangeKey::Object(change.address.clone(), change.deposed.clone())
    }
}

impl fmt::Display for ChangeKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            ChangeKey::Object(address, None) => write!(f, "{address}"),
            ChangeKey::Object(address, Some(key)) => write!(f, "{address} (deposed object {key})"),
            ChangeKey::Invocation(id) => f.write_str(id),
        }
    }
}

/// The parts of a change that decide whether it is the same as another. Values keep their marks for
/// display; marks are not compared.
#[derive(Clone, Debug)]
pub struct CanonicalChange {
    /// `None` for an action invocation.
    pub action: Option<Action>,
    /// The provider configuration, the previous address, the import id and the replace paths.
    pub header: Value,
    /// The configurable attributes before the change, except those under `ignore_changes`.
    pub before: Value,
    /// The planned values, except computed-only and ignored ones that an in-place change only
    /// carries over.
    pub after: Value,
    /// The recorded inputs, once [`with_inputs`] has added them. The change digest does not cover
    /// them.
    pub inputs: Parts,
}

/// Adds to each change its inputs.
pub fn with_inputs(
    mut changes: CanonicalChanges,
    inputs: &BTreeMap<String, Parts>,
) -> CanonicalChanges {
    for (key, change) in &mut changes {
        change.inputs = inputs.get(&key.to_string()).cloned().unwrap_or_default();
    }
    changes
}

impl SavedPlan {
    /// The plan's own changes.
    pub fn canonical_changes(&self) -> CanonicalChanges {
        self.canonicalize(
            self.plan.effective_changes(),
            &self.plan.imports,
            &self.plan.changes.actions.all,
        )
    }

    /// Changes that were planned for the same configuration, whose schemas and `ignore_changes`
    /// this plan has.
    pub fn canonicalize<'c>(
        &self,
        changes: impl IntoIterator<Item = &'c ResourceInstanceChange>,
        imports: &BTreeMap<ResourceInstance, ImportKey>,
        invocations: &[ActionInvocation],
    ) -> CanonicalChanges {
        let objects = changes.into_iter().map(|change| {
            let import = if change.deposed.is_none() { imports.get(&change.address) } else { None };
            (ChangeKey::from_change(change), self.canonical_change(change, import))
        });
        let invocations = invocations.iter().map(|invocation| {
            let canonical = CanonicalChange {
                action: None,
                header: invocation_header(invocation),
                before: Value::dynamic_null(),
                after: whole(&invocation.config),
                inputs: Parts::new(),
            };
            (ChangeKey::Invocation(invocation.id()), canonical)
        });
        objects.chain(invocations).collect()
    }

    fn canonical_change(
        &self,
        change: &ResourceInstanceChange,
        import: Option<&ImportKey>,
    ) -> CanonicalChange {
        let resource = &change.address.resource;
        let schema = self.plan.schemas.get(&change.provider.provider, resource.mode, &resource.ty);
        let shape = schema.map_or(Shape::Configurable, |schema| Shape::from_block(&schema.block));
        let ignored: Vec<&[PathStep]> =
            self.ignored.get(&change.address).into_iter().flatten().map(|path| &*path.0).collect();
        let before = &change.before;
        let mut after = match change.action {
            Action::Update | Action::NoOp => project(shape, &change.after, Some(before), &ignored),
            _ => whole(&change.after),
        };
        let mut before = project(shape, before, Some(before), &ignored);
        if is_data(&change.provider.provider, resource) {
            before = without_null_store(&before);
            after = without_null_store(&after);
        }
        CanonicalChange {
            action: Some(change.action),
            header: header(change, import),
            before,
            after,
            inputs: Parts::new(),
        }
    }
}

/// The provider configuration, and the trigger's settings unless they are the defaults.
fn invocation_header(invocation: &ActionInvocation) -> Value {
    let mut header = invocation.provider.to_string();
    if let Some(triggered) = invocation.triggered() {
        if triggered.on_failure != ActionOnFailure::Halt {
            header = format!("{header}, on_failure = {}", triggered.on_failure.as_str());
        }
        if triggered.is_conditional {
            header.push_str(", conditional");
        }
    }
    Value::string(header)
}

fn header(change: &ResourceInstanceChange, import: Option<&ImportKey>) -> Value {
    let replace: BTreeSet<String> = change.requires_replace.iter().map(Path::to_string).collect();
    let import = match import {
        None => Value::dynamic_null(),
        Some(ImportKey::Id(id) | ImportKey::SensitiveId(id)) => Value::string(id),
        Some(ImportKey::Identity(identity)) => whole(identity),
    };
    let previous = change.previous_address.as_ref().map(|from| Value::string(from.to_string()));
    Value::object([
        ("provider", Value::string(change.provider.to_string())),
        ("previous_address", previous.unwrap_or_else(Value::dynamic_null)),
        ("import", import),
        ("replace_paths", Value::tuple(Vec::from_iter(replace.iter().map(Value::string)))),
    ])
}

/// An object without its computed-only attributes.
pub fn configurable_attributes(block: &Block, object: &Value) -> Value {
    project(Shape::from_block(block), object, Some(object), &[])
}

fn whole(value: &Value) -> Value {
    project(Shape::Configurable, value, None, &[])
}

/// A value without its types, without the `ignored` paths, and without the computed-only parts that
/// `prior` has too.
fn project(
    shape: Shape<'_>,
    value: &Value,
    prior: Option<&Value>,
    ignored: &[&[PathStep]],
) -> Value {
    let projected = deep(|| match value.kind() {
        // A map that has only ignored keys is the same as no map.
        Kind::Null(Type::Map(_)) if !ignored.is_empty() => {
            Value::map(Type::Dynamic, Vec::<(Arc<str>, Value)>::new())
        }
        Kind::Null(_) => Value::dynamic_null(),
        Kind::Unknown(_, None) => Value::dynamic(),
        Kind::Unknown(_, Some(_)) => stored_refinement(value),
        Kind::Bool(_) | Kind::Number(_) | Kind::String(_) => value.clone(),
        Kind::Object(items) => Value::object(project_members(shape, items, prior, ignored)),
        Kind::Map(_, items) => {
            Value::map(Type::Dynamic, project_members(shape, items, prior, ignored))
        }
        Kind::List(_, items) | Kind::Tuple(items) => {
            let items = items.iter().enumerate().map(|(index, item)| {
                let prior = prior.and_then(Value::as_slice).and_then(|prior| prior.get(index));
                let ignored = below(ignored, |step| *step == PathStep::Index(index));
                child(shape.element(), item, prior, &ignored).unwrap_or_else(Value::dynamic_null)
            });
            Value::tuple(items.collect::<Vec<_>>())
        }
        Kind::Set(_, items) => {
            // Set elements cannot be paired with prior ones, so their computed-only attributes
            // count as carried over.
            let element = |item| match shape {
                Shape::Collection(members) => {
                    project(Shape::Object(members), item, Some(item), &[])
                }
                _ => whole(item),
            };
            let mut items: Vec<Value> = items.iter().map(element).collect();
            items.sort_unstable();
            Value::tuple(items)
        }
    });
    projected.with_marks(value.marks())
}

/// Like [`project`], for the members of an object or a map.
fn project_members(
    shape: Shape<'_>,
    members: &BTreeMap<Arc<str>, Value>,
    prior: Option<&Value>,
    ignored: &[&[PathStep]],
) -> Vec<(Arc<str>, Value)> {
    let mut kept = Vec::new();
    for (name, member) in members {
        let prior = prior.and_then(Value::as_map).and_then(|prior| prior.get(name));
        let ignored = below(
            ignored,
            |step| matches!(step, PathStep::Attribute(step_name) | PathStep::Key(step_name) if step_name == name),
        );
        if let Some(projected) = child(shape.member(name), member, prior, &ignored) {
            kept.push((name.clone(), projected));
        }
    }
    kept
}

/// Reduces one attribute or element to its canonical form. Returns `None` if it is left out.
fn child(
    shape: Shape<'_>,
    value: &Value,
    prior: Option<&Value>,
    ignored: &[&[PathStep]],
) -> Option<Value> {
    let carried_over = matches!(shape, Shape::ComputedOnly)
        && prior.is_some_and(|prior| prior.unmark_deep() == value.unmark_deep());
    let is_ignored = ignored.iter().any(|rest| rest.is_empty());
    (!carried_over && !is_ignored).then(|| project(shape, value, prior, ignored))
}

/// The rest of each path that begins with the step.
fn below<'p>(paths: &[&'p [PathStep]], is_step: impl Fn(&PathStep) -> bool) -> Vec<&'p [PathStep]> {
    paths
        .iter()
        .filter_map(|path| path.split_first())
        .filter(|(first, _)| is_step(first))
        .map(|(_, rest)| rest)
        .collect()
}

/// A refined unknown as a plan file stores it, which shortens long prefixes. The apply holds
/// providers to refinements, so they are part of the change.
fn stored_refinement(unknown: &Value) -> Value {
    let encoded = to_msgpack(unknown, &Type::Dynamic).ok();
    let stored = encoded.and_then(|bytes| from_msgpack(&bytes, &Type::Dynamic).ok());
    stored.filter(|stored| stored.refinement().is_some()).unwrap_or_else(Value::dynamic)
}
