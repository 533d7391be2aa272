//! The moves of a plan, and the records as they are after them.

use crate::hashing::HashMap;
use crate::state::{InstanceState, State};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use values::address::{ConfigResource, ProviderConfigAddress, ResourceInstance};

/// The old address of each moved instance, by its new one.
pub type MovedInstances = BTreeMap<ResourceInstance, ResourceInstance>;

/// Whether a move changes the resource type. A type of the same name from another provider counts
/// as a change.
pub fn changes_type(
    origin: &ResourceInstance,
    recorded: &InstanceState,
    address: &ResourceInstance,
    provider: &ProviderConfigAddress,
) -> bool {
    let mut objects = recorded.current.iter().chain(recorded.deposed.values());
    origin.resource.ty != address.resource.ty
        || objects.any(|object| {
            let recorded = &object.provider.provider;
            *recorded != provider.provider
                && recorded.in_other_registry().as_ref() != Some(&provider.provider)
        })
}

/// The records with the moves applied. Dependencies on a moved resource are renamed too.
pub fn moved_state(previous: &Arc<State>, moves: &MovedInstances) -> Arc<State> {
    if moves.is_empty() {
        return previous.clone();
    }
    let mut state = State::clone(previous);
    for origin in moves.values() {
        state.instances.remove(origin);
    }
    for (now, origin) in moves {
        if let Some(instance) = previous.instances.get(origin) {
            state.instances.insert(now.clone(), instance.clone());
        }
    }
    let renamed = renamed_resources(&state, moves);
    for instance in state.instances.values_mut() {
        let concerned = instance
            .current
            .iter()
            .chain(instance.deposed.values())
            .flat_map(|object| object.dependencies.iter())
            .any(|dependency| renamed.contains_key(dependency));
        if !concerned {
            continue;
        }
        let instance = Arc::make_mut(instance);
        for object in instance.current.iter_mut().chain(instance.deposed.values_mut()) {
            let names: BTreeSet<ConfigResource> = object
                .dependencies
                .iter()
                .flat_map(|dependency| match renamed.get(dependency) {
                    Some(names) => names.iter().cloned().collect(),
                    None => vec![dependency.clone()],
                })
                .collect();
            object.dependencies = names.into_iter().collect();
        }
    }
    Arc::new(state)
}

/// The new names of each renamed resource, by its old name.
fn renamed_resources(
    moved: &State,
    moves: &MovedInstances,
) -> HashMap<ConfigResource, BTreeSet<ConfigResource>> {
    let mut renamed = HashMap::<ConfigResource, BTreeSet<ConfigResource>>::default();
    for (now, origin) in moves {
        let now = now.config();
        let origin = origin.config();
        if now != origin {
            renamed.entry(origin).or_default().insert(now);
        }
    }
    if !renamed.is_empty() {
        // If some instances did not move, dependents keep the old name as well.
        for address in moved.instances.keys().filter(|address| !moves.contains_key(*address)) {
            let name = address.config();
            if let Some(names) = renamed.get_mut(&name) {
                names.insert(name);
            }
        }
    }
    renamed
}
