//! Which objects a planning walk reads. [Early reads](super::early_reads) must read no others.

use super::early_reads::{Refresh, Start};
use super::{PlanWalk, removal};
use engine_evaluate::evaluation::Permit;
use engine_evaluate::provider::concurrency::is_cloud_provider;
use engine_model::object::ObjectStatus;
use engine_model::plan::moves::changes_type;
use engine_model::state::InstanceState;
use std::sync::Arc;
use values::address::{ProviderConfigAddress, ResourceInstance, ResourceMode};

/// The refreshes that are certain unless the walk fails.
pub(super) fn certain(walk: &PlanWalk) -> Vec<Refresh> {
    let context = &walk.context;
    // What depends on a deferred change is not read.
    if !walk.options.refresh || context.deferrals.are_allowed() {
        return Vec::new();
    }
    let refreshes = walk.prior.instances.iter().filter_map(|(address, instance)| {
        let object = instance
            .current
            .as_ref()
            .filter(|object| is_cloud_provider(&object.provider.provider))?;
        let may_be_skipped = walk.clean.as_ref().is_some_and(|clean| clean.may_skip(address));
        if may_be_skipped || !walk.plan_graph.targeting.includes(address) {
            return None;
        }
        let provider = removal::provider_of(walk, address, object, None);
        // An expression selects among the instances of a provider block with `for_each`.
        let is_known =
            !provider.has_key() && !context.configuration.has_provider_instances(&provider);
        if is_known { refresh_of(walk, address, &provider) } else { None }
    });
    refreshes.collect()
}

/// Waits for the refresh of a managed instance, and then for a permit to plan it. `None` if the
/// walk is stopping.
pub(super) async fn turn(
    walk: &PlanWalk,
    address: &ResourceInstance,
    provider: &ProviderConfigAddress,
    has_import: bool,
) -> Option<Permit> {
    let objects = |instance: &Arc<InstanceState>| {
        instance.deposed.len() + usize::from(instance.current.is_some())
    };
    let is_imported = has_import
        && walk.prior.instances.get(address).is_none_or(|instance| instance.current.is_none());
    let reads = read_record(walk, address).map_or(0, objects) + usize::from(is_imported);
    walk.early.turn(address, provider, refresh_of(walk, address, provider), reads).await
}

/// The instance's record, if the walk reads its objects.
fn read_record<'w>(
    walk: &'w PlanWalk,
    address: &ResourceInstance,
) -> Option<&'w Arc<InstanceState>> {
    let is_read = walk.options.refresh
        && address.resource.mode == ResourceMode::Managed
        && !walk.rehearsed.refreshed.contains_key(address)
        && !removal::is_forgotten_unread(walk, address);
    if is_read { walk.prior.instances.get(address) } else { None }
}

/// The refresh of the current object, if its record is all that it needs.
fn refresh_of(
    walk: &PlanWalk,
    address: &ResourceInstance,
    provider: &ProviderConfigAddress,
) -> Option<Refresh> {
    let instance = read_record(walk, address)?;
    let origin = walk.moves.origin(address);
    let is_converted =
        origin.is_some_and(|origin| changes_type(origin, instance, address, provider));
    if is_converted || instance.current.as_ref()?.status == ObjectStatus::Incomplete {
        return None;
    }
    Refresh::new(address, provider, || Start::Recorded(instance.clone()))
}
