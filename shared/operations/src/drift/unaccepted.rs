//! Keeps an unrelated apply from accepting an opened port.
//!
//! Every apply copies what it has read into the records, as Terraform does. Before it does, the digests of the entries that no
//! record explains are noted in the estate's record. Drift checks treat those entries as if the records lacked them. A refresh-only
//! plan shows them as changes, and applying it accepts them.

use super::aws::parts_of;
use super::entries::{Entry, retained, with_attribute};
use super::explanations::{Explanations, identifiers};
use super::parts::Part;
use super::suspects::{add_plan, is_kept};
use super::unset::is_ignored;
use crate::context::OperationContext;
use crate::error::RunError;
use engine::estate::EstateReading;
use engine::ignored_paths;
use engine::plan::changes::{Action, ResourceInstanceChange};
use engine::plan::{Plan, PlanMode};
use engine::state::State;
use language::module::Configuration;
use std::collections::{BTreeMap, BTreeSet};
use values::Value;

/// Notes or accepts the entries that applying a plan will record. It writes only if that changes anything.
pub(crate) async fn update(
    context: &OperationContext,
    configuration: &Configuration,
    plan: &Plan,
    reading: &EstateReading,
) -> Result<(), RunError> {
    let Some(header) = &reading.header else { return Ok(()) };
    let stored = header.unaccepted_drift();
    let drifted = plan.drift.iter().map(|it| (&*it.address.resource.ty, it.after.unmark_deep()));
    let drifted: BTreeSet<_> = drifted.flat_map(|(ty, real)| digests(ty, &real)).collect();
    let (added, mut removed) = match plan.mode {
        PlanMode::RefreshOnly => (BTreeSet::new(), drifted.clone()),
        _ => (unexplained(configuration, plan), BTreeSet::new()),
    };
    // Another transaction may have noted entries that it has not recorded yet.
    if !stored.is_empty() && header.under_way.len() <= 1 {
        let recorded = recorded_digests(&reading.state);
        let gone = stored.iter().filter(|it| !recorded.contains(*it) && !drifted.contains(*it));
        removed.extend(gone.cloned());
    }
    Ok(context.estate.change_unaccepted_drift(header, &added, &removed).await?)
}

/// Adds the unaccepted entries to the drift of a refresh-only plan, so that there is something to review and to apply.
pub(crate) fn show(plan: &mut Plan, reading: &EstateReading) {
    let header = reading.header.as_ref().filter(|_| plan.mode == PlanMode::RefreshOnly);
    let unaccepted = header.map(|header| header.unaccepted_drift()).unwrap_or_default();
    if unaccepted.is_empty() {
        return;
    }
    let mut own = Explanations::default();
    add_plan(&mut own, plan);
    let drift = std::mem::take(&mut plan.drift).into_iter();
    let mut drift: BTreeMap<_, _> = drift.map(|it| (it.address.clone(), it)).collect();
    for (address, refreshed) in &plan.refreshed {
        let Some(object) = &refreshed.current else { continue };
        for part in parts_of(&address.resource.ty) {
            let real = object.value.unmark_deep();
            let mut entries = part.entries(&real);
            entries
                .retain(|it| unaccepted.contains(&it.digest) && !explains(&own, part, &real, it));
            if entries.is_empty() {
                continue;
            }
            let change = drift.entry(address.clone()).or_insert_with(|| ResourceInstanceChange {
                address: address.clone(),
                previous_address: None,
                deposed: None,
                provider: refreshed.provider.clone(),
                action: Action::Update,
                reason: None,
                before: object.value.clone(),
                after: object.value.clone(),
                requires_replace: Vec::new(),
                private: object.private.clone(),
                dependencies: object.dependencies.clone(),
                create_before_destroy: object.create_before_destroy,
            });
            change.action = Action::Update;
            change.before = without(&change.before, part, &entries);
        }
    }
    plan.drift = drift.into_values().collect();
}

fn without(object: &Value, part: &Part, entries: &[Entry]) -> Value {
    let Some(value) = object.attribute(part.attribute) else { return object.clone() };
    let elements: BTreeSet<&Value> = entries.iter().flat_map(|it| &it.element).collect();
    let value = match elements.is_empty() {
        true => Value::null(value.ty()),
        false => retained(&value.unmark_deep(), |element| !elements.contains(element)),
    };
    with_attribute(object, part.attribute, &value)
}

/// The entries that the records will have without a resource that manages them: new ones, and those whose resource the plan
/// deletes or changes. The latter stay in the parent's record until the next apply, and must count if someone adds them again.
fn unexplained(configuration: &Configuration, plan: &Plan) -> BTreeSet<String> {
    let changes = || plan.changes.resources.iter();
    let is_parent = |change: &&ResourceInstanceChange| {
        matches!(change.action, Action::NoOp | Action::Update)
            && parts_of(&change.address.resource.ty).next().is_some()
    };
    let mut found = BTreeSet::new();
    if !changes().any(|it| is_parent(&it)) {
        return found;
    }
    let (mut own, mut leaving) = (Explanations::default(), Explanations::default());
    add_plan(&mut own, plan);
    for change in changes().filter(|it| !matches!(it.action, Action::NoOp | Action::Forget)) {
        leaving.add(&change.address.resource.ty, &change.before.unmark_deep());
    }
    let drift: BTreeMap<_, _> = plan.drift.iter().map(|it| (&it.address, &it.before)).collect();
    for change in changes().filter(is_parent) {
        let (resource, real) = (&change.address.resource, change.before.unmark_deep());
        let recorded = drift.get(&change.address).map_or(real.clone(), |it| it.unmark_deep());
        let recorded = digests(&resource.ty, &recorded);
        let schema = plan.schemas.get(&change.provider.provider, resource.mode, &resource.ty);
        let block = configuration.resource(&change.address.config());
        let ignored = block.zip(schema).map_or(Vec::new(), |(block, schema)| {
            ignored_paths(&block.lifecycle.ignore_changes, &schema.block, &real)
        });
        for part in parts_of(&resource.ty) {
            if is_ignored(&ignored, part.attribute) || !is_kept(change, part.attribute) {
                continue;
            }
            let entries = part.entries(&real).into_iter().filter(|entry| {
                !recorded.contains(&entry.digest) && !explains(&own, part, &real, entry)
                    || leaving.has_any(&identifiers(&real), std::slice::from_ref(&entry.key))
            });
            found.extend(entries.map(|entry| entry.digest));
        }
    }
    found
}

fn explains(explanations: &Explanations, part: &Part, parent: &Value, entry: &Entry) -> bool {
    explanations.has_any(&identifiers(parent), &part.explaining_keys(entry))
}

fn digests(ty: &str, object: &Value) -> BTreeSet<String> {
    parts_of(ty).flat_map(|part| part.entries(object)).map(|entry| entry.digest).collect()
}

fn recorded_digests(state: &State) -> BTreeSet<String> {
    let parents = state.instances.iter().filter_map(|(address, instance)| {
        let ty = &*address.resource.ty;
        let object = instance.current.as_ref().filter(|_| parts_of(ty).next().is_some())?;
        Some(digests(ty, &values::json::decode(object.attributes.as_bytes()).ok()?))
    });
    parents.flatten().collect()
}
