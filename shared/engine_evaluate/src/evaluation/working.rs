//! The results of a walk so far: the values of variables, locals, outputs and resources by module
//! instance, and the expansions of modules and resources.

use super::expansion::{Expansion, RepetitionData};
use engine_model::hashing::HashMap;
use engine_model::locking::{read, write};
use engine_model::object::terraform_data::{self, NullStore, configures_store, without_null_store};
use language::module::Configuration;
use std::collections::BTreeMap;
use std::sync::{Arc, RwLock};
use values::address::{
    AbsoluteAction, AbsoluteResource, InstanceKey, ModuleInstance, ModulePath, ResourceInstance,
    ResourceMode,
};
use values::{Value, withheld};

/// Results of vertices, written once by each and read by those that depend on it.
#[derive(Default)]
pub struct Working {
    configuration: Option<Arc<Configuration>>,
    /// Set from the records that the walk, or its plan, starts from.
    pub null_store: NullStore,
    named: RwLock<HashMap<(ModuleInstance, Named), Value>>,
    modules: RwLock<HashMap<ModulePath, Arc<Vec<ModuleInstance>>>>,
    calls: RwLock<HashMap<ModuleInstance, CallExpansions>>,
    call_values: RwLock<HashMap<(ModuleInstance, Arc<str>), Value>>,
    expansions: RwLock<HashMap<AbsoluteResource, Arc<Expansion>>>,
    action_expansions: RwLock<HashMap<AbsoluteAction, Arc<Expansion>>>,
    resources: RwLock<HashMap<AbsoluteResource, Value>>,
    instances: RwLock<HashMap<ResourceInstance, Value>>,
    kept: RwLock<HashMap<AbsoluteResource, Vec<InstanceKey>>>,
}

/// The expansions of the module calls in one module instance, by call name.
type CallExpansions = HashMap<Arc<str>, Arc<Expansion>>;

/// A named value of a module.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub enum Named {
    Variable(Arc<str>),
    Local(Arc<str>),
    Output(Arc<str>),
}

/// Only expressions see the dummies of withheld outputs. A plan's reads keep the placeholders,
/// because they are compared with a later result of the data source.
fn for_expressions(resource: &AbsoluteResource, instance: &Value, hides_store: bool) -> Value {
    match resource.resource.mode {
        ResourceMode::Managed if hides_store => without_null_store(instance),
        ResourceMode::Managed => instance.clone(),
        _ => withheld::mark(instance.clone()),
    }
}

impl Working {
    /// Starts with only the root module instance.
    pub fn new(configuration: Arc<Configuration>) -> Working {
        let working = Working { configuration: Some(configuration), ..Working::default() };
        write(&working.modules).insert(ModulePath::root(), Arc::new(vec![ModuleInstance::root()]));
        working
    }

    /// Whether this is a `terraform_data` whose whole objects lack the attribute `store`.
    pub(super) fn hides_store(&self, resource: &AbsoluteResource) -> bool {
        let Some(configuration) = &self.configuration else { return false };
        self.null_store == NullStore::Omitted
            && &*resource.resource.ty == terraform_data::TYPE
            && !configuration.resource(&resource.config()).is_some_and(configures_store)
    }

    pub(crate) fn set_named(&self, module: &ModuleInstance, name: Named, value: Value) {
        write(&self.named).insert((module.clone(), name), value);
    }
    pub fn named(&self, module: &ModuleInstance, name: Named) -> Option<Value> {
        read(&self.named).get(&(module.clone(), name)).cloned()
    }

    /// Instances of a module; none before its call was expanded.
    pub fn module_instances(&self, path: &ModulePath) -> Arc<Vec<ModuleInstance>> {
        read(&self.modules).get(path).cloned().unwrap_or_default()
    }
    /// Whether it is known which instances a module has.
    pub(crate) fn has_expanded(&self, path: &ModulePath) -> bool {
        read(&self.modules).contains_key(path)
    }
    /// Sets the expansion of a call in one instance of the calling module.
    pub(crate) fn set_call(&self, parent: &ModuleInstance, name: &Arc<str>, expansion: Expansion) {
        write(&self.calls)
            .entry(parent.clone())
            .or_default()
            .insert(name.clone(), Arc::new(expansion));
    }
    pub fn call(&self, parent: &ModuleInstance, name: &str) -> Option<Arc<Expansion>> {
        read(&self.calls).get(parent)?.get(name).cloned()
    }
    /// Sets all instances of a module, once its call is expanded in every instance of its caller.
    pub(crate) fn set_module_instances(&self, path: ModulePath, instances: Vec<ModuleInstance>) {
        write(&self.modules).insert(path, Arc::new(instances));
    }
    /// Whether a module instance exists: every call on its path has the instance's key.
    pub fn has_module(&self, module: &ModuleInstance) -> bool {
        let calls = read(&self.calls);
        let mut parent = ModuleInstance::root();
        for step in module.0.iter() {
            let expansion = calls.get(&parent).and_then(|names| names.get(&step.name));
            if !expansion.is_some_and(|expansion| expansion.contains(&step.key)) {
                return false;
            }
            parent = parent.child(step.name.clone(), step.key.clone());
        }
        true
    }
    /// The values of `count` and `each` in the arguments of the call that made this instance.
    pub fn call_data(&self, module: &ModuleInstance) -> RepetitionData {
        let (Some(step), Some(parent)) = (module.0.last(), module.parent()) else {
            return RepetitionData::default();
        };
        match self.call(&parent, &step.name) {
            Some(expansion) => expansion.data(&step.key),
            None => RepetitionData::default(),
        }
    }

    pub(crate) fn set_action_expansion(&self, action: AbsoluteAction, expansion: Expansion) {
        write(&self.action_expansions).insert(action, Arc::new(expansion));
    }
    pub fn action_expansion(&self, action: &AbsoluteAction) -> Option<Arc<Expansion>> {
        read(&self.action_expansions).get(action).cloned()
    }

    /// The cached value of a module call, if all its outputs are evaluated.
    pub(crate) fn call_value(&self, parent: &ModuleInstance, name: &Arc<str>) -> Option<Value> {
        read(&self.call_values).get(&(parent.clone(), name.clone())).cloned()
    }
    pub(crate) fn set_call_value(&self, parent: &ModuleInstance, name: &Arc<str>, value: Value) {
        write(&self.call_values).insert((parent.clone(), name.clone()), value);
    }

    pub fn set_expansion(&self, resource: AbsoluteResource, expansion: Expansion) {
        write(&self.expansions).insert(resource, Arc::new(expansion));
    }
    pub fn expansion(&self, resource: &AbsoluteResource) -> Option<Arc<Expansion>> {
        read(&self.expansions).get(resource).cloned()
    }
    /// Sets the value that expressions see for one instance.
    pub fn set_instance(&self, address: &ResourceInstance, value: Value) {
        write(&self.instances).insert(address.clone(), value);
    }
    /// Like `set_instance`, for an instance that stays visible even if its resource no longer
    /// expands to it.
    pub fn keep_instance(&self, address: &ResourceInstance, value: Value) {
        write(&self.kept).entry(address.containing()).or_default().push(address.key.clone());
        self.set_instance(address, value);
    }
    pub fn instance(&self, address: &ResourceInstance) -> Option<Value> {
        read(&self.instances).get(address).cloned()
    }
    /// Combines a resource's instances into one cached value, so that references are cheap.
    /// Instances without a value are left out.
    pub fn finish_resource(&self, resource: &AbsoluteResource) {
        let Some(expansion) = self
            .expansion(resource)
            .filter(|expansion| !matches!(**expansion, Expansion::Unknown(_)))
        else {
            return;
        };
        let kept = read(&self.kept).get(resource).cloned().unwrap_or_default();
        let hides_store = self.hides_store(resource);
        let value = {
            let instances = read(&self.instances);
            let value = |key: &InstanceKey| instances.get(&resource.instance(key.clone()));
            let keys = expansion.keys().into_iter().chain(kept).filter(|key| value(key).is_some());
            expansion.with_keys(keys).collect(|key| {
                value(key).map_or_else(Value::dynamic, |instance| {
                    for_expressions(resource, instance, hides_store)
                })
            })
        };
        self.set_resource(resource.clone(), value);
    }
    /// Like `finish_resource`, but derives each resource's expansion from the given instances.
    pub fn finish_instances<'a>(&self, instances: impl IntoIterator<Item = &'a ResourceInstance>) {
        let mut keys = BTreeMap::<AbsoluteResource, Vec<InstanceKey>>::new();
        for address in instances {
            keys.entry(address.containing()).or_default().push(address.key.clone());
        }
        for (resource, keys) in keys {
            self.set_expansion(resource.clone(), Expansion::from_keys(keys));
            self.finish_resource(&resource);
        }
    }
    pub fn set_resource(&self, resource: AbsoluteResource, value: Value) {
        write(&self.resources).insert(resource, value);
    }
    /// A partial value of an unfinished resource, valid only for a reference to the instance with
    /// this key.
    pub(crate) fn resource_at(
        &self,
        resource: &AbsoluteResource,
        key: InstanceKey,
    ) -> Option<Value> {
        let expansion = self.expansion(resource)?;
        if !expansion.contains(&key) {
            return Some(expansion.collect(|_| Value::dynamic()));
        }
        let instance = self.instance(&resource.instance(key.clone()))?;
        let instance = for_expressions(resource, &instance, self.hides_store(resource));
        Some(match key {
            InstanceKey::None => instance,
            InstanceKey::String(key) => Value::object([(key, instance)]),
            InstanceKey::Int(index) => {
                let before = (0..index).map(|_| Value::dynamic());
                Value::tuple(before.chain([instance]).collect::<Vec<_>>())
            }
        })
    }
    /// The value of all instances of a resource.
    pub fn resource(&self, resource: &AbsoluteResource) -> Option<Value> {
        read(&self.resources).get(resource).cloned()
    }
}
