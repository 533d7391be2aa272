//! `-target` plans some resources with all that they depend on; `-exclude` leaves some out with all that depends on them.

use engine_evaluate::graph::vertex::Vertex;
use engine_evaluate::graph::{Graph, VertexId};
use engine_model::hashing::{HashMap, HashSet};
use engine_model::plan::PlanMode;
use engine_model::plan::moves::MovedInstances;
use engine_model::state::State;
use engine_model::target::Target;
use language::diagnostics::Diagnostic;
use std::collections::BTreeSet;
use values::address::{
    AbsoluteResource, ConfigResource, ModuleInstance, ResourceInstance, ResourceMode,
};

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
        !is_excluded && (!self.direct.contains(&resource) || self.names(address))
    }

    fn is_named_by_excludes(&self, address: &ResourceInstance) -> bool {
        self.excludes.iter().any(|exclude| exclude.contains(address))
    }

    /// Whether the instance's deposed objects are deleted. They are kept if it is only a dependency
    /// of a target, because untargeted resources may still use them.
    pub(super) fn includes_deposed(&self, address: &ResourceInstance) -> bool {
        self.targets.is_empty() || self.deleted.is_some() || self.names(address)
    }

    /// Whether the instance is a target or is inside one.
    pub(super) fn names(&self, address: &ResourceInstance) -> bool {
        match &self.deleted {
            Some(deleted) if !self.excludes.is_empty() => deleted.contains(address),
            _ => self.targets.iter().any(|target| target.contains(address)),
        }
    }

    /// Applies `-target`. Also returns which vertices to keep, by index.
    pub(crate) fn select(
        targets: &[Target],
        graph: &Graph<Vertex>,
        mode: PlanMode,
        prior: &State,
    ) -> (Targeting, Vec<bool>) {
        let mut direct = HashSet::default();
        for id in graph.ids() {
            if let Vertex::Resource(resource) = graph.vertex(id)
                && targets.iter().any(|target| target.concerns(resource))
            {
                direct.insert(resource.clone());
            }
        }
        let destroying = mode == PlanMode::Destroy;
        let deleted = destroying.then(|| deleted(targets, prior));
        let mut resources = direct.clone();
        for address in deleted.iter().flatten() {
            resources.insert(address.config());
        }
        let mut wanted = Vec::new();
        for id in graph.ids() {
            let Vertex::Resource(resource) = graph.vertex(id) else { continue };
            // A data source has no remote object. Its dependents are deleted, and it is read only
            // if a provider needs it.
            let idle = destroying && resource.resource.mode != ResourceMode::Managed;
            if resources.contains(resource) && !idle {
                wanted.push(id);
            }
        }
        if destroying {
            direct.clear();
        }
        let targeting =
            Targeting { targets: targets.to_vec(), direct, deleted, ..Targeting::default() };
        (targeting, needed_for(graph, wanted, mode))
    }

    /// Like [`Targeting::select`], for everything but `excludes`.
    pub(crate) fn exclude(
        excludes: &[Target],
        graph: &Graph<Vertex>,
        mode: PlanMode,
        prior: &State,
    ) -> (Targeting, Vec<bool>) {
        let resources = graph.ids().filter_map(|id| match graph.vertex(id) {
            Vertex::Resource(resource) => Some((id, resource)),
            _ => None,
        });
        let resources: Vec<(VertexId, &ConfigResource)> = resources.collect();
        let deleted = (mode == PlanMode::Destroy).then(|| deleted_except(excludes, prior));
        let (wanted, excluded): (Vec<_>, Vec<_>) = match &deleted {
            Some(deleted) => {
                let deleting: HashSet<ConfigResource> =
                    deleted.iter().map(ResourceInstance::config).collect();
                resources.into_iter().partition(|(_, resource)| {
                    resource.resource.mode == ResourceMode::Managed && deleting.contains(*resource)
                })
            }
            None => {
                let dependents = graph.dependents();
                let concerned = resources
                    .iter()
                    .filter(|(_, resource)| excludes.iter().any(|one| one.concerns(resource)));
                let next = concerned.flat_map(|(id, _)| dependents[id.index()].iter().copied());
                let behind = graph.depending(next.collect());
                resources.into_iter().partition(|(id, resource)| {
                    !behind[id.index()] && !excludes.iter().any(|one| one.covers(resource))
                })
            }
        };
        let excluded = excluded.into_iter().map(|(_, resource)| resource.clone()).collect();
        let targeting =
            Targeting { excludes: excludes.to_vec(), excluded, deleted, ..Targeting::default() };
        (targeting, needed_for(graph, wanted.into_iter().map(|(id, _)| id).collect(), mode))
    }

    /// Refuses to exclude either end of a move.
    pub(super) fn refuse_excluded_moves(&self, moves: &MovedInstances) -> Option<Diagnostic> {
        let excluded = moves.iter().filter(|(now, origin)| {
            !self.excludes.is_empty() && (!self.includes(now) || self.is_named_by_excludes(origin))
        });
        let list: String =
            excluded.map(|(now, origin)| format!("\n  {origin} moves to {now}")).collect();
        (!list.is_empty()).then(|| {
            Diagnostic::error(
                "Moved resource instances excluded by targeting",
                format!("A plan must include every move, but -exclude leaves these out:{list}\n\nRemove the -exclude options for them and for what they depend on."),
            )
        })
    }
}

/// The vertices to keep in order to plan the `wanted` resources.
fn needed_for(graph: &Graph<Vertex>, mut wanted: Vec<VertexId>, mode: PlanMode) -> Vec<bool> {
    let mut keep = graph.reachable(wanted.iter().copied());
    // Also keep the actions that planned changes trigger, and their dependencies.
    loop {
        let before = wanted.len();
        wanted.extend(graph.ids().filter(|id| match graph.vertex(*id) {
            Vertex::Triggers(resource) => {
                let of = graph.id(&Vertex::Resource(resource.clone()));
                !keep[id.index()] && of.is_some_and(|of| keep[of.index()])
            }
            _ => false,
        }));
        if wanted.len() == before {
            break;
        }
        keep = graph.reachable(wanted.iter().copied());
    }
    if mode != PlanMode::Destroy {
        keep_outputs(graph, &mut keep);
    }
    keep
}

/// All recorded instances but the excluded ones and those that they depend on.
fn deleted_except(excludes: &[Target], prior: &State) -> HashSet<ResourceInstance> {
    let mut by_resource = prior.by_resource();
    let excluded = prior.instances.keys().filter(|a| excludes.iter().any(|one| one.contains(a)));
    let mut pending: Vec<&ResourceInstance> = excluded.collect();
    let mut kept = HashSet::default();
    while let Some(address) = pending.pop() {
        let Some(instance) = prior.instances.get(address).filter(|_| kept.insert(address)) else {
            continue;
        };
        for object in instance.current.iter().chain(instance.deposed.values()) {
            pending.extend(
                object.dependencies.iter().filter_map(|on| by_resource.remove(on)).flatten(),
            );
        }
    }
    prior.instances.keys().filter(|address| !kept.contains(address)).cloned().collect()
}

/// Instances whose recorded objects depend on one resource.
#[derive(Default)]
struct Dependents<'s> {
    /// The dependents in other modules, which may depend on every instance of the resource.
    elsewhere: Vec<&'s ResourceInstance>,
    /// The dependents in the same module. Each depends only on the resource in its own module instance.
    beside: HashMap<&'s ModuleInstance, Vec<&'s ResourceInstance>>,
}

/// The targeted instances and their transitive dependents, which must be deleted first.
fn deleted(targets: &[Target], prior: &State) -> HashSet<ResourceInstance> {
    let mut by_dependency = HashMap::<&ConfigResource, Dependents<'_>>::default();
    for (address, instance) in &prior.instances {
        let module = address.config().module;
        for object in instance.current.iter().chain(instance.deposed.values()) {
            for dependency in object.dependencies.iter() {
                let dependents = by_dependency.entry(dependency).or_default();
                match dependency.module == module {
                    true => dependents.beside.entry(&address.module).or_default().push(address),
                    false => dependents.elsewhere.push(address),
                }
            }
        }
    }
    let targeted = prior.instances.keys().filter(|a| targets.iter().any(|t| t.contains(a)));
    let mut pending: Vec<&ResourceInstance> = targeted.collect();
    let mut found: HashSet<&ResourceInstance> = pending.iter().copied().collect();
    while let Some(next) = pending.pop() {
        let Some(dependents) = by_dependency.get_mut(&next.config()) else { continue };
        let elsewhere = std::mem::take(&mut dependents.elsewhere);
        let beside = dependents.beside.remove(&next.module).unwrap_or_default();
        pending.extend(elsewhere.into_iter().chain(beside).filter(|one| found.insert(one)));
    }
    found.into_iter().cloned().collect()
}

/// Keeps the root outputs that depend only on planned resources, so that they are updated too.
fn keep_outputs(graph: &Graph<Vertex>, keep: &mut [bool]) {
    let resources = graph.ids().filter(|id| matches!(graph.vertex(*id), Vertex::Resource(_)));
    let (planned, left_out): (Vec<VertexId>, Vec<VertexId>) =
        resources.partition(|id| keep[id.index()]);
    let (of_planned, of_left_out) = (graph.depending(planned), graph.depending(left_out));
    let outputs = graph.ids().filter(|id| {
        matches!(graph.vertex(*id), Vertex::Output(module, _) if module.is_root())
            && of_planned[id.index()]
            && !of_left_out[id.index()]
    });
    for (kept, needed) in keep.iter_mut().zip(graph.reachable(outputs)) {
        *kept |= needed;
    }
}

/// The warning that the plan is partial.
pub(super) fn warning(option: &str) -> Diagnostic {
    Diagnostic::warning(
        "Resource targeting is in effect",
        format!(
            "You are creating a plan with the {option} option, which means that the result of this plan may not represent all of the changes requested by the current configuration.\n\nThe {option} option is not for routine use, and is provided only for exceptional situations such as recovering from errors or mistakes, or when Plumbline specifically suggests to use it as part of an error message."
        ),
    )
}

/// An error if `-target` leaves out either end of a move.
pub(super) fn moves_excluded(targets: &[Target], moves: &MovedInstances) -> Option<Diagnostic> {
    if targets.is_empty() {
        return None;
    }
    let ends = moves.iter().flat_map(|(now, origin)| [now, origin]);
    let excluded: BTreeSet<AbsoluteResource> = ends
        .filter(|address| !targets.iter().any(|target| target.contains(address)))
        .map(ResourceInstance::containing)
        .collect();
    let options: String =
        excluded.iter().map(|r| format!("\n  -target={:?}", r.to_string())).collect();
    (!excluded.is_empty()).then(|| {
        Diagnostic::error(
            "Moved resource instances excluded by targeting",
            format!(
                "Resource instances in your current state have moved to new addresses in the latest configuration. Plumbline must include those resource instances while planning in order to ensure a correct result, but your -target=... options do not fully cover all of those resource instances.\n\nTo create a valid plan, either remove your -target=... options altogether or add the following additional target options:{options}\n\nNote that adding these options may include further additional resource instances in your plan, in order to respect object dependencies."
            ),
        )
    })
}
