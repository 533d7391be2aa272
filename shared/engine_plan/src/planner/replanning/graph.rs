//! The part of the planning graph that is walked to plan a saved plan's changes again.

use super::{Goal, Work};
use crate::planner::fresh_inputs::takes_inputs;
use crate::planner::targeting::Targeting;
use engine_evaluate::graph::vertex::{ConfigurationEdges, Vertex};
use engine_evaluate::graph::{Graph, VertexId};
use engine_model::hashing::{HashMap, HashSet};
use engine_model::plan::actions::ActionInvocation;
use engine_model::plan::changes::Action;
use engine_model::plan::{Plan, PlanMode};
use language::module::Configuration;
use std::collections::BTreeSet;
use std::sync::Arc;
use values::address::{ConfigResource, ModulePath, ResourceMode};

impl Work {
    /// Whether the arguments of the resource's block are evaluated.
    pub(super) fn evaluates_arguments(&self) -> bool {
        let mut changes = self.changes.values().flatten();
        changes.any(|change| !matches!(change.action, Action::Delete | Action::Forget))
            || self.members.iter().any(|address| address.resource.mode == ResourceMode::Data)
    }
}

/// The resources that the actions of a destroy plan refer to, directly or indirectly. Such a plan
/// needs the values of no others. Empty for any other plan.
pub(super) fn used_by_destroy_actions(
    graph: &Graph<Vertex>,
    plan: &Plan,
) -> HashSet<ConfigResource> {
    if plan.mode != PlanMode::Destroy {
        return HashSet::default();
    }
    let actions = graph.ids().filter(|id| matches!(graph.vertex(*id), Vertex::Action(_)));
    let resources = graph.reached(actions).filter_map(|vertex| match vertex {
        Vertex::Resource(resource) => Some(resource.clone()),
        _ => None,
    });
    resources.collect()
}

/// Whether a resource's `count` or `for_each` is evaluated again.
pub(super) fn is_expanded(
    plan: &Plan,
    targeting: &Targeting,
    used_by_actions: &HashSet<ConfigResource>,
    resource: &ConfigResource,
) -> bool {
    if plan.mode == PlanMode::Destroy {
        resource.resource.mode == ResourceMode::Data && used_by_actions.contains(resource)
    } else {
        targeting.evaluates(resource)
    }
}

/// Keeps what the work needs. A resource whose arguments are not evaluated waits only for its
/// `count` or `for_each`, and for a provider if it is read. Providers and ephemeral resources
/// evaluate their references in scopes of their own.
pub(super) fn restrict(
    mut graph: Graph<Vertex>,
    configuration: &Configuration,
    plan: &Plan,
    targeting: &Targeting,
    work: &HashMap<ConfigResource, Work>,
    goal: Goal,
) -> Graph<Vertex> {
    let used_by_actions = used_by_destroy_actions(&graph, plan);
    let mut roots: Vec<VertexId> = Vec::new();
    if goal != Goal::Outputs {
        for (resource, work) in work {
            roots.push(graph.add(Vertex::Resource(resource.clone())));
            if work.evaluates_arguments() {
                roots.extend(graph.id(&Vertex::Triggers(resource.clone())));
            }
        }
    }
    let others: Vec<Vertex> = match goal {
        Goal::Changes => invoking_vertices(&graph, plan),
        Goal::Files => Vec::new(),
        Goal::Outputs => {
            let output = |name: &Arc<str>| Vertex::Output(ModulePath::root(), name.clone());
            plan.changes.outputs.keys().map(output).collect()
        }
    };
    roots.extend(others.iter().filter_map(|vertex| graph.id(vertex)));
    roots.sort_unstable();
    let mut edges = ConfigurationEdges { configuration, graph: &mut graph };
    for id in edges.graph.ids() {
        let vertex = edges.graph.vertex(id).clone();
        match &vertex {
            _ if takes_inputs(&vertex) => disconnect_all(edges.graph, id),
            Vertex::Resource(resource) => {
                let work = work.get(resource);
                if !work.is_some_and(Work::evaluates_arguments) {
                    disconnect_all(edges.graph, id);
                    if is_expanded(plan, targeting, &used_by_actions, resource) {
                        add_expansion_edges(&mut edges, id, resource);
                    }
                }
                let read = work
                    .iter()
                    .flat_map(|work| &work.members)
                    .filter_map(|address| plan.refreshed.get(address));
                for provider in read.map(|instance| &instance.provider).collect::<BTreeSet<_>>() {
                    let provider = edges.graph.add(Vertex::Provider(provider.without_key()));
                    edges.graph.connect(id, provider);
                }
            }
            _ => {}
        }
    }
    let keep = graph.reachable(roots);
    graph.retain(&keep)
}

/// The vertices that plan the invocations of a plan.
fn invoking_vertices(graph: &Graph<Vertex>, plan: &Plan) -> Vec<Vertex> {
    let vertices = graph.ids().map(|id| graph.vertex(id));
    let requested = vertices.filter(|vertex| matches!(vertex, Vertex::Invoked(_))).cloned();
    let triggered = plan.changes.actions.all.iter().filter_map(ActionInvocation::triggered);
    requested
        .chain(triggered.map(|triggered| Vertex::Triggers(triggered.resource.config())))
        .collect()
}

fn disconnect_all(graph: &mut Graph<Vertex>, id: VertexId) {
    for on in graph.dependencies(id).collect::<Vec<_>>() {
        graph.disconnect(id, on);
    }
}

fn add_expansion_edges(
    edges: &mut ConfigurationEdges<'_>,
    id: VertexId,
    resource: &ConfigResource,
) {
    let configuration = edges.configuration;
    let Some((node, block)) =
        configuration.get(&resource.module).zip(configuration.resource(resource))
    else {
        return;
    };
    let module = edges.module_vertex(&resource.module);
    edges.after(id, module);
    for expression in block.meta_expressions() {
        edges.refer(id, node, expression);
    }
    edges.add_protection_edges(id, resource);
}
