//! Checks that two plans were computed from the same inputs, apart from the upstream outputs that
//! the first did not know.

use super::matching::fills;
use engine_model::plan::Plan;
use engine_model::plan::changes::{Action, ResourceInstanceChange};
use engine_model::plan::reads::LookedAt;
use engine_model::saved_plan::SavedPlan;
use run_step::upstream_reads::{UnknownOutputs, UpstreamReads};
use serde::Serialize;
use serde_json::Value as Json;
use std::collections::BTreeMap;
use std::sync::Arc;
use values::address::ResourceInstance;
use values::{Path, Value};

/// The start of the paths in a plan's bundle that hold facts about the plan, and no configuration.
const FACTS: &str = ".terraform/plumbline-";
/// The attributes in which `terraform_remote_state` and `tfe_outputs` return outputs.
const OUTPUT_ATTRIBUTES: [&str; 3] = ["outputs", "values", "nonsensitive_values"];

/// The first input that differs, as a part of a sentence.
pub(super) fn difference(
    reviewed: &SavedPlan,
    planned: &SavedPlan,
    upstream: &UpstreamReads,
) -> Option<String> {
    let input = changed_source(reviewed, planned)
        .or_else(|| changed_recorded_input(reviewed, planned).map(str::to_owned))
        .or_else(|| changed_read(reviewed, planned, upstream))?;
    Some(format!("{input} has changed since"))
}

fn changed_source(reviewed: &SavedPlan, planned: &SavedPlan) -> Option<String> {
    let old = &reviewed.bundle.files;
    let new = &planned.bundle.files;
    let mut paths = old.keys().chain(new.keys()).filter(|path| !path.starts_with(FACTS));
    if let Some(path) = paths.find(|path| old.get(*path) != new.get(*path)) {
        return Some(format!("the file {path}"));
    }
    let old = &reviewed.plan.variables;
    let new = &planned.plan.variables;
    let name = old.keys().chain(new.keys()).find(|name| old.get(*name) != new.get(*name))?;
    Some(format!("the variable {name}"))
}

fn changed_recorded_input(reviewed: &SavedPlan, planned: &SavedPlan) -> Option<&'static str> {
    let Some((old, new)) = reviewed.inputs().zip(planned.inputs()) else {
        return Some("the format of plans");
    };
    if reviewed.providers != planned.providers || !has_entries(&old.providers, &new.providers) {
        return Some("a provider's block or version");
    }
    let old_files = json(&old.files);
    let has_table = |(name, table): (&String, &Json)| has_entries(&old_files[name], table);
    let has_files = json(&new.files).as_object().into_iter().flatten().all(has_table)
        && has_entries(&old.written, &new.written)
        && has_entries(&old.named, &new.named);
    if has_files { None } else { Some("a file that the plan reads") }
}

/// Whether a map has all entries of another. The later plan may need fewer, since it knows more.
fn has_entries(old: &impl Serialize, new: &impl Serialize) -> bool {
    let old = json(old);
    json(new).as_object().into_iter().flatten().all(|(key, entry)| old[key] == *entry)
}

fn json(digests: &impl Serialize) -> Json {
    // Maps with string keys always have a JSON form.
    serde_json::to_value(digests).unwrap_or_default()
}

/// An object that the changes or outputs read, and whose value differs.
fn changed_read(
    reviewed: &SavedPlan,
    planned: &SavedPlan,
    upstream: &UpstreamReads,
) -> Option<String> {
    let old_objects = Objects::new(&reviewed.plan);
    let new_objects = Objects::new(&planned.plan);
    let sets = [&reviewed.read_set, &reviewed.write_set, &planned.read_set, &planned.write_set];
    for (address, member) in sets.into_iter().flatten() {
        // As in one plan, the result of a read that was left to the apply may be anything.
        if !member.looked_at.is_compared() || old_objects.is_read_later(address) {
            continue;
        }
        let mut old = old_objects.value(address);
        if let Some(outputs) = upstream.unknown_outputs.get(&address.to_string()) {
            old = with_unknown_outputs(&old, outputs);
        }
        let new = new_objects.value(address);
        let is_same = match &member.looked_at {
            LookedAt::Paths(reads) => reads.iter().all(|read| fills_at(&read.path, &old, &new)),
            LookedAt::Whole | LookedAt::Configuring(_) => fills_at(&Path::root(), &old, &new),
        };
        if !is_same {
            return Some(format!("a value that the plan reads from {address}"));
        }
    }
    None
}

fn fills_at(path: &Path, old: &Value, new: &Value) -> bool {
    let mut reached = Path::root();
    for step in path.0.iter() {
        if reached.get(old).is_some_and(|outer| !outer.is_known()) {
            return true;
        }
        reached = reached.child(step.clone());
    }
    let [old, new] = [old, new].map(|object| path.get(object).unwrap_or_else(Value::dynamic_null));
    fills(&old.unmark_deep(), &new.unmark_deep())
}

/// A plan stores the result of a data source with null in the place of each unknown output.
fn with_unknown_outputs(result: &Value, unknown: &UnknownOutputs) -> Value {
    let mut attributes = result.as_map().cloned().unwrap_or_default();
    for name in OUTPUT_ATTRIBUTES {
        let Some(attribute) = attributes.get_mut(name) else { continue };
        let mut outputs = attribute.as_map().cloned().unwrap_or_default();
        outputs
            .extend(unknown.names.iter().map(|name| (Arc::from(name.as_str()), Value::dynamic())));
        *attribute = Value::object(outputs);
    }
    Value::object(attributes)
}

/// The objects of a plan, as its expressions have seen them.
struct Objects<'p> {
    plan: &'p Plan,
    changes: BTreeMap<&'p ResourceInstance, &'p ResourceInstanceChange>,
}

impl<'p> Objects<'p> {
    fn new(plan: &'p Plan) -> Objects<'p> {
        let current = plan.effective_changes().filter(|change| change.deposed.is_none());
        Objects { plan, changes: current.map(|change| (&change.address, change)).collect() }
    }

    fn is_read_later(&self, address: &ResourceInstance) -> bool {
        self.changes.get(address).is_some_and(|change| change.action == Action::Read)
    }

    /// Null if there is no such object.
    fn value(&self, address: &ResourceInstance) -> Value {
        if let Some(change) = self.changes.get(address) {
            return change.after.clone();
        }
        let object = self.plan.refreshed.get(address).and_then(|read| read.current.as_ref());
        object.map_or_else(Value::dynamic_null, |object| object.value.clone())
    }
}
