//! Finds the reviewed changes that a later plan only fills in, reduces or drops.

use super::matching::fills;
use crate::review::RenderedPlan;
use crate::review::change_set::output_name;
use engine_model::plan::changes::{Action, ResourceInstanceChange};
use engine_model::saved_plan::{ChangeKey, SavedPlan};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use values::Value;
use values::schema::Schema;

/// The names of those changes, as a [`ChangeSet`](crate::review::change_set::ChangeSet) has them.
pub(super) fn covered(reviewed: RenderedPlan<'_>, planned: RenderedPlan<'_>) -> BTreeSet<String> {
    let mut names = covered_objects(reviewed, planned);
    for (name, old) in &reviewed.masked.changes.outputs {
        let Some(new) = planned.masked.changes.outputs.get(name) else { continue };
        let is_filled = new.action == old.action
            && new.sensitive == old.sensitive
            && fills(&old.after, &new.after);
        if (new.action == Action::NoOp || is_filled) && fills(&old.before, &new.before) {
            names.insert(output_name(name));
        }
    }
    let invocations = planned.masked.changes.actions.all.iter();
    let invocations: BTreeMap<_, _> = invocations.map(|new| (new.id(), new)).collect();
    for old in &reviewed.masked.changes.actions.all {
        let is_filled = invocations.get(&old.id()).is_none_or(|new| {
            new.provider == old.provider
                && planned.masked.changes.actions.schema(new)
                    == reviewed.masked.changes.actions.schema(old)
                && fills(&old.config, &new.config)
        });
        if is_filled {
            names.insert(old.id());
        }
    }
    names
}

fn covered_objects(reviewed: RenderedPlan<'_>, planned: RenderedPlan<'_>) -> BTreeSet<String> {
    let changes = planned.masked.changes.resources.iter();
    let changes: BTreeMap<_, _> = changes.map(|new| (ChangeKey::from_change(new), new)).collect();
    let mut same_schemas = BTreeMap::new();
    let mut names = BTreeSet::new();
    for old in reviewed.masked.effective_changes() {
        let key = ChangeKey::from_change(old);
        let is_covered = match changes.get(&key) {
            // The plan has read the data source, since it knows its arguments now.
            None => old.action == Action::Read,
            Some(new) => {
                // A forged schema could have hidden values from the reviewer.
                let resource = &new.address.resource;
                let has_same_schema = *same_schemas
                    .entry((&new.provider.provider, resource.mode, &resource.ty))
                    .or_insert_with(|| schema(reviewed.saved, new) == schema(planned.saved, new));
                let imports = [reviewed, planned].map(|plan| plan.masked.imports.get(&old.address));
                has_same_schema
                    && imports[0] == imports[1]
                    && has_same_start(planned.saved, old, new)
                    && does_no_more(old, new)
            }
        };
        if is_covered {
            names.insert(key.to_string());
        }
    }
    names
}

fn schema<'p>(plan: &'p SavedPlan, change: &ResourceInstanceChange) -> Option<&'p Schema> {
    let resource = &change.address.resource;
    plan.plan.schemas.get(&change.provider.provider, resource.mode, &resource.ty).map(Arc::as_ref)
}

/// Whether two changes start from the same object, apart from computed and ignored attributes.
fn has_same_start(
    plan: &SavedPlan,
    old: &ResourceInstanceChange,
    new: &ResourceInstanceChange,
) -> bool {
    let [old_start, new_start] = [old, new].map(|change| {
        let canonical = plan.canonicalize([change], &BTreeMap::new(), &[]);
        canonical.into_values().next().map_or_else(Value::dynamic_null, |change| change.before)
    });
    old.provider == new.provider
        && old.previous_address == new.previous_address
        && old_start.is_wholly_known()
        && fills(&old_start, &new_start)
}

fn does_no_more(old: &ResourceInstanceChange, new: &ResourceInstanceChange) -> bool {
    let may_update = old.action == Action::Update || old.action.is_replace();
    match new.action {
        Action::NoOp => may_update || old.action == Action::NoOp,
        Action::Update => may_update && updates_as_shown(old, new),
        action => action == old.action && fills(&old.after, &new.after),
    }
}

/// Whether each attribute that an update changes gets the value that was shown.
fn updates_as_shown(old: &ResourceInstanceChange, new: &ResourceInstanceChange) -> bool {
    let Some(attributes) = new.after.as_map() else { return false };
    attributes.keys().all(|name| {
        let [shown, before, after] = [&old.after, &new.before, &new.after]
            .map(|object| object.attribute(name).unwrap_or_else(Value::dynamic_null));
        before.unmark_deep() == after.unmark_deep() || fills(&shown, &after)
    })
}
