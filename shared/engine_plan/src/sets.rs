//! The write set and read set of a plan, with the version and revision of each instance's record.

use crate::planner::moves::Moves;
use engine_model::plan::Plan;
use engine_model::plan::changes::is_change;
use engine_model::plan::reads::LookedAt;
use engine_model::saved_plan::SetMember;
use engine_model::state::State;
use engine_transaction::estate::EstateReading;
use language::module::Configuration;
use std::collections::BTreeMap;
use values::address::ResourceInstance;

/// Instances with an action, both ends of each move, and imported instances.
pub fn write_set(plan: &Plan, reading: &EstateReading) -> BTreeMap<ResourceInstance, SetMember> {
    let changes = plan.changes.resources.iter().filter(|change| is_change(change));
    changes
        .flat_map(|change| [Some(&change.address), change.previous_address.as_ref()])
        .flatten()
        .chain(plan.moves.iter().flat_map(|(now, was)| [now, was]))
        .chain(plan.imports.keys())
        .map(|address| {
            let looked_at =
                plan.reads.instances.get(address).cloned().unwrap_or(LookedAt::Paths(Vec::new()));
            (address.clone(), member(address, looked_at, reading))
        })
        .collect()
}

/// The instances that the changes read but do not change. It also includes instances that may have
/// an unrecorded object, if they would move into the write set should their objects exist.
pub fn read_set(
    configuration: &Configuration,
    plan: &Plan,
    reading: &EstateReading,
    write_set: &BTreeMap<ResourceInstance, SetMember>,
) -> BTreeMap<ResourceInstance, SetMember> {
    let origins = unsettled_origins(configuration, reading, write_set);
    let nothing = LookedAt::Paths(Vec::new());
    let looked_at = origins.iter().map(|origin| (origin, &nothing)).chain(&plan.reads.instances);
    looked_at
        .filter(|(address, _)| !write_set.contains_key(*address))
        .map(|(address, looked_at)| (address.clone(), member(address, looked_at.clone(), reading)))
        .collect()
}

/// The old addresses of instances whose create was interrupted and that were renamed since. Without
/// them, the plan could create the object a second time.
fn unsettled_origins(
    configuration: &Configuration,
    reading: &EstateReading,
    write_set: &BTreeMap<ResourceInstance, SetMember>,
) -> Vec<ResourceInstance> {
    let instances =
        reading.unsettled().map(|address| (address.clone(), Default::default())).collect();
    let unsettled = State { instances, ..State::default() };
    if unsettled.instances.is_empty() {
        return Vec::new();
    }
    let moves = Moves::find(configuration, &unsettled).instances;
    moves
        .iter()
        .filter(|(now, _)| write_set.contains_key(*now))
        .map(|(_, origin)| origin.clone())
        .collect()
}

fn member(address: &ResourceInstance, looked_at: LookedAt, reading: &EstateReading) -> SetMember {
    let (version, revision) = reading.version_and_revision(address);
    SetMember { version, revision, looked_at }
}
