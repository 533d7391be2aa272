//! Finds dependencies that other runs have recorded since a plan was made, and that form a cycle
//! with the plan's own.
//!
//! Two plans may each add a reference to an object that the other only updates. No configuration
//! can have both references, and records that had both could not be ordered for deletion.

use super::others::{Others, TransactionStatus};
use crate::estate::EstateReading;
use engine_model::hashing::{HashMap, HashSet};
use engine_model::saved_plan::SavedPlan;
use engine_model::state::State;
use values::address::{ConfigResource, ResourceInstance};

/// An instance, and a resource that it depends on.
pub(super) type Dependency<'a> = (&'a ResourceInstance, ConfigResource);

pub(super) fn closing_dependency<'a>(
    plan: &'a SavedPlan,
    reading: &'a EstateReading,
    others: &Others,
) -> Option<Dependency<'a>> {
    let mut known_dependencies = Vec::<Dependency<'a>>::new();
    let mut gained = Vec::<Dependency<'a>>::new();
    for (address, facts) in &reading.records {
        if plan.write_set.contains_key(address) {
            continue;
        }
        let mut now = recorded(&reading.state, address).to_vec();
        if let Some(claim) = &facts.claim
            && matches!(others.fate_of(claim), TransactionStatus::Alive(_))
        {
            now.extend(
                claim.dependencies.iter().filter_map(|on| on.parse::<ConfigResource>().ok()),
            );
        }
        let before: HashSet<&ConfigResource> =
            recorded(&plan.plan.previous, address).iter().collect();
        for on in now {
            let list = if before.contains(&on) { &mut known_dependencies } else { &mut gained };
            list.push((address, on));
        }
    }
    if gained.is_empty() {
        return None;
    }
    for change in plan.plan.effective_changes().filter(|change| !change.after.is_null()) {
        known_dependencies
            .extend(change.dependencies.iter().map(|on| (&change.address, on.clone())));
    }
    // The instances of a module that refers to itself look like a cycle anyway.
    if !unordered(&known_dependencies).is_empty() {
        return None;
    }
    known_dependencies.extend(gained.iter().cloned());
    let unordered = unordered(&known_dependencies);
    gained.into_iter().find(|(_, on)| unordered.contains(on))
}

fn recorded<'s>(state: &'s State, address: &ResourceInstance) -> &'s [ConfigResource] {
    match state.instances.get(address).and_then(|instance| instance.current.as_ref()) {
        Some(object) => &object.dependencies,
        None => &[],
    }
}

/// The resources that are in a cycle or depend on one.
fn unordered(dependencies: &[Dependency<'_>]) -> HashSet<ConfigResource> {
    let mut waiting = HashMap::<ConfigResource, usize>::default();
    let mut dependents = HashMap::<ConfigResource, Vec<ConfigResource>>::default();
    for (address, on) in dependencies {
        let resource = address.config();
        if resource != *on {
            *waiting.entry(resource.clone()).or_default() += 1;
            dependents.entry(on.clone()).or_default().push(resource);
        }
    }
    let mut ready: Vec<ConfigResource> =
        dependents.keys().filter(|resource| !waiting.contains_key(*resource)).cloned().collect();
    while let Some(resource) = ready.pop() {
        for dependent in dependents.remove(&resource).unwrap_or_default() {
            let count = waiting.entry(dependent.clone()).or_insert(1);
            *count -= 1;
            if *count == 0 {
                ready.push(dependent);
            }
        }
    }
    waiting.into_iter().filter(|(_, count)| *count > 0).map(|(resource, _)| resource).collect()
}
