//! Finds the changes of unset attributes that the estate's own records do not explain.

use super::attributes::strings;
use super::aws::parts_of;
use super::entries::{content, with_attribute, with_elements};
use super::explanations::{Explanations, Question, type_key, value_key};
use super::own::OwnExplanations;
use super::parts::Part;
use super::unset::UnsetAttributes;
use crate::context::OperationContext;
use backends::RunError;
use engine_model::plan::Plan;
use engine_model::plan::changes::{Action, ResourceInstanceChange};
use engine_model::service_values::is_set_by_service;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use values::schema::{Block, Nesting};
use values::{Kind, Path, Value};
use views::findings::{UnconfiguredChange, changed_paths};

/// An outside change that is reported as drift, unless a resource of another estate accounts for it.
pub struct Suspect {
    /// The change as it would be reported.
    pub change: UnconfiguredChange,
    /// The portions of the change that no resource accounts for yet.
    pub question: Question,
}

/// Finds the outside changes of unset attributes that the estate's own resources do not account for. The plan must be a normal, refreshed
/// one, and `unset` must have observed the planning.
///
/// # Errors
/// If the estate's record cannot be read.
pub async fn suspects(
    context: &OperationContext,
    plan: &Plan,
    unset: &UnsetAttributes,
) -> Result<Vec<Suspect>, RunError> {
    let has_parts = plan.refreshed.keys().any(|it| parts_of(&it.resource.ty).next().is_some());
    let header = if has_parts { context.estate.read_header().await? } else { None };
    let unaccepted = header.map(|header| header.unaccepted_drift()).unwrap_or_default();
    let drift: BTreeMap<_, _> = plan.drift.iter().map(|it| (&it.address, &it.before)).collect();
    let mut found = Vec::new();
    for change in &plan.changes.resources {
        // Skip objects that are replaced or deleted, which removes any outside change, and imports, which have no record to compare
        // with.
        if !matches!(change.action, Action::NoOp | Action::Update)
            || plan.imports.contains_key(&change.address)
        {
            continue;
        }
        let resource = &change.address.resource;
        let recorded = drift.get(&change.address).copied();
        let schema = plan.schemas.get(&change.provider.provider, resource.mode, &resource.ty);
        let may_differ = recorded.is_some() || parts_of(&resource.ty).next().is_some();
        let Some(schema) = schema.filter(|_| may_differ) else { continue };
        let instance = Instance::new(change, recorded.unwrap_or(&change.before), &schema.block);
        for attribute in unset.of(&change.address).iter().filter(|it| is_kept(change, it)) {
            match parts_of(&resource.ty).find(|part| part.attribute == &**attribute) {
                Some(part) => found.extend(instance.new_entries(part, &unaccepted)),
                None => found.extend(instance.new_value(attribute)),
            }
        }
    }
    if !found.is_empty() {
        let new = || Explanations::for_questions(found.iter().map(|it| &it.question));
        let own = OwnExplanations::of(plan, new);
        for Suspect { change, question } in &mut found {
            let ResourceInstanceChange { address, provider, after, .. } = &change.difference;
            own.of_object(&address.resource.ty, after, provider).answer(question);
        }
        found.retain(|suspect| suspect.question.is_open());
    }
    Ok(found)
}

/// Whether a planned change leaves an attribute as it is, or lets the provider read it again.
pub(super) fn is_kept(change: &ResourceInstanceChange, attribute: &str) -> bool {
    let [before, after] = [&change.before, &change.after].map(|it| it.attribute(attribute));
    change.action == Action::NoOp
        || before.zip(after).is_some_and(|(before, after)| {
            changed_paths(&before.unmark_deep(), &after.unmark_deep()).is_empty()
        })
}

struct Instance<'a> {
    change: &'a ResourceInstanceChange,
    schema: &'a Block,
    marked_record: &'a Value,
    recorded: Value,
    real: Value,
}

impl<'a> Instance<'a> {
    fn new(change: &'a ResourceInstanceChange, record: &'a Value, schema: &'a Block) -> Self {
        let (recorded, real) = (record.unmark_deep(), change.before.unmark_deep());
        Instance { change, schema, marked_record: record, recorded, real }
    }

    /// The entries of an attribute, such as rules, that the record lacks or has only because an unrelated apply copied them. A removed
    /// entry is not reported here: if a resource managed it, that resource is reported as deleted.
    fn new_entries(&self, part: &Part, unaccepted: &BTreeSet<String>) -> Vec<Suspect> {
        let recorded = part.entries(&self.recorded).into_iter().map(|entry| entry.digest);
        let accepted: BTreeSet<_> = recorded.filter(|it| !unaccepted.contains(it)).collect();
        let (Some(old), Some(new)) = self.values(part.attribute) else { return Vec::new() };
        let entries = part.entries(&self.real).into_iter();
        let suspects = entries.filter(|entry| !accepted.contains(&entry.digest)).map(|entry| {
            let open = vec![part.explaining_keys(&entry)];
            let is_entry = entry.shown.is_some();
            let values = match entry.shown {
                Some(element) => {
                    (with_elements(&new, Vec::new()), with_elements(&new, vec![element]))
                }
                None if content(&old) == content(&new) => (Value::null(new.ty()), new.clone()),
                None => (old.clone(), new.clone()),
            };
            self.suspect(part.attribute, values, is_entry, open)
        });
        suspects.collect()
    }

    /// The outside change of an attribute, if any. This is for attributes that no separate resource type is known to manage.
    fn new_value(&self, attribute: &Arc<str>) -> Option<Suspect> {
        let ty = &*self.change.address.resource.ty;
        let (Some(old), Some(new)) = self.values(attribute) else { return None };
        if old == new || is_set_by_service(ty, attribute) || self.is_first_value(attribute, &old) {
            return None;
        }
        // By convention, `TYPE_ATTRIBUTE` manages that attribute of `TYPE`.
        let suffix = if attribute.ends_with("policies") { "policy" } else { attribute };
        let manager = type_key(&format!("{ty}_{suffix}"));
        let computed = self.schema.attribute_paths(&self.real, &|it| !it.optional && !it.required);
        let (known, mut open) = (strings(&self.recorded), Vec::new());
        for path in changed_paths(&old, &new) {
            let whole =
                Path(Path::attribute(attribute.clone()).0.into_iter().chain(path.0).collect());
            if computed.iter().any(|it| whole.starts_with(it)) {
                continue;
            }
            for values in additions(whole.get(&self.recorded), whole.get(&self.real), &known) {
                let keys = values.iter().map(|value| value_key(value));
                open.push(keys.chain([manager.clone()]).collect());
            }
        }
        (!open.is_empty()).then(|| self.suspect(attribute, (old, new), false, open))
    }

    /// Whether the service, or a newer provider, has filled in an attribute or a single block that the record has no value for.
    fn is_first_value(&self, attribute: &str, old: &Value) -> bool {
        let is_list =
            self.schema.blocks.get(attribute).is_some_and(|it| it.nesting == Nesting::List);
        old.is_null() || is_list && old.as_slice().is_some_and(<[Value]>::is_empty)
    }

    fn values(&self, attribute: &str) -> (Option<Value>, Option<Value>) {
        (self.recorded.attribute(attribute), self.real.attribute(attribute))
    }

    fn suspect(
        &self,
        attribute: &str,
        (old, new): (Value, Value),
        is_entry: bool,
        open: Vec<Vec<String>>,
    ) -> Suspect {
        let marks = self.marked_record.attribute(attribute).map(|it| it.deep_marks());
        let object = |value: Value| {
            with_attribute(
                &self.change.before,
                attribute,
                &value.with_marks(marks.unwrap_or_default()),
            )
        };
        let difference = ResourceInstanceChange {
            action: Action::Update,
            before: object(old),
            after: object(new),
            ..self.change.clone()
        };
        let part = parts_of(&self.change.address.resource.ty).find(|it| it.attribute == attribute);
        let manager = part.and_then(|part| part.children.first()).map(|child| child.ty);
        Suspect {
            change: UnconfiguredChange {
                difference,
                attribute: attribute.to_owned(),
                is_entry,
                manager,
            },
            question: Question::new(&self.change.address.resource.ty, &self.real, open),
        }
    }
}

/// The strings in each value that was added or changed.
///
/// Removals and first values do not count. Deleting an attachment causes a removal, and leaves no
/// record that could explain it. A block that only repeats `recorded` strings does not count
/// either: an instance lists its root volume in `ebs_block_device` once its last other volume is
/// detached.
fn additions(
    old: Option<Value>,
    new: Option<Value>,
    recorded: &BTreeSet<String>,
) -> Vec<BTreeSet<String>> {
    let Some(new) = new.filter(|it| it.as_bool().is_some() || !content(it).is_empty()) else {
        return Vec::new();
    };
    let Some(old) = old else { return vec![strings(&new)] };
    match new.kind() {
        _ if old.is_null() => Vec::new(),
        Kind::Set(_, elements) | Kind::List(_, elements) => {
            let known: BTreeSet<_> = old.as_slice().into_iter().flatten().map(content).collect();
            let old_strings = strings(&old);
            let is_copy = |it: &Value| {
                let strings = strings(it);
                it.as_map().is_some()
                    && strings.len() > 1
                    && strings.is_subset(recorded)
                    && !old_strings.is_superset(&strings)
            };
            let added = elements.iter().filter(|it| !known.contains(&content(it)) && !is_copy(it));
            added.map(strings).collect()
        }
        _ => vec![strings(&new)],
    }
}
