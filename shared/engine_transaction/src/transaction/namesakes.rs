//! Finds the records that may hold, or have held, an object that a plan is about to record for the
//! first time.
//!
//! The address alone does not show them: another commit may have renamed the resource, or removed
//! it again.

use crate::estate::{EstateReading, RecordFacts};
use engine_model::hashing::HashMap;
use engine_model::record_format::body::fields::ALIASES;
use engine_model::saved_plan::SavedPlan;
use engine_model::saved_plan::inputs::{Assumptions, object_name};
use engine_model::state::State;
use values::address::{ResourceInstance, ResourceMode};

/// A record that shares an address, an alias or a key with one of the plan's new objects. It may be
/// that object's own.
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
    let mut namesakes = by_name(plan, assumptions, reading);
    namesakes
        .extend(assumptions.into_iter().flat_map(|assumptions| by_key(plan, assumptions, reading)));
    namesakes.sort_by_key(|namesake| namesake.address);
    namesakes.dedup_by_key(|namesake| namesake.address);
    namesakes
}

/// A footprint shows the key from the claim on, and under any provider configuration. Some records
/// have none, as after a state edit, so the recorded attributes are compared too.
fn by_key<'p, 'r>(
    plan: &'p SavedPlan,
    assumptions: &Assumptions,
    reading: &'r EstateReading,
) -> Vec<Namesake<'p, 'r>> {
    let planned: HashMap<_, _> = assumptions
        .footprints
        .iter()
        .filter_map(|(address, footprint)| Some((footprint.key.as_ref()?, address)))
        .collect();
    let previous = &*plan.plan.previous;
    let others = reading.records.iter().filter(|(address, _)| {
        address.resource.mode == ResourceMode::Managed && !plan.write_set.contains_key(*address)
    });
    let namesakes = others.filter_map(|(address, facts)| {
        let keys = assumptions.keys.get(&*address.resource.ty)?;
        let like = |state: &State| {
            let object = state.instances.get(address)?.current.as_ref()?;
            keys.iter().find_map(|keys| keys.instance_like(object))
        };
        let claimed = facts.footprint().key.and_then(|key| planned.get(&key).copied());
        let of = claimed
            .or_else(|| reading.is_newer(address, previous).then(|| like(&reading.state))?)?;
        let (of, _) = plan.write_set.get_key_value(&of.parse::<ResourceInstance>().ok()?)?;
        // Importing the object at another address is one way to resolve a doubt.
        let resolves_doubt = facts.doubt.is_some() && plan.plan.imports.contains_key(of);
        (like(previous).is_none() && !resolves_doubt).then_some(Namesake { of, address, facts })
    });
    namesakes.collect()
}

fn by_name<'p, 'r>(
    plan: &'p SavedPlan,
    assumptions: Option<&Assumptions>,
    reading: &'r EstateReading,
) -> Vec<Namesake<'p, 'r>> {
    let mut new = HashMap::<String, &ResourceInstance>::default();
    for address in plan.new_instances() {
        let aliases =
            assumptions.and_then(|assumptions| assumptions.aliases.get(&address.to_string()));
        let names = aliases.into_iter().flatten().cloned().chain([object_name(address)]);
        new.extend(names.map(|name| (name, address)));
    }
    if new.is_empty() {
        return Vec::new();
    }
    let previous_instances = &plan.plan.previous.instances;
    let namesakes = reading
        .records
        .iter()
        .filter(|(address, _)| !previous_instances.contains_key(*address))
        .filter_map(|(address, facts)| {
            let aliases = ALIASES.read(&facts.unknown).unwrap_or_default();
            let mut names = [object_name(address)].into_iter().chain(aliases);
            Some(Namesake { of: names.find_map(|name| new.get(&name).copied())?, address, facts })
        });
    namesakes.collect()
}
