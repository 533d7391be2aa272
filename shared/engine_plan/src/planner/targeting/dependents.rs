//! Follows the dependencies of recorded objects, to find those that are deleted together.

use crate::planner::Rehearsed;
use engine_model::hashing::{HashMap, HashSet};
use engine_model::state::State;
use engine_model::target::Target;
use values::address::{ConfigResource, ModuleInstance, ResourceInstance};

/// All recorded instances but the excluded ones and those that they depend on.
pub(super) fn deleted_except(excludes: &[Target], prior: &State) -> HashSet<ResourceInstance> {
    let mut by_resource = prior.by_resource();
    let mut pending: Vec<&ResourceInstance> = prior
        .instances
        .keys()
        .filter(|address| excludes.iter().any(|target| target.contains(address)))
        .collect();
    let mut kept = HashSet::default();
    while let Some(address) = pending.pop() {
        let Some(instance) = prior.instances.get(address) else { continue };
        if !kept.insert(address) {
            continue;
        }
        for object in instance.current.iter().chain(instance.deposed.values()) {
            pending.extend(
                object.dependencies.iter().filter_map(|on| by_resource.remove(on)).flatten(),
            );
        }
    }
    prior.instances.keys().filter(|address| !kept.contains(address)).cloned().collect()
}

/// Instances whose recorded objects depend on one resource.
#[derive(Default)]
struct Dependents<'s> {
    /// The dependents in other modules, which may depend on every instance of the resource.
    elsewhere: Vec<&'s ResourceInstance>,
    /// The dependents in the same module. Each depends only on the resource in its own module
    /// instance.
    beside: HashMap<&'s ModuleInstance, Vec<&'s ResourceInstance>>,
}

/// These instances, and those whose current objects depend on them directly or indirectly.
pub(super) fn with_dependents<'s>(
    instances: impl Iterator<Item = &'s ResourceInstance>,
    prior: &'s State,
    rehearsed: &Rehearsed,
) -> HashSet<ResourceInstance> {
    let mut pending: Vec<_> = instances.collect();
    if pending.is_empty() {
        return HashSet::default();
    }
    let mut by_dependency = HashMap::<&ConfigResource, Dependents<'_>>::default();
    for (address, instance) in &prior.instances {
        let Some(object) = &instance.current else { continue };
        let module = address.config().module;
        for dependency in rehearsed.dependencies(address, &object.dependencies) {
            let dependents = by_dependency.entry(dependency).or_default();
            if dependency.module == module {
                dependents.beside.entry(&address.module).or_default().push(address);
            } else {
                dependents.elsewhere.push(address);
            }
        }
    }
    let mut reached: HashSet<&ResourceInstance> = pending.iter().copied().collect();
    while let Some(next) = pending.pop() {
        let Some(dependents) = by_dependency.get_mut(&next.config()) else { continue };
        let elsewhere = std::mem::take(&mut dependents.elsewhere);
        let beside = dependents.beside.remove(&next.module).unwrap_or_default();
        pending.extend(
            elsewhere.into_iter().chain(beside).filter(|dependent| reached.insert(dependent)),
        );
    }
    reached.into_iter().cloned().collect()
}
