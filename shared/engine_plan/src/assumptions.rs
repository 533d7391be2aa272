//! Completes a plan's [`Assumptions`] from the records that it was made from.

use crate::planner::moves::former_addresses;
use engine_model::plan::Plan;
use engine_model::saved_plan::SavedPlan;
use engine_model::saved_plan::inputs::{Assumptions, object_name};
use engine_transaction::estate::{EstateHeader, EstateReading, RecordFacts};
use language::module::Configuration;
use std::collections::BTreeSet;
use values::address::ResourceInstance;

/// Adds to the output definitions that the walk has found.
pub fn complete(
    assumptions: &mut Assumptions,
    configuration: &Configuration,
    saved: &SavedPlan,
    reading: &EstateReading,
) {
    let plan = &saved.plan;
    let recorded = reading.header.as_ref().map(EstateHeader::output_definitions);
    let under_way =
        reading.header.as_ref().map(|header| header.under_way.as_slice()).unwrap_or_default();
    for (name, definition) in recorded.unwrap_or_default() {
        // A null output has a definition but no record, so its removal is not among the changes.
        let is_removed =
            !plan.is_partial() && !configuration.root.module.outputs.contains_key(&*name);
        if is_removed || assumptions.outputs.contains_key(&name) {
            let assumed = assumptions.outputs.entry(name).or_default();
            assumed.is_pending = under_way.contains(&definition.transaction);
            assumed.recorded = Some(definition.digest);
            assumed.recorded_with_data = definition.with_data;
        }
    }
    let outputs = &assumptions.outputs;
    assumptions.output_uses.retain(|name, _| {
        outputs
            .get(name)
            .is_some_and(|definition| definition.is_changed() || definition.is_incomparable())
    });
    let new = Vec::from_iter(saved.new_instances());
    if new.is_empty() && assumptions.keys.is_empty() && assumptions.module_sets.is_empty() {
        return;
    }
    for (address, former) in new.iter().zip(former_addresses(configuration, &new)) {
        let names = former.iter().map(object_name).chain(imported_object(plan, address));
        let names = Vec::from_iter(BTreeSet::from_iter(names));
        if !names.is_empty() {
            assumptions.aliases.insert(address.to_string(), names);
        }
    }
    assumptions.removed = reading.records.values().filter_map(RecordFacts::last_revision).collect();
}

fn imported_object(plan: &Plan, address: &ResourceInstance) -> Option<String> {
    if !plan.imports.contains_key(address) {
        return None;
    }
    let refreshed = plan.refreshed.get(address)?;
    let id = refreshed.current.as_ref()?.value.attribute("id")?;
    Some(format!("{} {} {}", refreshed.provider, address.resource.ty, id.as_str()?))
}
