//! Removes deferred changes from a plan, together with everything that depends on them.

use super::{PlanWalk, replace_triggers};
use engine_evaluate::evaluation::RepetitionData;
use engine_evaluate::evaluation::deferrals::Obstacle;
use engine_evaluate::graph::Graph;
use engine_evaluate::graph::vertex::Vertex;
use engine_model::hashing::{HashMap, HashSet};
use engine_model::object::ObjectStatus;
use engine_model::plan::changes::Action;
use engine_model::plan::deferral::{DeferralReason, Deferred, DeferredChanges, reason_of};
use engine_model::plan::{Plan, PlanMode};
use language::diagnostics::Diagnostic;
use std::collections::BTreeSet;
use std::sync::Arc;
use values::address::{ConfigResource, ModulePath, ResourceInstance};
use values::quote::shell_quoted;
use values::remedy::PLUMB;

/// Everything that the walk deferred, and everything that depends on it.
#[derive(Default)]
pub(super) struct DeferredWork {
    deferred: DeferredChanges,
    /// The root outputs that depend on something deferred.
    outputs: BTreeSet<Arc<str>>,
    /// The vertices that were not evaluated, or not for all of their instances.
    pub(super) vertices: Vec<Vertex>,
}

impl DeferredWork {
    pub(super) fn find(walk: &PlanWalk, graph: &Graph<Vertex>) -> DeferredWork {
        let mut deferred_work = DeferredWork::default();
        let obstacles = walk.context.deferrals.take();
        if obstacles.is_empty() {
            return deferred_work;
        }
        let dependents = graph.dependents();
        let mut pending = Vec::new();
        let mut reasons = HashMap::default();
        let mut partly_deferred = Vec::new();
        for (obstacle, reason) in obstacles {
            match obstacle {
                Obstacle::Vertex(vertex) => {
                    pending.extend(graph.id(&vertex));
                    reasons.insert(vertex, reason);
                }
                // The resource's other instances are still planned, because this one may be waiting
                // for one of them.
                Obstacle::Instance(address) => {
                    let resource = graph.id(&Vertex::Resource(address.config()));
                    partly_deferred.extend(resource);
                    pending.extend(resource.iter().flat_map(|id| &dependents[id.index()]));
                    deferred_work.deferred.insert(Deferred::Instance(address), reason);
                }
            }
        }
        let mut seen = HashSet::default();
        while let Some(id) = pending.pop() {
            if !seen.insert(id) {
                continue;
            }
            pending.extend(&dependents[id.index()]);
            deferred_work.vertices.push(graph.vertex(id).clone());
            match graph.vertex(id) {
                vertex @ Vertex::Resource(resource) => {
                    let mut modules =
                        std::iter::successors(Some(resource.module.clone()), ModulePath::parent);
                    let reason = reasons
                        .get(vertex)
                        .or_else(|| modules.find_map(|path| reasons.get(&Vertex::Module(path))))
                        .copied()
                        .unwrap_or(DeferralReason::DeferredPrerequisite);
                    deferred_work.deferred.insert(Deferred::Resource(resource.clone()), reason);
                }
                // If a change's actions are deferred, so is the change.
                Vertex::Triggers(resource) => {
                    pending.extend(graph.id(&Vertex::Resource(resource.clone())))
                }
                Vertex::Module(path) if reasons.contains_key(graph.vertex(id)) => {
                    deferred_work.deferred.insert(
                        Deferred::Module(path.clone()),
                        DeferralReason::InstanceCountUnknown,
                    );
                }
                Vertex::Output(module, name) if module.is_root() => {
                    deferred_work.outputs.insert(name.clone());
                }
                _ => {}
            }
        }
        partly_deferred.retain(|id| seen.insert(*id));
        deferred_work
            .vertices
            .extend(partly_deferred.into_iter().map(|id| graph.vertex(id).clone()));
        if walk.context.deferrals.upstream.is_none() {
            deferred_work.refuse_forgotten_replacements(walk);
        }
        deferred_work
    }

    /// Refuses to defer a replacement caused by `-replace` or `replace_triggered_by`, because the
    /// next plan would not know about it.
    fn refuse_forgotten_replacements(&self, walk: &PlanWalk) {
        for (address, recorded) in &walk.prior.instances {
            let untainted = recorded
                .current
                .as_ref()
                .is_some_and(|object| object.status != ObjectStatus::Tainted);
            let triggered = || {
                replace_triggers::triggered(walk, address, &RepetitionData::for_key(&address.key))
            };
            if untainted
                && reason_of(&self.deferred, address).is_some()
                && (walk.options.replace.contains(address) || triggered() == Some(true))
            {
                let detail = format!(
                    "{address} must be replaced because of -replace or replace_triggered_by, but cannot be planned \
                     yet, and a later plan would not know about the replacement. Mark it for replacement, then \
                     plan again:\n  {PLUMB} taint {quoted}",
                    quoted = shell_quoted(&address)
                );
                walk.fail(address, Diagnostic::error("Replacement cannot be deferred", detail));
            }
        }
    }

    /// Removes everything deferred from the plan. Returns an error for each move that would have to
    /// be deferred.
    pub(super) fn leave_out(self, plan: &mut Plan) -> Vec<Diagnostic> {
        let DeferredWork { mut deferred, outputs, .. } = self;
        if deferred.is_empty() {
            return Vec::new();
        }
        let still_used = still_used(plan, &deferred);
        let held_back: Vec<Deferred> = plan
            .changes
            .resources
            .iter()
            .filter(|change| reason_of(&deferred, &change.address).is_none())
            .filter(|change| still_used.contains(&change.address.config()))
            .filter_map(|change| match (change.action, &change.deposed) {
                (Action::Delete, None) => Some(Deferred::Instance(change.address.clone())),
                (Action::Delete | Action::CreateThenDelete, _) => {
                    Some(Deferred::Deposed(change.address.clone()))
                }
                _ => None,
            })
            .collect();
        deferred.extend(
            held_back.into_iter().map(|subject| (subject, DeferralReason::DeferredPrerequisite)),
        );

        let stays = |address: &ResourceInstance| reason_of(&deferred, address).is_none();
        let changes = &mut plan.changes;
        changes.resources.retain(|change| {
            let is_held_back = change.deposed.is_some()
                && deferred.contains_key(&Deferred::Deposed(change.address.clone()));
            stays(&change.address) && !is_held_back
        });
        changes.actions.all.retain(|invocation| !invocation.is_deferred(&deferred));
        changes
            .outputs
            .retain(|name, change| change.action != Action::Delete && !outputs.contains(name));
        plan.drift.retain(|change| stays(&change.address));
        // A destroy plan keeps these values, because provider blocks may reference objects whose
        // deletion is deferred.
        plan.refreshed.retain(|address, _| stays(address) || plan.mode == PlanMode::Destroy);
        plan.imports.retain(|address, _| stays(address));
        let unmovable = plan.moves.iter().filter(|(now, _)| !stays(now)).map(|(now, was)| {
            let detail = format!(
                "{was} moves to {now}, which cannot be planned yet, so the plan cannot include the move. Move it \
                 first, then plan again:\n  {PLUMB} state mv {quoted_was} {quoted_now}",
                quoted_was = shell_quoted(&was),
                quoted_now = shell_quoted(&now)
            );
            Diagnostic::error("Moved resource instance cannot be deferred", detail)
        });
        let unmovable = unmovable.collect();
        plan.changes.deferred = deferred;
        unmovable
    }
}

/// The transitive dependencies of the deferred instances' recorded objects. Those objects stay as
/// they are, so their dependencies must not be deleted yet. Replacements are still created, because
/// they are often what the deferred instances wait for.
fn still_used(plan: &Plan, deferred: &DeferredChanges) -> HashSet<ConfigResource> {
    let mut direct = HashMap::<ConfigResource, BTreeSet<&ConfigResource>>::default();
    let mut pending = Vec::new();
    for (address, instance) in &plan.prior.instances {
        let dependencies = instance
            .current
            .iter()
            .chain(instance.deposed.values())
            .flat_map(|object| object.dependencies.iter());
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
