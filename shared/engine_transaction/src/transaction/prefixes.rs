//! Conflicts over sets of instances, which a plan cannot claim one by one.
//!
//! Nothing may appear under a prefix that a plan has read or vacates. And the plan may add nothing
//! under a prefix that another run has vacated.

use super::overlap::Overlap;
use crate::estate::EstateReading;
use engine_model::address_prefix::AddressPrefix;
use engine_model::hashing::{HashMap, HashSet};
use engine_model::record_format::body::ClaimedAction;
use engine_model::saved_plan::SavedPlan;
use engine_model::saved_plan::inputs::Assumptions;
use std::cell::LazyCell;
use values::address::{ResourceInstance, ResourceMode};

/// The records that are new under the prefixes that the plan has read or vacates.
pub(super) fn appearing<'r>(
    plan: &SavedPlan,
    assumptions: &Assumptions,
    reading: &'r EstateReading,
) -> Vec<Overlap<'r>> {
    let vacated: HashSet<_> = assumptions
        .footprints
        .values()
        .flat_map(|footprint| footprint.renamed_from.iter().chain(&footprint.vacates))
        .collect();
    let resources: HashSet<_> = plan.key_sets.iter().map(AddressPrefix::resource).collect();
    let reason = |address: &ResourceInstance| {
        let prefixes = AddressPrefix::all_of(address);
        if let Some(prefix) = prefixes.iter().find(|prefix| vacated.contains(prefix)) {
            return Some(format!("belongs to {prefix}, which the plan renames or removes"));
        }
        let read = prefixes.iter().find(|prefix| match assumptions.module_sets.get(*prefix) {
            Some(known_prefixes) => !prefixes.iter().any(|prefix| known_prefixes.contains(prefix)),
            None => resources.contains(*prefix),
        });
        Some(format!("the plan depends on which instances of {} exist", read?))
    };
    reading
        .records
        .keys()
        .filter(|address| {
            (address.resource.mode == ResourceMode::Managed
                || plan.key_sets.contains(&address.containing()))
                && !plan.plan.previous.instances.contains_key(*address)
                && !plan.write_set.contains_key(*address)
                && !plan.read_set.contains_key(*address)
        })
        .filter_map(|address| {
            let is_recorded = reading.state.instances.contains_key(address);
            Some(Overlap { address, reason: reason(address)?, is_recorded })
        })
        .collect()
}

/// The records by which other runs vacate a prefix that the plan adds to, or a module instance that
/// it has counted.
pub(super) fn vacating<'r>(
    plan: &SavedPlan,
    assumptions: &Assumptions,
    reading: &'r EstateReading,
) -> Vec<Overlap<'r>> {
    let needed = LazyCell::new(|| {
        let mut needed = HashMap::<AddressPrefix, Option<&ResourceInstance>>::default();
        needed.extend(
            assumptions.module_sets.values().flatten().map(|prefix| (prefix.clone(), None)),
        );
        for address in plan.new_instances() {
            needed.extend(
                AddressPrefix::all_of(address).into_iter().map(|prefix| (prefix, Some(address))),
            );
        }
        needed
    });
    let mut overlaps = Vec::new();
    let mut reported = HashSet::default();
    for (address, facts) in &reading.records {
        if plan.write_set.contains_key(address) {
            continue;
        }
        let was_known = plan.plan.previous.instances.contains_key(address);
        let is_live = reading.state.instances.contains_key(address);
        let has_left =
            facts.last_revision().is_some_and(|revision| !assumptions.removed.contains(&revision));
        let is_leaving = is_live
            && facts.claim.as_ref().is_some_and(|claim| {
                claim.moves_to.is_some()
                    || matches!(claim.action, ClaimedAction::Delete | ClaimedAction::Forget)
            });
        let footprint = facts.footprint();
        let mut vacated = Vec::new();
        if !was_known {
            vacated.extend(footprint.renamed_from.into_iter().map(|prefix| (prefix, is_live)));
        }
        if has_left || is_leaving {
            vacated.extend(footprint.vacates.map(|prefix| (prefix, has_left)));
        }
        for (prefix, is_recorded) in vacated {
            let Some(added) = needed.get(&prefix) else { continue };
            let need = match added {
                Some(added) => format!("would add {added}"),
                None => "depends on its existence".to_owned(),
            };
            let reason = format!("that run renamed or removed {prefix}, but the plan {need}");
            if !is_recorded || reported.insert(prefix) {
                overlaps.push(Overlap { address, reason, is_recorded });
            }
        }
    }
    overlaps
}
