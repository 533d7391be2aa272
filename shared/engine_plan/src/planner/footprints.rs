//! Works out which prefixes a plan's changes vacate, and which objects they use.

use super::mentions::Mentions;
use super::moves::former_addresses;
use engine_evaluate::evaluation::EvalContext;
use engine_model::address_prefix::AddressPrefix;
use engine_model::plan::Plan;
use engine_model::record_format::body::fields::Footprint;
use language::module::Repetition;
use std::collections::BTreeMap;
use values::address::{InstanceKey, ModuleInstance, ResourceInstance, ResourceMode};

/// The footprints of the plan's changes by address, without their keys.
pub(super) fn for_changes(
    context: &EvalContext,
    plan: &Plan,
    mentions: &Mentions<'_>,
) -> BTreeMap<String, Footprint> {
    let mut footprints = BTreeMap::<&ResourceInstance, Footprint>::new();
    let mut arriving = Vec::new();
    let mut leaving = Vec::from_iter(plan.moves.values());
    let current = plan.effective_changes().filter(|change| change.deposed.is_none());
    for change in current.filter(|change| change.address.resource.mode == ResourceMode::Managed) {
        let address = &change.address;
        if change.after.is_null() {
            leaving.push(address);
            continue;
        }
        if !plan.previous.instances.contains_key(address) {
            arriving.push(address);
        }
        let mut used = mentions.in_values(mentions.arguments(address, &change.after));
        used.retain(|other| {
            *other != address && change.dependencies.binary_search(&other.config()).is_err()
        });
        footprints.entry(address).or_default().uses =
            used.into_iter().map(AddressPrefix::instance).collect();
    }
    for address in leaving {
        footprints.entry(address).or_default().vacates = undeclared(context, address);
    }
    for (address, former) in
        arriving.iter().zip(former_addresses(&context.configuration, &arriving))
    {
        let prefixes = former.iter().filter_map(|former| undeclared(context, former));
        footprints.entry(address).or_default().renamed_from = prefixes.collect();
    }
    footprints.retain(|_, footprint| *footprint != Footprint::default());
    footprints.into_iter().map(|(address, footprint)| (address.to_string(), footprint)).collect()
}

/// The outermost block or module instance around an address that the configuration lacks.
fn undeclared(context: &EvalContext, address: &ResourceInstance) -> Option<AddressPrefix> {
    let mut parent = ModuleInstance::root();
    for step in address.module.0.iter() {
        let node = context.node(&parent.path())?;
        let module = parent.child(step.name.clone(), step.key.clone());
        let call = node.module.module_calls.get(&step.name);
        if !call.is_some_and(|call| can_have(&call.repetition, &step.key)) {
            return Some(AddressPrefix::module_block(&module));
        }
        if context
            .working
            .call(&parent, &step.name)
            .is_some_and(|expansion| !expansion.contains(&step.key))
        {
            return Some(AddressPrefix::module(&module));
        }
        parent = module;
    }
    let block = context.configuration.resource(&address.config());
    let is_declared = block.is_some_and(|block| can_have(&block.repetition, &address.key));
    (!is_declared).then(|| AddressPrefix::block(address))
}

fn can_have(repetition: &Repetition, key: &InstanceKey) -> bool {
    matches!(
        (repetition, key),
        (Repetition::Count(_), InstanceKey::Int(_))
            | (Repetition::ForEach(_), InstanceKey::String(_))
            | (Repetition::Single | Repetition::Enabled(_), InstanceKey::None)
    )
}
