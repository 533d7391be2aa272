//! Collects the direct dependencies that order a plan's work.

use engine_model::hashing::{HashMap, HashSet};
use engine_model::object::DeposedKey;
use engine_model::plan::changes::{Action, ResourceInstanceChange};
use engine_model::plan::{Plan, PlanMode};
use std::collections::BTreeSet;
use std::sync::Arc;
use values::address::{ConfigResource, ResourceInstance, ResourceMode};

/// The direct dependencies of an object. Most instances of a resource have the same list.
pub(super) type List = Arc<[ConfigResource]>;

/// Direct dependencies from one source, such as the records.
#[derive(Default)]
pub(super) struct Dependencies<'a> {
    objects: HashMap<(&'a ResourceInstance, Option<&'a DeposedKey>), List>,
    /// The lists of all objects of each resource. Indirect dependencies follow from these.
    resources: HashMap<ConfigResource, BTreeSet<List>>,
}

impl<'a> Dependencies<'a> {
    /// The dependencies in the records, after the plan's moves.
    pub(super) fn recorded(plan: &'a Plan) -> Self {
        let planned: HashMap<_, _> =
            current_changes(plan).map(|change| (&change.address, change)).collect();
        let mut dependencies = Dependencies::default();
        for (address, instance) in &plan.prior.instances {
            for (key, object) in &instance.deposed {
                dependencies.add(address, Some(key), &object.dependencies);
            }
            let Some(list) = instance.current.as_ref().map(|object| &object.dependencies) else {
                continue;
            };
            match planned.get(address) {
                // A destroy plan drops the dependencies that are obsolete.
                Some(change) if change.action == Action::Delete && change.dependencies != *list => {
                    let kept: HashSet<_> = change.dependencies.iter().collect();
                    let list = list.iter().filter(|on| kept.contains(on)).cloned().collect();
                    dependencies.add(address, None, &list);
                }
                // The successor of a kept object is ordered like that of any other replacement.
                Some(change) if change.forgets_replaced() => dependencies.add(address, None, list),
                Some(change) if !touches_object(change) => dependencies.pass_on(address, list),
                _ => dependencies.add(address, None, list),
            }
        }
        // If a resource has lost its records, as in a failed replacement, its block fills the gap.
        for (address, list) in configured_dependencies(plan) {
            dependencies.resources.entry(address.config()).or_insert_with(|| [list.clone()].into());
        }
        dependencies
    }

    /// The dependencies of the instances that are still configured.
    pub(super) fn configured(plan: &'a Plan) -> Self {
        let mut dependencies = Dependencies::default();
        if plan.mode == PlanMode::Destroy {
            // Chains lead through data sources too, and a destroy plan has only their records.
            dependencies = Dependencies::recorded(plan);
            for change in current_changes(plan) {
                dependencies.add(&change.address, None, &change.dependencies);
            }
        } else {
            for (address, list) in configured_dependencies(plan) {
                dependencies.add(address, None, list);
            }
        }
        dependencies
    }

    /// The dependencies that an object's own record names by their present addresses, if the plan
    /// changes or deletes that object.
    pub(super) fn certain(plan: &'a Plan) -> Self {
        let mut dependencies = Dependencies::default();
        for change in current_changes(plan).filter(|change| touches_object(change)) {
            let address = &change.address;
            if let Some(instance) = plan.recorded(address) && let Some(object) = &instance.current
                // An object may have moved into the resource that it depended on.
                && !object.dependencies.contains(&address.config())
            {
                dependencies.objects.insert((address, None), object.dependencies.clone());
            }
        }
        dependencies
    }

    /// The same direct dependencies, without any indirect ones.
    pub(super) fn only_direct(&self) -> Self {
        Dependencies { objects: self.objects.clone(), resources: HashMap::default() }
    }

    /// The lists of a change's object. A deposed object also has that of the current one.
    pub(super) fn for_change(
        &self,
        change: &'a ResourceInstanceChange,
    ) -> impl Iterator<Item = &List> {
        [None]
            .into_iter()
            .chain(change.deposed.as_ref().map(Some))
            .filter_map(move |key| self.objects.get(&(&change.address, key)))
    }

    /// The lists that a dependent of `resource` inherits.
    pub(super) fn behind(&self, resource: &ConfigResource) -> impl Iterator<Item = &List> {
        self.resources.get(resource).into_iter().flatten()
    }

    fn add(&mut self, address: &'a ResourceInstance, key: Option<&'a DeposedKey>, list: &List) {
        self.objects.insert((address, key), list.clone());
        self.pass_on(address, list);
    }

    /// Adds a list for the instance's dependents, but not for its own work.
    fn pass_on(&mut self, address: &ResourceInstance, list: &List) {
        self.resources.entry(address.config()).or_default().insert(list.clone());
    }
}

/// The changes of current objects.
fn current_changes(plan: &Plan) -> impl Iterator<Item = &ResourceInstanceChange> {
    plan.changes.resources.iter().filter(|change| change.deposed.is_none())
}

/// The configured dependencies of each planned instance.
fn configured_dependencies(plan: &Plan) -> impl Iterator<Item = (&ResourceInstance, &List)> {
    let staying = current_changes(plan).filter(|change| !change.after.is_null());
    let read = plan
        .refreshed
        .iter()
        .filter(|(at, _)| at.resource.mode == ResourceMode::Data)
        .filter_map(|(at, instance)| Some((at, &instance.current.as_ref()?.dependencies)));
    read.chain(staying.map(|change| (&change.address, &change.dependencies)))
}

/// Whether a change works on an existing object. Other changes cannot use a former dependency.
fn touches_object(change: &ResourceInstanceChange) -> bool {
    !matches!(change.action, Action::Create | Action::Read | Action::NoOp)
}
