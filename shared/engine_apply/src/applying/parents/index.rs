//! Finds the objects that a changed resource names in its arguments.

use engine_model::hashing::{HashMap, HashSet};
use engine_model::object::StoredObject;
use engine_model::plan::Plan;
use engine_model::plan::changes::ResourceInstanceChange;
use engine_model::state::State;
use engine_model::stored_json::StoredJson;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use values::Value;
use values::address::{
    ConfigResource, ModuleInstance, ProviderAddress, ResourceInstance, ResourceMode,
};

/// The attributes that identify an object even for a resource that does not depend on it.
const IDENTIFIERS: [&str; 2] = ["id", "arn"];

/// Objects that join another without naming it: the child's type, the parent's type, and the
/// attribute that they share.
const IMPLICIT: [(&str, &str, &str); 1] = [("aws_subnet", "aws_default_network_acl", "vpc_id")];

/// A resource whose object is created, updated or deleted.
pub(in crate::applying) struct Child {
    address: ResourceInstance,
    provider: ProviderAddress,
    dependencies: Arc<[ConfigResource]>,
    /// The strings in its arguments.
    strings: BTreeSet<String>,
}

impl Child {
    /// `arguments` has its old and new arguments, as far as they exist.
    pub(super) fn new(change: &ResourceInstanceChange, arguments: &[Value]) -> Child {
        let arguments: Vec<_> = arguments.iter().map(Value::unmark_deep).collect();
        let members = arguments.iter().filter_map(Value::as_map).flatten();
        // The legacy SDK declares every `id` as an argument, and a shared `region` would make every
        // dependency a parent.
        let members = members.filter(|(name, _)| !["id", "region"].contains(&&***name));
        let mut open: Vec<Value> = members.map(|(_, value)| value.clone()).collect();
        let mut strings = BTreeSet::new();
        while let Some(value) = open.pop() {
            strings.extend(value.as_str().map(str::to_owned));
            value.for_each_child(|_, child| open.push(child.clone()));
        }
        Child {
            address: change.address.clone(),
            provider: change.provider.provider.clone(),
            dependencies: change.dependencies.clone(),
            strings,
        }
    }
}

/// The instances of a resource in one module instance, or in all.
type Scope = (ConfigResource, Option<ModuleInstance>);

/// The recorded objects, by the strings in their top-level attributes.
#[derive(Default)]
pub(super) struct Index {
    /// The resources that the plan's changes depend on.
    dependencies: HashSet<ConfigResource>,
    /// For each of those, the instance that has a string. `None` if several have it.
    by_value: HashMap<Scope, HashMap<String, Option<ResourceInstance>>>,
    /// For each ID or ARN, the instance of each type that has it. `None` if several have it, as
    /// permissions may share a statement ID.
    by_identifier: HashMap<String, BTreeMap<String, Option<ResourceInstance>>>,
    /// By the child's type and the shared value.
    implicit: HashMap<(&'static str, String), ResourceInstance>,
    /// The provider and the dependencies of each object.
    objects: HashMap<ResourceInstance, (ProviderAddress, Arc<[ConfigResource]>)>,
}

impl Index {
    pub(super) fn new(plan: &Plan, records: &State) -> Index {
        let dependencies =
            plan.effective_changes().flat_map(|change| change.dependencies.iter().cloned());
        let mut index = Index { dependencies: dependencies.collect(), ..Index::default() };
        for (address, instance) in &records.instances {
            if let Some(object) = &instance.current {
                index.add(address, object);
            }
        }
        index
    }

    pub(super) fn add(&mut self, address: &ResourceInstance, object: &StoredObject) {
        if address.resource.mode != ResourceMode::Managed {
            return;
        }
        let attributes: BTreeMap<String, StoredJson> =
            serde_json::from_str(&object.attributes).unwrap_or_default();
        let string = |name: &str| attributes.get(name)?.0.as_str().filter(|text| !text.is_empty());
        for identifier in IDENTIFIERS.into_iter().filter_map(string) {
            let holders = self.by_identifier.entry(identifier.into()).or_default();
            let ty = address.resource.ty.to_string();
            let holder = holders.entry(ty).or_insert_with(|| Some(address.clone()));
            holder.take_if(|holder| holder != address);
        }
        for (child, parent, shared) in IMPLICIT {
            if parent == &*address.resource.ty
                && let Some(value) = string(shared)
            {
                self.implicit.insert((child, value.into()), address.clone());
            }
        }
        if self.dependencies.contains(&address.config()) {
            for module in [None, Some(address.module.clone())] {
                let parents_by_value = self.by_value.entry((address.config(), module)).or_default();
                for value in attributes.keys().filter_map(|name| string(name)) {
                    let holder = parents_by_value
                        .entry(value.into())
                        .or_insert_with(|| Some(address.clone()));
                    holder.take_if(|holder| holder != address);
                }
            }
        }
        let facts = (object.provider.provider.clone(), object.dependencies.clone());
        self.objects.insert(address.clone(), facts);
    }

    /// The objects of the child's provider that it names: a dependency by any attribute, and
    /// another object by its ID or ARN.
    pub(super) fn parents_of(&self, child: &Child) -> BTreeSet<ResourceInstance> {
        let modules = [None, Some(child.address.module.clone())];
        let dependencies: Vec<_> = child
            .dependencies
            .iter()
            .flat_map(|on| modules.clone().map(|module| (on.clone(), module)))
            .filter_map(|scope| self.by_value.get(&scope))
            .collect();
        let implicit = IMPLICIT.iter().find(|(ty, ..)| *ty == &*child.address.resource.ty);
        let own_resource = child.address.config();
        let is_parent = |address: &&ResourceInstance| {
            self.objects.get(*address).is_some_and(|(provider, dependencies)| {
                provider.ty == child.provider.ty
                    && **address != child.address
                    && !dependencies.contains(&own_resource)
            })
        };
        let mut parents = BTreeSet::new();
        for string in &child.strings {
            let mut named_parents: Vec<_> = dependencies
                .iter()
                .filter_map(|by_value| by_value.get(string)?.as_ref())
                .filter(is_parent)
                .collect();
            if named_parents.is_empty() {
                let holders = self.by_identifier.get(string).into_iter().flat_map(BTreeMap::values);
                named_parents.extend(holders.flatten().filter(is_parent));
            }
            named_parents
                .extend(implicit.and_then(|(ty, ..)| self.implicit.get(&(*ty, string.clone()))));
            parents.extend(named_parents.into_iter().cloned());
        }
        parents
    }
}
