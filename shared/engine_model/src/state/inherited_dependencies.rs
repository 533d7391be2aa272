//! Keeps the indirect dependencies of objects that are out of date.
//!
//! A record lists direct dependencies, and indirect ones follow from the records in between. If one
//! of those drops a dependency or is removed, an object that was not updated with it may still use
//! that dependency. The object then inherits it.

use super::{InstanceState, State};
use crate::hashing::{HashMap, HashSet};
use crate::object::StoredObject;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use values::address::{ConfigResource, ResourceInstance, ResourceMode};

/// New contents of records. An empty one removes its record.
pub type Records<'a> = BTreeMap<&'a ResourceInstance, InstanceState>;

type List = Arc<[ConfigResource]>;

/// The records that inherit dependencies if `changed` is written over `before`. `is_up_to_date`
/// says whether an instance's current object matches its configuration afterwards.
pub fn heirs<'a>(
    before: &'a State,
    changed: &Records<'_>,
    is_up_to_date: impl Fn(&ResourceInstance) -> bool,
) -> Records<'a> {
    let mut heirs = Records::new();
    let keeps_lists = changed.iter().all(|(address, now)| {
        before.instances.get(*address).is_none_or(|old| lists(old).eq(lists(now)))
    });
    if keeps_lists {
        return heirs;
    }
    let mut resources = Resources::default();
    let mut outdated = Vec::new();
    for (address, old) in &before.instances {
        let now = changed.get(address).unwrap_or(&**old);
        let is_outdated = address.resource.mode == ResourceMode::Managed && !is_up_to_date(address);
        let resource = resources.entry(address.config()).or_default();
        resource.before.extend(lists(old).flat_map(|list| list.iter()));
        resource.after.extend(lists(now).flat_map(|list| list.iter()));
        resource.remains |= lists(now).next().is_some();
        resource.may_lose |= !is_outdated || !lists(old).eq(lists(now));
        if is_outdated || !now.deposed.is_empty() {
            outdated.push((address, now, is_outdated));
        }
    }
    let mut losses = Losses::from_resources(&resources);
    for (address, now, includes_current) in outdated {
        let mut heir = now.clone();
        if includes_current && let Some(object) = &mut heir.current {
            losses.add_to(object, &address.config());
        }
        for object in heir.deposed.values_mut() {
            losses.add_to(object, &address.config());
        }
        if !lists(&heir).eq(lists(now)) {
            heirs.insert(address, heir);
        }
    }
    heirs
}

fn lists(instance: &InstanceState) -> impl Iterator<Item = &List> {
    instance.current.iter().chain(instance.deposed.values()).map(|object| &object.dependencies)
}

/// The dependencies of all objects of a resource.
#[derive(Default)]
struct Resource<'a> {
    before: BTreeSet<&'a ConfigResource>,
    after: BTreeSet<&'a ConfigResource>,
    /// Whether it still has a record.
    remains: bool,
    /// False if all its objects keep their lists and inherit, so that its dependents need not.
    may_lose: bool,
}

type Resources<'a> = HashMap<ConfigResource, Resource<'a>>;

/// Finds the dependencies that are dropped behind a list.
struct Losses<'a> {
    resources: &'a Resources<'a>,
    /// The resources at which a chain to a dropped dependency starts. No others are searched.
    affected: HashSet<&'a ConfigResource>,
    /// The result for each list, which the instances of a resource share.
    known: HashMap<List, BTreeSet<&'a ConfigResource>>,
}

impl<'a> Losses<'a> {
    fn from_resources(resources: &'a Resources<'a>) -> Self {
        let mut dependents = HashMap::<&ConfigResource, Vec<&ConfigResource>>::default();
        let mut pending = Vec::new();
        let mut affected = HashSet::default();
        for (name, resource) in resources.iter().filter(|(_, resource)| resource.may_lose) {
            for &dependency in &resource.before {
                dependents.entry(dependency).or_default().push(name);
            }
            if !resource.before.is_subset(&resource.after) {
                pending.push(name);
            }
        }
        while let Some(name) = pending.pop() {
            affected.insert(name);
            pending.extend(dependents.remove(name).unwrap_or_default());
        }
        Losses { resources, affected, known: HashMap::default() }
    }

    fn add_to(&mut self, object: &mut StoredObject, own_resource: &ConfigResource) {
        let resources = self.resources;
        let affected = &self.affected;
        let lost = self.known.entry(object.dependencies.clone()).or_insert_with(|| {
            let mut pending: Vec<&ConfigResource> = object.dependencies.iter().collect();
            let mut seen = BTreeSet::new();
            let mut lost = BTreeSet::<&'a ConfigResource>::new();
            while let Some(name) = pending.pop() {
                if affected.contains(name)
                    && seen.insert(name)
                    && let Some(resource) = resources.get(name)
                {
                    lost.extend(resource.before.difference(&resource.after).copied());
                    pending.extend(resource.before.iter().copied());
                }
            }
            lost.retain(|name| resources.get(*name).is_some_and(|resource| resource.remains));
            lost
        });
        let mut dependencies: BTreeSet<&ConfigResource> = object.dependencies.iter().collect();
        let listed = dependencies.len();
        dependencies.extend(lost.iter().copied().filter(|name| *name != own_resource));
        if dependencies.len() > listed {
            object.dependencies = dependencies.into_iter().cloned().collect();
        }
    }
}
