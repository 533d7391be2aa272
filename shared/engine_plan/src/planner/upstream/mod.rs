//! Plans with the [planned outputs](engine_model::planned_upstream) of other estates.
//!
//! The plan after their applies will know all those outputs, and will not be allowed to defer. So a
//! block is deferred here only if its obstacle comes from a changed output. Any other obstacle is
//! the same error as in that later plan.

mod influence;
mod obstacles;
mod undefined;

pub(super) use influence::Influences;
pub(super) use undefined::report_undefined_outputs;

use super::PlanWalk;
use super::read_set::Sources;
use engine_evaluate::evaluation::deferrals::Obstacle;
use engine_evaluate::evaluation::evaluating;
use engine_evaluate::graph::Walked;
use engine_evaluate::graph::vertex::Vertex;
use engine_model::plan::changes::ResourceInstanceChange;
use engine_model::plan::deferral::DeferralReason;
use engine_model::planned_upstream::StateSelector;
use engine_model::record_format::key::EstateName;
use influence::Influence;
use language::diagnostics::Diagnostic;
use std::collections::BTreeSet;
use std::sync::Arc;
use values::Value;
use values::address::ResourceInstance;

/// Runs the visit of a vertex, unless it needs an output that is not known yet.
pub(super) async fn around(
    walk: Arc<PlanWalk>,
    vertex: Vertex,
    visit: impl Future<Output = Walked>,
) -> Walked {
    let own_walk = walk.clone();
    let own_vertex = vertex.clone();
    let needs = evaluating(move || obstacles::needs(&own_walk, &own_vertex)).await;
    let deferrals = &walk.context.deferrals;
    if !needs.influence.awaited.is_empty() {
        deferrals.wait_for(needs.influence.awaited, Obstacle::Vertex(vertex), needs.reason);
        return Walked::Failed;
    }
    let walked = visit.await;
    match &vertex {
        Vertex::Resource(resource) => walk.influences.record_resource(&walk, resource),
        // The output may name a role or a server that does not exist yet.
        Vertex::Provider(address)
            if walked == Walked::Failed && !needs.influence.changed.is_empty() =>
        {
            walk.influences.excuse(address);
            deferrals.wait_for(
                needs.influence.changed,
                Obstacle::Vertex(vertex.clone()),
                needs.reason,
            );
        }
        _ => {}
    }
    walked
}

/// Notes a data source that may have returned planned outputs. Returns whether it is deferred,
/// because its estate could not be planned at all.
pub(super) fn defers_result(walk: &PlanWalk, address: &ResourceInstance, config: &Value) -> bool {
    let change = walk.context.deferrals.upstream.as_ref().and_then(|upstream| {
        upstream.change_of(&StateSelector::from_data_source(&address.resource, config)?)
    });
    let Some(change) = change else { return false };
    if change.outputs.is_some() {
        walk.influences.record_state(address, change);
        return false;
    }
    defers_instance(walk, address, [change.estate.clone()].into())
}

/// Defers a data source whose read has failed, if its arguments use a changed output. That may
/// name an object which does not exist yet.
pub(super) fn defers_failed_read(walk: &PlanWalk, address: &ResourceInstance) -> bool {
    defers_instance(walk, address, influence_on(walk, address).changed)
}

/// Does the same for an instance whose import has failed, if its ID uses a changed output.
pub(super) fn defer_failed_import(walk: &PlanWalk, address: &ResourceInstance) {
    if !walk.influences.has_any() {
        return;
    }
    let influence = walk.influences.for_sources(walk, Sources::for_import(walk, address));
    if defers_instance(walk, address, influence.changed) {
        walk.influences.excuse(address);
    }
}

/// Defers an instance until these estates are applied. Returns `false` if there are none.
fn defers_instance(
    walk: &PlanWalk,
    address: &ResourceInstance,
    estates: BTreeSet<EstateName>,
) -> bool {
    if estates.is_empty() {
        return false;
    }
    let obstacle = Obstacle::Instance(address.clone());
    walk.context.deferrals.wait_for(estates, obstacle, DeferralReason::AbsentPrerequisite);
    true
}

/// Warns of a replacement that `prevent_destroy` forbids, if only unknown outputs cause it. They
/// may turn out to be unchanged. Returns `false` if the caller must report the error.
pub(super) fn warns_of_replacement(walk: &PlanWalk, change: &ResourceInstanceChange) -> bool {
    let address = &change.address;
    let paths = &change.requires_replace;
    let is_certain = paths.is_empty()
        || paths
            .iter()
            .any(|path| path.get(&change.after).is_some_and(|value| value.is_wholly_known()));
    if is_certain || influence_on(walk, address).awaited.is_empty() {
        return false;
    }
    let detail = format!(
        "{address} has lifecycle.prevent_destroy set, and uses an upstream output that is not \
         known yet. If that output changes, this estate's plan will fail after the upstream estate \
         is applied."
    );
    let warning = Diagnostic::warning("Instance may have to be replaced", detail);
    walk.context.report([warning.for_address(address.to_string())]);
    true
}

fn influence_on(walk: &PlanWalk, address: &ResourceInstance) -> Influence {
    if !walk.influences.has_any() {
        return Influence::default();
    }
    walk.influences.for_sources(walk, Sources::for_instance(walk, address))
}
