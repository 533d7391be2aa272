//! Selects the part of the configuration that `-target` or `-exclude` plans.
//!
//! The rules of `-target` are Terraform's:
//!
//! 1. A resource that a target names is planned in the named instances. Any other resource that it
//!    depends on is planned in all instances.
//! 2. In OpenTofu's dialect, a resource that was removed from a declared module is still a part of
//!    that module.
//! 3. A root output is planned if it depends on resources, and all of them are planned.
//! 4. A destroyed target takes its [dependents] with it, and a target's deposed object takes their
//!    deposed objects.
//! 5. In Terraform's dialect, a resource whose block is gone counts like a deposed object in that
//!    rule, both as a target and as a dependent.

mod dependents;

use super::Rehearsed;
use dependents::{deleted_except, with_dependents};
use engine_evaluate::graph::vertex::Vertex;
use engine_evaluate::graph::{Graph, VertexId};
use engine_model::hashing::HashSet;
use engine_model::plan::PlanMode;
use engine_model::plan::moves::MovedInstances;
use engine_model::state::State;
use engine_model::target::Target;
use language::Dialect;
use language::diagnostics::Diagnostic;
use language::module::Configuration;
use std::collections::BTreeSet;
use values::address::{AbsoluteResource, ConfigResource, ResourceInstance, ResourceMode};

/// The resources that are planned, and which of their instances.
#[derive(Default)]
pub(crate) struct Targeting {
    targets: Vec<Target>,
    excludes: Vec<Target>,
    /// Resources that `excludes` leave out entirely.
    excluded: HashSet<ConfigResource>,
    /// Resources of which only the targeted instances are planned.
    direct: HashSet<ConfigResource>,
    /// In a destroy plan, the instances to delete. Others are in the graph only to configure
    /// providers, and are kept.
    deleted: Option<HashSet<ResourceInstance>>,
    /// In other plans with targets, the instances whose deposed objects are planned.
    deposed: HashSet<ResourceInstance>,
    /// Resources that are in the graph only for those objects. Their blocks are not evaluated.
    only_deposed: HashSet<ConfigResource>,
    /// The instances without a block that are planned because they depend on a deleted target.
    removed_dependents: HashSet<ResourceInstance>,
}

impl Targeting {
    /// Whether an instance of a planned resource is planned.
    pub(crate) fn includes(&self, address: &ResourceInstance) -> bool {
        match &self.deleted {
            Some(deleted) if address.resource.mode == ResourceMode::Managed => {
                return deleted.contains(address);
            }
            _ => {}
        }
        let resource = address.config();
        // A destroy reads whatever its providers need.
        let is_excluded = self.deleted.is_none()
            && (self.excluded.contains(&resource) || self.is_named_by_excludes(address));
        !is_excluded
            && self.evaluates(&resource)
            && (!self.direct.contains(&resource)
                || self.names(address)
                || self.removed_dependents.contains(address))
    }

    fn is_named_by_excludes(&self, address: &ResourceInstance) -> bool {
        self.excludes.iter().any(|exclude| exclude.contains(address))
    }

    /// Whether the instance's deposed objects are deleted. They are kept if it is only a dependency
    /// of a target, because untargeted resources may still use them.
    pub(super) fn includes_deposed(&self, address: &ResourceInstance) -> bool {
        self.targets.is_empty() || self.deleted.is_some() || self.deposed.contains(address)
    }

    /// Whether the instance's deposed objects are planned, but its current object is not.
    pub(super) fn includes_only_deposed(&self, address: &ResourceInstance) -> bool {
        self.deposed.contains(address) && !self.includes(address)
    }

    /// Whether the block of a resource in the graph is evaluated.
    pub(super) fn evaluates(&self, resource: &ConfigResource) -> bool {
        !self.only_deposed.contains(resource)
    }

    /// Whether the instance is a target or is inside one.
    pub(super) fn names(&self, address: &ResourceInstance) -> bool {
        match &self.deleted {
            Some(deleted) if !self.excludes.is_empty() => deleted.contains(address),
            _ => self.targets.iter().any(|target| target.contains(address)),
        }
    }

    /// Applies `-target`, except to a destroy plan. Also returns which vertices to keep, by index.
    pub(crate) fn select(
        targets: &[Target],
        configuration: &Configuration,
        graph: &Graph<Vertex>,
        prior: &State,
    ) -> (Targeting, Vec<bool>) {
        let mut targeting = Targeting { targets: targets.to_vec(), ..Targeting::default() };
        let mut roots = Vec::new();
        for (id, resource) in resources(graph) {
            if targets.iter().any(|target| target.concerns(resource)) {
                targeting.direct.insert(resource.clone());
                roots.push(id);
            }
        }
        targeting.select_dependents(configuration, prior);
        for resource in targeting.removed_dependents.iter().map(ResourceInstance::config) {
            if targeting.direct.insert(resource.clone()) {
                roots.extend(graph.id(&Vertex::Resource(resource)));
            }
        }
        let removed = removed_parts_of_modules(configuration, prior);
        let targeted = removed.iter().filter(|address| targeting.names(address));
        roots.extend(targeted.filter_map(|target| graph.id(&Vertex::Module(target.module.path()))));
        let mut keep = needed_for(graph, roots);

        let declared =
            resources(graph).filter(|(_, resource)| configuration.resource(resource).is_some());
        let (mut planned, mut left_out): (Vec<_>, Vec<_>) =
            declared.map(|(id, _)| id).partition(|id| keep[id.index()]);
        for address in removed {
            let module = graph.id(&Vertex::WholeModule(address.module.path()));
            let is_needed = module.is_some_and(|id| keep[id.index()]);
            if is_needed {
                targeting.direct.remove(&address.config());
            }
            let is_planned = is_needed || targeting.names(address);
            let side = if is_planned { &mut planned } else { &mut left_out };
            side.extend(graph.id(&Vertex::Resource(address.config())));
        }
        keep_outputs(graph, planned, left_out, &mut keep);
        targeting.keep_deposed(graph, &mut keep);
        (targeting, keep)
    }

    /// Selects the deposed objects and removed resources among the targets and their dependents.
    fn select_dependents(&mut self, configuration: &Configuration, prior: &State) {
        let has_deposed = |address: &ResourceInstance| {
            prior.instances.get(address).is_some_and(|instance| !instance.deposed.is_empty())
        };
        let is_removed = |address: &ResourceInstance| {
            configuration.dialect() == Dialect::Terraform
                && configuration.resource(&address.config()).is_none()
        };
        let targeted = prior
            .instances
            .keys()
            .filter(|address| self.names(address) && (has_deposed(address) || is_removed(address)));
        for address in with_dependents(targeted, prior, &Rehearsed::default()) {
            if address.resource.mode == ResourceMode::Managed && is_removed(&address) {
                self.removed_dependents.insert(address.clone());
            }
            if has_deposed(&address) {
                self.deposed.insert(address);
            }
        }
    }

    /// Keeps the resources and providers of the selected deposed objects.
    fn keep_deposed(&mut self, graph: &Graph<Vertex>, keep: &mut [bool]) {
        let owners: BTreeSet<VertexId> = self
            .deposed
            .iter()
            .filter_map(|address| graph.id(&Vertex::Resource(address.config())))
            .collect();
        let providers = owners
            .iter()
            .flat_map(|id| graph.dependencies(*id))
            .filter(|on| matches!(graph.vertex(*on), Vertex::Provider(_)));
        keep_also(graph, providers, keep);
        for id in owners {
            if let Vertex::Resource(resource) = graph.vertex(id)
                && !keep[id.index()]
            {
                self.only_deposed.insert(resource.clone());
                keep[id.index()] = true;
            }
        }
    }

    /// Like [`Targeting::select`], for a destroy plan.
    pub(crate) fn select_deletions(
        targets: &[Target],
        graph: &Graph<Vertex>,
        prior: &State,
        rehearsed: &Rehearsed,
    ) -> (Targeting, Vec<bool>) {
        let targeting = Targeting { targets: targets.to_vec(), ..Targeting::default() };
        let targeted = prior.instances.keys().filter(|address| targeting.names(address));
        let existing = targeted.clone().filter(|address| !rehearsed.absent.contains(*address));
        let mut deleted = with_dependents(existing, prior, rehearsed);
        deleted.extend(targeted.cloned());
        // A data source has no remote object. It is read only if a provider needs it.
        let roots = deleted
            .iter()
            .filter(|address| address.resource.mode == ResourceMode::Managed)
            .filter_map(|address| graph.id(&Vertex::Resource(address.config())))
            .collect();
        (Targeting { deleted: Some(deleted), ..targeting }, needed_for(graph, roots))
    }

    /// Like [`Targeting::select`], for everything but `excludes`.
    pub(crate) fn exclude(
        excludes: &[Target],
        graph: &Graph<Vertex>,
        mode: PlanMode,
        prior: &State,
    ) -> (Targeting, Vec<bool>) {
        let resources: Vec<_> = resources(graph).collect();
        let deleted = (mode == PlanMode::Destroy).then(|| deleted_except(excludes, prior));
        let (roots, excluded): (Vec<_>, Vec<_>) = match &deleted {
            Some(deleted) => {
                let deleting: HashSet<ConfigResource> =
                    deleted.iter().map(ResourceInstance::config).collect();
                resources.into_iter().partition(|(_, resource)| {
                    resource.resource.mode == ResourceMode::Managed && deleting.contains(*resource)
                })
            }
            None => {
                let dependents = graph.dependents();
                let next = resources
                    .iter()
                    .filter(|(_, resource)| excludes.iter().any(|target| target.concerns(resource)))
                    .flat_map(|(id, _)| dependents[id.index()].iter().copied());
                let behind = graph.depending(next.collect());
                resources.into_iter().partition(|(id, resource)| {
                    !behind[id.index()] && !excludes.iter().any(|target| target.covers(resource))
                })
            }
        };
        let excluded = excluded.into_iter().map(|(_, resource)| resource.clone()).collect();
        let targeting =
            Targeting { excludes: excludes.to_vec(), excluded, deleted, ..Targeting::default() };
        let mut keep = needed_for(graph, roots.into_iter().map(|(id, _)| id).collect());
        if mode != PlanMode::Destroy {
            let ids = self::resources(graph).map(|(id, _)| id);
            let (planned, left_out) = ids.partition(|id| keep[id.index()]);
            keep_outputs(graph, planned, left_out, &mut keep);
        }
        (targeting, keep)
    }

    /// Refuses to exclude either end of a move.
    pub(super) fn refuse_excluded_moves(&self, moves: &MovedInstances) -> Option<Diagnostic> {
        let list: String = moves
            .iter()
            .filter(|(now, origin)| {
                !self.excludes.is_empty()
                    && (!self.includes(now) || self.is_named_by_excludes(origin))
            })
            .map(|(now, origin)| format!("\n  {origin} moves to {now}"))
            .collect();
        if list.is_empty() {
            return None;
        }
        Some(Diagnostic::error(
            "Moved resource instances excluded by targeting",
            format!(
                "A plan must include every move, but -exclude leaves these out:{list}\n\nRemove the -exclude options for them and for what they depend on."
            ),
        ))
    }
}

/// Whether a dependency on a whole module includes the resources that were removed from it.
/// Terraform has left them out since 1.16.
pub(super) fn modules_include_removed(configuration: &Configuration) -> bool {
    configuration.dialect() == Dialect::OpenTofu
}

/// The recorded instances that have no block, but still count as a part of their module.
fn removed_parts_of_modules<'s>(
    configuration: &Configuration,
    prior: &'s State,
) -> Vec<&'s ResourceInstance> {
    if !modules_include_removed(configuration) {
        return Vec::new();
    }
    prior
        .instances
        .iter()
        .filter(|(address, instance)| {
            instance.current.is_some() && configuration.resource(&address.config()).is_none()
        })
        .map(|(address, _)| address)
        .collect()
}

fn resources(graph: &Graph<Vertex>) -> impl Iterator<Item = (VertexId, &ConfigResource)> {
    graph.ids().filter_map(|id| match graph.vertex(id) {
        Vertex::Resource(resource) => Some((id, resource)),
        _ => None,
    })
}

/// The vertices to keep in order to plan the `wanted` resources.
fn needed_for(graph: &Graph<Vertex>, mut roots: Vec<VertexId>) -> Vec<bool> {
    let mut keep = graph.reachable(roots.iter().copied());
    // Also keep the actions that changes trigger or `-invoke` names, and their dependencies.
    loop {
        let before = roots.len();
        roots.extend(graph.ids().filter(|id| match graph.vertex(*id) {
            Vertex::Triggers(resource) => {
                let of = graph.id(&Vertex::Resource(resource.clone()));
                !keep[id.index()] && of.is_some_and(|of| keep[of.index()])
            }
            Vertex::Invoked(_) => !keep[id.index()],
            _ => false,
        }));
        if roots.len() == before {
            break;
        }
        keep = graph.reachable(roots.iter().copied());
    }
    keep
}

/// Keeps the root outputs that depend only on planned resources, so that they are updated too.
fn keep_outputs(
    graph: &Graph<Vertex>,
    planned: Vec<VertexId>,
    left_out: Vec<VertexId>,
    keep: &mut [bool],
) {
    let depends_on_planned = graph.depending(planned);
    let depends_on_left_out = graph.depending(left_out);
    let outputs = graph.ids().filter(|id| {
        matches!(graph.vertex(*id), Vertex::Output(module, _) if module.is_root())
            && depends_on_planned[id.index()]
            && !depends_on_left_out[id.index()]
    });
    keep_also(graph, outputs, keep);
}

fn keep_also(graph: &Graph<Vertex>, roots: impl Iterator<Item = VertexId>, keep: &mut [bool]) {
    for (kept, needed) in keep.iter_mut().zip(graph.reachable(roots)) {
        *kept |= needed;
    }
}

/// The warning that the plan is partial.
/// An error if `-target` leaves out either end of a move.
pub(super) fn moves_excluded(targets: &[Target], moves: &MovedInstances) -> Option<Diagnostic> {
    if targets.is_empty() {
        return None;
    }
    let excluded: BTreeSet<AbsoluteResource> = moves
        .iter()
        .flat_map(|(now, origin)| [now, origin])
        .filter(|address| !targets.iter().any(|target| target.contains(address)))
        .map(ResourceInstance::containing)
        .collect();
    let options: String =
        excluded.iter().map(|resource| format!("\n  -target={:?}", resource.to_string())).collect();
    if excluded.is_empty() {
        return None;
    }
    Some(Diagnostic::error(
        "Moved resource instances excluded by targeting",
        format!(
            "Resource instances in your current state have moved to new addresses in the latest configuration. Plumbline must include those resource instances while planning in order to ensure a correct result, but your -target=... options do not fully cover all of those resource instances.\n\nTo create a valid plan, either remove your -target=... options altogether or add the following additional target options:{options}\n\nNote that adding these options may include further additional resource instances in your plan, in order to respect object dependencies."
        ),
    ))
}
