//! Conflicts between a delete and a use of the object that no direct dependency shows: through a
//! data source, by its ID, or in an output.

use super::overlap::Overlap;
use crate::estate::EstateReading;
use engine_model::address_prefix::AddressPrefix;
use engine_model::hashing::{HashMap, HashSet};
use engine_model::plan::Plan;
use engine_model::plan::dependents::{Leaving, SelfReferringModules, deleted_instances};
use engine_model::record_format::body::ClaimedAction;
use engine_model::saved_plan::SavedPlan;
use engine_model::saved_plan::inputs::{Assumptions, Reliance};
use engine_model::state::recorded_objects::ObjectId;
use engine_model::state::{InstanceState, State};
use std::collections::BTreeSet;
use values::address::{ConfigResource, ResourceInstance, ResourceMode};

/// The instances that a plan deletes or replaces, by each prefix that contains one.
pub(super) fn deleted_by_prefix(plan: &Plan) -> HashMap<AddressPrefix, &ResourceInstance> {
    let deleted = deleted_instances(&plan.changes.resources);
    deleted
        .flat_map(|at| AddressPrefix::all_of(at).into_iter().map(move |prefix| (prefix, at)))
        .collect()
}

/// The instances that a plan deletes or replaces, and the recorded data sources that read them.
pub(super) fn deleted_with_readers<'a>(
    plan: &'a Plan,
    state: &'a State,
    modules: &SelfReferringModules,
) -> Leaving<'a> {
    let mut readers = HashMap::<&ConfigResource, Vec<&ResourceInstance>>::default();
    for (address, instance) in
        state.instances.iter().filter(|(address, _)| address.resource.mode == ResourceMode::Data)
    {
        for on in instance.current.iter().flat_map(|object| object.dependencies.iter()) {
            readers.entry(on).or_default().push(address);
        }
    }
    let mut newest = Vec::from_iter(deleted_instances(&plan.changes.resources));
    let mut all: HashSet<_> = newest.iter().copied().collect();
    while !newest.is_empty() {
        let leaving = Leaving::new(newest.iter().copied(), modules);
        for on in BTreeSet::from_iter(newest.drain(..).map(ResourceInstance::config)) {
            let candidates = readers.get(&on).into_iter().flatten().copied();
            newest.extend(candidates.filter(|candidate| {
                leaving.may_refer_to(candidate, &on) && all.insert(*candidate)
            }));
        }
    }
    Leaving::new(all.into_iter(), modules)
}

/// The records whose arguments have the ID of an object that the plan deletes.
pub(super) fn users_of_deleted<'r>(
    plan: &SavedPlan,
    reading: &'r EstateReading,
) -> Vec<Overlap<'r>> {
    let deleted = deleted_by_prefix(&plan.plan);
    if deleted.is_empty() {
        return Vec::new();
    }
    let overlaps = reading
        .records
        .iter()
        .filter(|(address, _)| !plan.write_set.contains_key(*address))
        .filter_map(|(address, facts)| {
            let footprint = facts.footprint();
            let [recorded, claimed] = [footprint.recorded_uses(&facts.revision.0), footprint.uses]
                .map(|uses| uses.iter().find_map(|used| deleted.get(used).copied()));
            let used = recorded.or(claimed)?;
            let reason = format!("has the ID of {used}, which the plan deletes");
            Some(Overlap {
                address,
                reason,
                is_recorded: recorded.is_some() && reading.is_newer(address, &plan.plan.previous),
            })
        });
    overlaps.collect()
}

/// The objects that the plan's changes and redefined outputs use, and that other runs delete.
pub(super) fn deleted_by_others<'r>(
    plan: &SavedPlan,
    assumptions: &Assumptions,
    reading: &'r EstateReading,
) -> Vec<Overlap<'r>> {
    let change_uses = assumptions.footprints.iter().flat_map(|(user, footprint)| {
        footprint.uses.iter().map(move |used| (used, (Reliance::Object, user.clone())))
    });
    let output_uses = assumptions.output_uses.iter().flat_map(|(name, uses)| {
        uses.iter().map(move |(used, reliance)| (used, (*reliance, format!("output.{name}"))))
    });
    let mut users = Vec::from_iter(change_uses.chain(output_uses));
    // The map keeps the last user of each prefix, which relies on it most.
    users.sort_by_key(|(_, (reliance, _))| *reliance);
    let users: HashMap<_, _> = users.into_iter().collect();
    if users.is_empty() {
        return Vec::new();
    }
    let renames = reading.renames();
    let recorded = &reading.state.instances;
    let resources: HashSet<_> = recorded.keys().map(ResourceInstance::containing).collect();
    let others = reading.records.keys().filter(|address| {
        address.resource.mode == ResourceMode::Managed && !plan.write_set.contains_key(*address)
    });
    let overlaps = others.filter_map(|address| {
        let prefixes = [AddressPrefix::default(), AddressPrefix::instance(address)];
        let (reliance, user) = prefixes.iter().filter_map(|prefix| users.get(prefix)).max()?;
        let then = plan.plan.previous.instances.get(address)?;
        let now = recorded.get(renames.get(address).unwrap_or(address));
        let holds = match reliance {
            Reliance::Resource => now.is_some() || resources.contains(&address.containing()),
            Reliance::Instance => now.is_some(),
            Reliance::Object => {
                now.is_some_and(|now| then.revision == now.revision || has_same_id(then, now))
            }
        };
        let claim = reading.records.get(address)?.claim.as_ref();
        let target =
            claim.and_then(|claim| claim.moves_to.as_ref()?.parse::<ResourceInstance>().ok());
        let may_go = target.iter().chain([address]).any(|at| may_lose_object(reading, at));
        let reason = format!("no longer has the object that the plan uses in {user}");
        (!holds || may_go).then_some(Overlap { address, reason, is_recorded: !holds })
    });
    overlaps.collect()
}

fn has_same_id(then: &InstanceState, now: &InstanceState) -> bool {
    let [then, now] =
        [then, now].map(|instance| instance.current.as_ref().map(ObjectId::from_stored));
    then.zip(now).is_some_and(|(then, now)| then.may_be(&now))
}

/// While a replacement is under way, its claim has the action of the current call.
fn may_lose_object(reading: &EstateReading, address: &ResourceInstance) -> bool {
    let claim = reading.records.get(address).and_then(|facts| facts.claim.as_ref());
    claim.is_some_and(|claim| !matches!(claim.action, ClaimedAction::Update | ClaimedAction::Move))
}
