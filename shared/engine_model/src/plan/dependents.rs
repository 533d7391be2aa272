//! Decides which recorded dependencies may refer to an instance that a plan deletes or renames.
//!
//! A dependency names a resource in all instances of its module. But a reference stays within the
//! module instances that both of its ends are in, unless the module is
//! [self-referring](SelfReferringModules).

use crate::hashing::{HashMap, HashSet};
use crate::plan::changes::{Action, ResourceInstanceChange};
use crate::state::{InstanceState, State};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use values::address::{ConfigResource, ModulePath, ModuleStep, ResourceInstance, ResourceMode};

/// Modules with `count` or `for_each` whose arguments come from their own outputs, so that one
/// instance may refer to another.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(transparent)]
pub struct SelfReferringModules(BTreeSet<String>);

impl SelfReferringModules {
    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub fn include(&mut self, others: &SelfReferringModules) {
        self.0.extend(others.0.iter().cloned());
    }

    /// The number of modules on a path before the first self-referring one.
    pub fn depth_of_first(&self, path: &ModulePath) -> usize {
        let is_one =
            |depth: &usize| self.0.contains(&ModulePath(path.0[..=*depth].into()).to_string());
        (0..path.0.len()).find(is_one).unwrap_or(path.0.len())
    }
}

impl<'a> FromIterator<&'a ModulePath> for SelfReferringModules {
    fn from_iter<I: IntoIterator<Item = &'a ModulePath>>(paths: I) -> SelfReferringModules {
        SelfReferringModules(paths.into_iter().map(ToString::to_string).collect())
    }
}

/// The instances that these changes delete or replace. One that also moves is listed under both
/// addresses, because a dependent may know either.
pub fn deleted_instances(
    changes: &[ResourceInstanceChange],
) -> impl Iterator<Item = &ResourceInstance> {
    let deleting = changes.iter().filter(|change| {
        change.deposed.is_none() && (change.action == Action::Delete || change.action.is_replace())
    });

    deleting.flat_map(|change| change.previous_address.iter().chain([&change.address]))
}

/// The direct and indirect recorded dependencies of the selected managed instances.
pub fn recorded_behind(
    state: &State,
    is_selected: impl Fn(&ResourceInstance, &InstanceState) -> bool,
) -> BTreeSet<&ConfigResource> {
    let mut pending = Vec::new();
    let mut behind = HashMap::<_, Vec<_>>::default();
    for (address, instance) in &state.instances {
        let dependencies = instance
            .current
            .iter()
            .chain(instance.deposed.values())
            .flat_map(|object| object.dependencies.iter());
        if address.resource.mode == ResourceMode::Managed && is_selected(address, instance) {
            pending.extend(dependencies);
        } else {
            behind.entry(address.config()).or_default().extend(dependencies);
        }
    }
    let mut dependents = BTreeSet::new();
    while let Some(resource) = pending.pop() {
        dependents.insert(resource);
        pending.extend(behind.remove(resource).unwrap_or_default());
    }
    dependents
}

/// Instances that are deleted or moved away, by resource.
pub struct Leaving<'a>(HashMap<ConfigResource, VacatedModules<'a>>);

struct VacatedModules<'a> {
    /// The number of leading modules on the resource's path whose instances cannot reference each
    /// other.
    isolated: usize,
    /// The module instances that the resource leaves, and their ancestors.
    modules: HashSet<&'a [ModuleStep]>,
}

impl<'a> Leaving<'a> {
    pub fn new(
        addresses: impl Iterator<Item = &'a ResourceInstance>,
        self_referring: &SelfReferringModules,
    ) -> Leaving<'a> {
        let mut by_resource = HashMap::<ConfigResource, VacatedModules<'a>>::default();
        for address in addresses {
            let places =
                by_resource.entry(address.config()).or_insert_with_key(|resource| VacatedModules {
                    isolated: self_referring.depth_of_first(&resource.module),
                    modules: HashSet::default(),
                });
            places.modules.extend((0..=places.isolated).map(|depth| &address.module.0[..depth]));
        }
        Leaving(by_resource)
    }

    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Whether a dependency of an instance may refer to one of these instances.
    pub fn may_refer_to(&self, dependent: &ResourceInstance, dependency: &ConfigResource) -> bool {
        self.0.get(dependency).is_some_and(|places| {
            let shared = dependent
                .module
                .0
                .iter()
                .zip(dependency.module.0.iter())
                .take(places.isolated)
                .take_while(|(step, name)| step.name == **name)
                .count();
            places.modules.contains(&dependent.module.0[..shared])
        })
    }

    /// The first of these recorded dependencies that may refer to one of the deleted or moved
    /// instances.
    pub fn first_referring(
        &self,
        dependent: &ResourceInstance,
        dependencies: &[String],
    ) -> Option<ConfigResource> {
        if self.is_empty() {
            return None;
        }
        dependencies
            .iter()
            .filter_map(|name| name.parse().ok())
            .find(|dependency| self.may_refer_to(dependent, dependency))
    }
}
