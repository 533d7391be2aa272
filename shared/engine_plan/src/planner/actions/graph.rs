//! The vertices and edges of actions in a planning graph.

use engine_evaluate::evaluation::Operation;
use engine_evaluate::evaluation::declared_action::uses_caller;
use engine_evaluate::graph::VertexId;
use engine_evaluate::graph::vertex::{ConfigurationEdges, Vertex};
use engine_model::hashing::HashSet;
use engine_model::plan::PlanMode;
use language::module::{ActionTrigger, Configuration, ModuleNode, ResourceBlock, TriggeredKey};
use values::address::{Action, ActionInstance, ConfigAction, ConfigResource};

/// Adds the vertices for actions. Validation gets every action. A plan gets only those that a
/// change can trigger or that `-invoke` names.
pub(in crate::planner) fn add_vertices(
    edges: &mut ConfigurationEdges<'_>,
    operation: Operation,
    mode: PlanMode,
    invoke: Option<&ActionInstance>,
) {
    let configuration = edges.configuration;
    if operation == Operation::Validate {
        for node in configuration.modules() {
            add_validations(edges, node);
        }
    } else if operation == Operation::Plan && mode != PlanMode::RefreshOnly {
        let mut waits = Vec::new();
        for node in configuration.modules() {
            add_triggers(edges, node, mode, &mut waits);
        }
        edges.graph.connect_where_acyclic(&waits);
    }
    if let Some(invoke) = invoke
        && let Some(block) = configuration.action(&invoke.config())
    {
        let id = edges.graph.add(Vertex::Invoked(invoke.clone()));
        let action = edges.add_action(&invoke.config());
        edges.graph.connect(id, action);
        if uses_caller(block) {
            for caller in callers_of(configuration, &invoke.config()) {
                let caller = edges.graph.add(Vertex::Resource(caller));
                edges.graph.connect(id, caller);
            }
        }
    }
}

/// The actions that any trigger names.
pub(in crate::planner) fn called_actions(configuration: &Configuration) -> HashSet<ConfigAction> {
    let mut actions = HashSet::default();
    for node in configuration.modules().filter(|node| !node.module.actions.is_empty()) {
        for block in node.module.resources.values() {
            actions.extend(actions_of(block).map(|action| action.in_module(&node.path)));
        }
    }
    actions
}

/// The resources whose triggers name an action.
pub(super) fn callers_of(
    configuration: &Configuration,
    action: &ConfigAction,
) -> Vec<ConfigResource> {
    let Some(node) = configuration.get(&action.module) else { return Vec::new() };
    let mut callers = Vec::new();
    for (resource, block) in &node.module.resources {
        if actions_of(block).any(|called| *called == action.action) {
            callers.push(resource.in_module(&node.path));
        }
    }
    callers
}

/// The actions that a resource's triggers name.
pub(super) fn actions_of(block: &ResourceBlock) -> impl Iterator<Item = &Action> {
    let triggered = block.lifecycle.action_triggers.iter().flat_map(|trigger| &trigger.actions);
    triggered.map(|triggered| &triggered.action)
}

/// Adds a module's actions, and a vertex for each resource that validates them as it calls them.
fn add_validations(edges: &mut ConfigurationEdges<'_>, node: &ModuleNode) {
    for action in node.module.actions.keys() {
        edges.add_action(&action.in_module(&node.path));
    }
    for (resource, block) in &node.module.resources {
        let resource = resource.in_module(&node.path);
        for trigger in &block.lifecycle.action_triggers {
            let id = add_triggers_vertex(edges, &resource);
            add_trigger(edges, id, node, trigger);
        }
    }
}

/// Adds a vertex that plans the actions of each resource with triggers. A resource also depends on
/// what its triggers and their actions refer to. Those edges are added to `waits`, because an
/// action may refer to a dependent of its resource.
fn add_triggers(
    edges: &mut ConfigurationEdges<'_>,
    node: &ModuleNode,
    mode: PlanMode,
    waits: &mut Vec<(VertexId, VertexId)>,
) {
    let can_fire = |trigger: &&ActionTrigger| {
        mode == PlanMode::Normal || trigger.events.iter().any(|event| event.is_destroy())
    };
    for (resource, block) in &node.module.resources {
        let triggers: Vec<_> = block.lifecycle.action_triggers.iter().filter(can_fire).collect();
        if triggers.is_empty() {
            continue;
        }
        let resource = resource.in_module(&node.path);
        let id = add_triggers_vertex(edges, &resource);
        for trigger in triggers {
            add_trigger(edges, id, node, trigger);
        }
        if mode != PlanMode::Normal {
            continue;
        }
        let resource_id = edges.graph.add(Vertex::Resource(resource));
        let mut referred = Vec::new();
        for on in edges.graph.dependencies(id) {
            match edges.graph.vertex(on) {
                Vertex::Action(_) => referred.extend(edges.graph.dependencies(on)),
                _ => referred.push(on),
            }
        }
        referred.retain(|on| *on != resource_id);
        waits.extend(referred.into_iter().map(|on| (resource_id, on)));
    }
}

fn add_triggers_vertex(edges: &mut ConfigurationEdges<'_>, resource: &ConfigResource) -> VertexId {
    let resource_id = edges.graph.add(Vertex::Resource(resource.clone()));
    let id = edges.graph.add(Vertex::Triggers(resource.clone()));
    edges.graph.connect(id, resource_id);
    id
}

fn add_trigger(
    edges: &mut ConfigurationEdges<'_>,
    id: VertexId,
    node: &ModuleNode,
    trigger: &ActionTrigger,
) {
    if let Some(condition) = &trigger.condition {
        edges.refer(id, node, condition);
    }
    for triggered_action in &trigger.actions {
        if let TriggeredKey::Computed(key) = &triggered_action.key {
            edges.refer(id, node, key);
        }
        let action = triggered_action.action.in_module(&node.path);
        if edges.configuration.action(&action).is_some() {
            let action = edges.add_action(&action);
            edges.graph.connect(id, action);
        }
    }
}
