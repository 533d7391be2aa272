//! What follows from the places where a planning walk could not go on.

use super::PlanWalk;
use crate::changes::Action;
use crate::deferral::{DeferralReason, Deferred, DeferredChanges, Obstacle, reason_of};
use crate::graph::Graph;
use crate::hashing::{HashMap, HashSet};
use crate::plan::Plan;
use crate::vertex::Vertex;
use language::diagnostics::Diagnostic;
use std::collections::BTreeSet;
use std::sync::Arc;
use values::address::{ConfigResource, ModulePath, ResourceInstance};

/// All that waits for what a walk has put off.
#[derive(Default)]
pub(super) struct Behind {
    deferred: DeferredChanges,
    /// Root outputs.
    outputs: BTreeSet<Arc<str>>,
}

impl Behind {
    pub(super) fn find(walk: &PlanWalk, graph: &Graph<Vertex>) -> Behind {
        let mut behind = Behind::default();
        let obstacles = walk.context.deferrals.take();
        if obstacles.is_empty() {
            return behind;
        }
        let dependents = graph.dependents();
        let (mut pending, mut reasons) = (Vec::new(), HashMap::default());
        for (obstacle, reason) in obstacles {
            match obstacle {
                Obstacle::Vertex(vertex) => {
                    pending.extend(graph.id(&vertex));
                    reasons.insert(vertex, reason);
                }
                // The other instances of its resource go ahead: it may be one of them that it waits for.
                Obstacle::Instance(address) => {
                    let resource = graph.id(&Vertex::Resource(address.config()));
                    pending.extend(resource.iter().flat_map(|id| &dependents[id.index()]));
                    behind.deferred.insert(Deferred::Instance(address), reason);
                }
            }
        }
        let mut seen = HashSet::default();
        while let Some(id) = pending.pop() {
            if !seen.insert(id) {
                continue;
            }
            pending.extend(&dependents[id.index()]);
            match graph.vertex(id) {
                vertex @ Vertex::Resource(resource) => {
                    let mut modules =
                        std::iter::successors(Some(resource.module.clone()), ModulePath::parent);
                    let own = reasons
                        .get(vertex)
                        .or_else(|| modules.find_map(|path| reasons.get(&Vertex::Module(path))));
                    let reason = own.copied().unwrap_or(DeferralReason::DeferredPrerequisite);
                    behind.deferred.insert(Deferred::Resource(resource.clone()), reason);
                }
                // A change is not made without the actions that it invokes.
                Vertex::Triggers(resource) => {
                    pending.extend(graph.id(&Vertex::Resource(resource.clone())))
                }
                Vertex::Module(path) if reasons.contains_key(graph.vertex(id)) => {
                    behind.deferred.insert(
                        Deferred::Module(path.clone()),
                        DeferralReason::InstanceCountUnknown,
                    );
                }
                Vertex::Output(module, name) if module.is_root() => {
                    behind.outputs.insert(name.clone());
                }
                _ => {}
            }
        }
        behind
    }

    /// Takes all of it out of a plan. The errors, where that cannot be done.
    pub(super) fn leave_out(self, plan: &mut Plan) -> Vec<Diagnostic> {
        let Behind { mut deferred, outputs } = self;
        if deferred.is_empty() {
            return Vec::new();
        }
        let still_used = still_used(plan, &deferred);
        let deletions = plan
            .changes
            .resources
            .iter()
            .filter(|change| change.action == Action::Delete && change.deposed.is_none());
        for change in deletions.filter(|change| still_used.contains(&change.address.config())) {
            if reason_of(&deferred, &change.address).is_none() {
                deferred.insert(
                    Deferred::Instance(change.address.clone()),
                    DeferralReason::DeferredPrerequisite,
                );
            }
        }
        let stays = |address: &ResourceInstance| reason_of(&deferred, address).is_none();
        let changes = &mut plan.changes;
        changes.resources.retain(|change| stays(&change.address));
        changes
            .actions
            .all
            .retain(|action| action.lifecycle().is_none_or(|trigger| stays(&trigger.resource)));
        changes
            .outputs
            .retain(|name, change| change.action != Action::Delete && !outputs.contains(name));
        plan.drift.retain(|change| stays(&change.address));
        plan.refreshed.retain(|address, _| stays(address));
        plan.imports.retain(|address, _| stays(address));
        let unmovable = plan.moves.iter().filter(|(now, _)| !stays(now)).map(|(now, was)| {
            let detail = format!(
                "{was} moves to {now}, which cannot be planned yet, and no record is moved that the plan does not show. Move it first, then plan again:\n  plumb state mv '{was}' '{now}'"
            );
            Diagnostic::error("Moved resource instance cannot be deferred", detail)
        });
        let unmovable = unmovable.collect();
        plan.changes.deferred = deferred;
        unmovable
    }
}

/// What recorded objects of deferred instances depend on, directly or not: they stay as they are, so it is not deleted yet.
/// It may be replaced, since that is often what they wait for.
fn still_used(plan: &Plan, deferred: &DeferredChanges) -> HashSet<ConfigResource> {
    let mut direct = HashMap::<ConfigResource, BTreeSet<&ConfigResource>>::default();
    let mut pending = Vec::new();
    for (address, instance) in &plan.prior.instances {
        let objects = instance.current.iter().chain(instance.deposed.values());
        let dependencies = objects.flat_map(|object| object.dependencies.iter());
        match reason_of(deferred, address) {
            Some(_) => pending.extend(dependencies),
            None => direct.entry(address.config()).or_default().extend(dependencies),
        }
    }
    let mut used = HashSet::default();
    while let Some(resource) = pending.pop() {
        if used.insert(resource.clone()) {
            pending.extend(direct.get(resource).into_iter().flatten());
        }
    }
    used
}
