//! Resolves an address to an instance, or suggests a similar one.

use super::plan_index::PlanIndex;
use super::{Unexplained, is_whole};
use engine_model::plan::changes::Action;
use language::syntax::suggest;
use std::collections::BTreeSet;
use values::address::ResourceInstance;

/// How many instances are listed if an address is ambiguous.
const NAMED: usize = 8;

/// Resolves an address to an instance. An address without a key may refer to a resource's only
/// instance, or to a declared resource that has none.
pub(super) fn resolve(
    index: &PlanIndex<'_>,
    address: &ResourceInstance,
) -> Result<ResourceInstance, Unexplained> {
    let known_instances = instances(index);
    if known_instances.contains(address) {
        return Ok(address.clone());
    }
    let declared = index.block(&address.config()).is_some();
    let siblings: Vec<_> = known_instances
        .iter()
        .filter(|instance| instance.containing() == address.containing())
        .collect();
    match siblings.as_slice() {
        [] if declared && is_whole(address) => Ok(address.clone()),
        [only] if is_whole(address) => Ok((*only).clone()),
        [_, ..] if is_whole(address) => {
            let changes = |address: &&&ResourceInstance| {
                index.change(address).is_none_or(|change| change.action == Action::NoOp)
            };
            let mut sorted = siblings.clone();
            sorted.sort_by_key(|address| changes(&address));
            Err(Unexplained::Several {
                address: address.to_string(),
                count: sorted.len(),
                instances: sorted.iter().take(NAMED).map(ToString::to_string).collect(),
            })
        }
        _ => Err(match moved_to(index, address) {
            Some(to) => Unexplained::Moved { address: address.to_string(), to: to.to_string() },
            None => Unexplained::Unknown {
                address: address.to_string(),
                suggestion: suggestion(index, address, &known_instances),
            },
        }),
    }
}

/// The address that the object recorded at `address` moves to.
fn moved_to<'a>(index: &PlanIndex<'a>, address: &ResourceInstance) -> Option<&'a ResourceInstance> {
    index.saved.plan.moves.iter().find(|(_, from)| *from == address).map(|(to, _)| to)
}

/// Every instance that the plan or the records know.
fn instances(index: &PlanIndex<'_>) -> BTreeSet<ResourceInstance> {
    let plan = &index.saved.plan;
    let planned = plan.changes.resources.iter().map(|change| &change.address);
    let drifted = plan.drift.iter().map(|change| &change.address);
    let recorded = plan.prior.instances.keys();
    planned.chain(drifted).chain(recorded).chain(plan.refreshed.keys()).cloned().collect()
}

fn suggestion(
    index: &PlanIndex<'_>,
    address: &ResourceInstance,
    known_instances: &BTreeSet<ResourceInstance>,
) -> Option<String> {
    let declared = index.configuration.modules().flat_map(|node| {
        node.module.resources.keys().map(|resource| resource.in_module(&node.path).to_string())
    });
    let names: Vec<String> =
        known_instances.iter().map(ToString::to_string).chain(declared).collect();
    let address_text = address.to_string();
    // The type and name may be right, with a key or module missing.
    let alike = known_instances.iter().find(|instance| instance.resource == address.resource);
    let near = suggest(&address_text, names.iter().map(String::as_str)).map(str::to_owned);
    near.or_else(|| alike.map(ToString::to_string))
}
