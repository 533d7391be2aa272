//! The value that expressions saw for each instance during planning.

use engine_evaluate::evaluation::{Expansion, Working};
use engine_model::hashing::HashMap;
use engine_model::plan::{Plan, PlanMode};
use language::module::Repetition;
use std::collections::BTreeMap;
use values::Value;
use values::address::{AbsoluteResource, InstanceKey, ResourceInstance};

/// Planned values by resource. An instance that changes has its value after the change, except in a
/// destroy plan.
pub struct PlannedValues(HashMap<AbsoluteResource, BTreeMap<InstanceKey, Value>>);

impl PlannedValues {
    pub fn from_plan(plan: &Plan) -> PlannedValues {
        let mut values = HashMap::<_, BTreeMap<_, _>>::default();
        for (address, instance) in &plan.refreshed {
            if let Some(object) = &instance.current {
                let instances = values.entry(address.containing()).or_default();
                instances.insert(address.key.clone(), object.value.clone());
            }
        }
        if plan.mode != PlanMode::Normal {
            return PlannedValues(values);
        }
        for change in plan.changes.resources.iter().filter(|change| change.deposed.is_none()) {
            let instances = values.entry(change.address.containing()).or_default();
            if change.after.is_null() {
                instances.remove(&change.address.key);
            } else {
                instances.insert(change.address.key.clone(), change.after.clone());
            }
        }
        PlannedValues(values)
    }

    pub(crate) fn get(&self, address: &ResourceInstance) -> Option<&Value> {
        self.0.get(&address.containing())?.get(&address.key)
    }

    pub(crate) fn instances(
        &self,
        resource: &AbsoluteResource,
    ) -> impl Iterator<Item = (ResourceInstance, &Value)> {
        self.0
            .get(resource)
            .into_iter()
            .flatten()
            .map(|(key, value)| (resource.instance(key.clone()), value))
    }

    /// Gives a resource its planned instances without evaluating anything. `newer` overrides
    /// planned values.
    pub fn restore(
        &self,
        working: &Working,
        resource: &AbsoluteResource,
        repetition: &Repetition,
        newer: impl Fn(&ResourceInstance) -> Option<Value>,
    ) {
        let mut keys = Vec::new();
        for (address, planned) in self.instances(resource) {
            working.set_instance(&address, newer(&address).unwrap_or_else(|| planned.clone()));
            keys.push(address.key);
        }
        let expansion = Expansion::unknown(repetition).with_keys(keys.into_iter());
        working.set_expansion(resource.clone(), expansion);
        working.finish_resource(resource);
    }
}
