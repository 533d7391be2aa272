//! Finds the records that may hold, or have held, an object that a plan is about to record for the first time.
//!
//! The address alone does not show them: another commit may have renamed the resource, or removed it again.

use crate::estate::{EstateReading, RecordFacts};
use engine_model::hashing::HashMap;
use engine_model::record_format::body::fields::ALIASES;
use engine_model::saved_plan::SavedPlan;
use engine_model::saved_plan::inputs::{Assumptions, object_name};
use values::address::ResourceInstance;

/// A record that had no object when the plan was made, and that shares a name with a new instance. It may be that instance's own.
pub(super) struct Namesake<'p, 'r> {
    /// The plan's new instance.
    pub(super) of: &'p ResourceInstance,
    pub(super) address: &'r ResourceInstance,
    pub(super) facts: &'r RecordFacts,
}

pub(super) fn namesakes<'p, 'r>(
    plan: &'p SavedPlan,
    assumptions: Option<&Assumptions>,
    reading: &'r EstateReading,
) -> Vec<Namesake<'p, 'r>> {
    let mut new = HashMap::<String, &ResourceInstance>::default();
    for address in plan.new_instances() {
        let aliases = assumptions.and_then(|it| it.aliases.get(&address.to_string()));
        let names = aliases.into_iter().flatten().cloned().chain([object_name(address)]);
        new.extend(names.map(|name| (name, address)));
    }
    if new.is_empty() {
        return Vec::new();
    }
    let known = &plan.plan.previous.instances;
    let unknown = reading.records.iter().filter(|(address, _)| !known.contains_key(*address));
    let namesakes = unknown.filter_map(|(address, facts)| {
        let aliases = ALIASES.read(&facts.unknown).unwrap_or_default();
        let mut names = [object_name(address)].into_iter().chain(aliases);
        Some(Namesake { of: names.find_map(|name| new.get(&name).copied())?, address, facts })
    });
    namesakes.collect()
}
