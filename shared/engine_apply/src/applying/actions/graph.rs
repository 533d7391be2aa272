//! The vertices and edges of actions in an apply graph.
//!
//! The actions before a create or an update run in its vertex, and those after it get a vertex that
//! waits for it. The actions around a deletion run in its vertex, with their planned arguments.
//! An action that an earlier apply has left may have no change to wait for.

use engine_evaluate::evaluation::declared_action::{references_to, uses_caller};
use engine_evaluate::graph::vertex::{ConfigurationEdges, Vertex};
use engine_evaluate::graph::{Graph, VertexId};
use engine_model::hashing::{HashMap, HashSet};
use engine_model::object::DeposedKey;
use engine_model::plan::Plan;
use engine_model::plan::actions::{ActionInvocation, Triggered};
use language::module::Configuration;
use language::reference::{Subject, references_in};
use language::syntax::ast::Expression;
use std::collections::{BTreeMap, BTreeSet};
use values::address::{ConfigResource, ResourceInstance};

/// By resource, the replacements whose `before_create` actions could precede their deletions.
#[derive(Default)]
pub(in crate::applying) struct BeforeReplacements(BTreeMap<ConfigResource, Replacements>);

#[derive(Default)]
struct Replacements {
    deletions: BTreeMap<ResourceInstance, VertexId>,
    /// What their actions wait for.
    awaited: BTreeSet<VertexId>,
}

impl BeforeReplacements {
    /// Makes the deletions wait for what the actions need, unless that comes after one of them, as
    /// a replaced dependency does. Returns the instances whose deletions wait. Call it when the
    /// graph has all other edges.
    pub(in crate::applying) fn order_before_deletions(
        self,
        graph: &mut Graph<Vertex>,
    ) -> BTreeSet<ResourceInstance> {
        let mut waits = Vec::new();
        // One edge stands for all instances, so that a cycle is searched only once.
        for Replacements { deletions, awaited } in self.0.values() {
            let waiting = graph.add(Vertex::Join(graph.len()));
            for deletion in deletions.values() {
                graph.connect(*deletion, waiting);
            }
            let ready = graph.add(Vertex::Join(graph.len()));
            for on in awaited {
                graph.connect(ready, *on);
            }
            waits.push((waiting, ready));
        }
        graph.connect_where_acyclic(&waits);
        let mut instances = BTreeSet::new();
        for (replacements, (waiting, ready)) in self.0.into_values().zip(waits) {
            if graph.dependencies(waiting).any(|on| on == ready) {
                instances.extend(replacements.deletions.into_keys());
            }
        }
        instances
    }
}

/// Adds the plan's invocations. `deposed` has the keys of the objects that replacements depose.
pub(in crate::applying) fn add_invocations(
    edges: &mut ConfigurationEdges<'_>,
    plan: &Plan,
    deposed: &HashMap<ResourceInstance, DeposedKey>,
) -> BeforeReplacements {
    let configuration = edges.configuration;
    let mut before_replacements = BeforeReplacements::default();
    let detached = detach_triggering_resources(edges, plan);
    for invocation in &plan.changes.actions.all {
        let triggered = invocation.triggered();
        if let Some(Triggered { resource, event, owed, .. }) = triggered
            && event.is_destroy()
        {
            let invoking = match owed {
                Some(_) => Some(add_after_earlier_deletion(edges.graph, plan, resource)),
                None => edges
                    .graph
                    .id(&Vertex::Destroy(resource.clone(), deposed.get(resource).cloned())),
            };
            if let Some(invoking) = invoking {
                let provider = edges.add_provider(&invocation.provider);
                edges.graph.connect(invoking, provider);
            }
            continue;
        }
        let action = edges.add_action(&invocation.address.config());
        let mut awaited = vec![action];
        awaited.extend(detached.get(&action).into_iter().flatten());
        let Some(triggered) = triggered else {
            let id = edges.graph.add(Vertex::Invoked(invocation.address.clone()));
            edges.graph.connect(id, action);
            continue;
        };
        let resource = &triggered.resource;
        let Some(change) = followed_vertex(edges.graph, resource) else { continue };
        let invoking = if triggered.event.is_before() {
            let own = resource.config();
            awaited.retain(|id| !edges.graph.vertex(*id).is_value_of(&own));
            if let Some(deletion) = edges.graph.id(&Vertex::Destroy(resource.clone(), None))
                && may_precede_deletion(configuration, plan, resource)
            {
                let replacements = before_replacements.0.entry(own).or_default();
                replacements.deletions.insert(resource.clone(), deletion);
                replacements.awaited.extend(&awaited);
            }
            change
        } else {
            awaited.push(change);
            edges.graph.add(Vertex::InvokedAfter(resource.clone()))
        };
        for on in awaited {
            edges.graph.connect(invoking, on);
        }
        if let Some(condition) = pending_condition(configuration, triggered)
            && let Some(node) = configuration.get(&resource.module.path())
        {
            edges.refer(invoking, node, condition);
        }
    }
    before_replacements
}

/// The change of an instance or, if the plan has none, the vertex that gives it its value.
fn followed_vertex(graph: &Graph<Vertex>, resource: &ResourceInstance) -> Option<VertexId> {
    let change = graph.id(&Vertex::Change(resource.clone()));
    change.or_else(|| graph.id(&Vertex::Resource(resource.config())))
}

/// Adds the vertex for the actions that an earlier apply's deletion has left. It follows the
/// deletion if that is still to do, and otherwise precedes the rest of a replacement.
fn add_after_earlier_deletion(
    graph: &mut Graph<Vertex>,
    plan: &Plan,
    resource: &ResourceInstance,
) -> VertexId {
    let id = graph.add(Vertex::InvokedAfterDeletion(resource.clone()));
    let keys =
        plan.refreshed.get(resource).into_iter().flat_map(|instance| instance.deposed.keys());
    let deletions: Vec<VertexId> = keys
        .filter_map(|key| graph.id(&Vertex::Destroy(resource.clone(), Some(key.clone()))))
        .collect();
    if deletions.is_empty()
        && let Some(change) = graph.id(&Vertex::Change(resource.clone()))
    {
        graph.connect(change, id);
    }
    for deletion in deletions {
        graph.connect(id, deletion);
    }
    id
}

/// Makes all deletions wait for the actions that earlier deletions have left. Those may need the
/// dependencies of their objects, which are no longer recorded.
pub(in crate::applying) fn order_owed_before_deletions(graph: &mut Graph<Vertex>) {
    let owed =
        graph.ids().filter(|id| matches!(graph.vertex(*id), Vertex::InvokedAfterDeletion(_)));
    let owed: Vec<VertexId> = owed.collect();
    if owed.is_empty() {
        return;
    }
    let waiting = graph.add(Vertex::Join(graph.len()));
    for id in graph.ids() {
        if matches!(graph.vertex(id), Vertex::Destroy(..)) {
            graph.connect(id, waiting);
        }
    }
    let waits: Vec<_> = owed.into_iter().map(|on| (waiting, on)).collect();
    graph.connect_joins_where_acyclic(&waits, |vertex| matches!(vertex, Vertex::Join(_)));
}

/// An action cannot wait for a resource whose change it precedes, although it may refer to it.
/// Removes those edges and returns them by action, for the action's other invocations.
fn detach_triggering_resources(
    edges: &mut ConfigurationEdges<'_>,
    plan: &Plan,
) -> HashMap<VertexId, Vec<VertexId>> {
    let mut detached = HashMap::<_, Vec<_>>::default();
    let mut seen = HashSet::default();
    for invocation in &plan.changes.actions.all {
        let Some(trigger) = invocation.lifecycle() else { continue };
        let address = invocation.address.config();
        let resource = trigger.resource.config();
        if !trigger.event.is_before() || !seen.insert((address.clone(), resource.clone())) {
            continue;
        }
        // The action's own vertex evaluates its `count` or `for_each`.
        let block = edges.configuration.action(&address);
        let keys = block.and_then(|block| block.repetition.expression());
        let own_name = Subject::Resource(resource.resource.clone());
        let mut references = keys.into_iter().flat_map(references_in).flatten();
        if references.any(|reference| reference.subject == own_name) {
            continue;
        }
        let action = edges.add_action(&address);
        for on in Vec::from_iter(edges.graph.dependencies(action)) {
            if edges.graph.vertex(on).is_value_of(&resource) {
                edges.graph.disconnect(action, on);
                detached.entry(action).or_default().push(on);
            }
        }
    }
    detached
}

/// Whether the `before_create` actions of a replacement may run before its deletion, so that their
/// failure leaves the old object. They may unless the deletion has actions of its own, or they need
/// values of the new object.
fn may_precede_deletion(
    configuration: &Configuration,
    plan: &Plan,
    resource: &ResourceInstance,
) -> bool {
    let actions = &plan.changes.actions;
    let needs_new_object = |invocation: &ActionInvocation| {
        let block = configuration.action(&invocation.address.config());
        invocation.triggered().is_some_and(|triggered| triggered.is_conditional)
            || block.is_some_and(|block| {
                uses_caller(block) || !references_to(block, &resource.resource).is_empty()
            })
    };
    let mut around =
        actions.at_deletion(resource, true).chain(actions.at_deletion(resource, false));
    around.next().is_none() && !actions.at_change(resource, true).any(needs_new_object)
}

/// The trigger's condition, if the plan has left it to the apply.
pub(super) fn pending_condition<'c>(
    configuration: &'c Configuration,
    triggered: &Triggered,
) -> Option<&'c Expression> {
    if !triggered.is_conditional {
        return None;
    }
    let block = configuration.resource(&triggered.resource.config())?;
    block.lifecycle.action_triggers.get(triggered.block)?.condition.as_ref()
}

/// Makes the actions after a change a part of it: its dependents wait for them, and it waits for
/// what they refer to. An action may refer to a dependent, so a wait that closes a cycle is
/// dropped.
pub(in crate::applying) fn order_with_changes(graph: &mut Graph<Vertex>) {
    let mut followed = Vec::new();
    for id in graph.ids() {
        if let Vertex::InvokedAfter(address) = graph.vertex(id)
            && let Some(change) = followed_vertex(graph, address)
            && let Some(expansion) = graph.id(&Vertex::Expansion(address.config()))
        {
            followed.push((id, change, expansion));
        }
    }
    if followed.is_empty() {
        return;
    }
    let dependents = graph.dependents();
    let mut by_dependent = BTreeMap::<VertexId, Vec<VertexId>>::new();
    let mut awaited = BTreeSet::new();
    for (after, change, expansion) in followed {
        for dependent in &dependents[change.index()] {
            if matches!(graph.vertex(*dependent), Vertex::InvokedAfter(_)) {
                continue;
            }
            by_dependent.entry(*dependent).or_default().push(after);
        }
        awaited
            .extend(graph.dependencies(after).filter(|on| *on != change).map(|on| (expansion, on)));
    }
    let mut waits = Vec::new();
    // One edge stands for all instances, so that a cycle is searched only once.
    for (dependent, actions) in by_dependent {
        let join = graph.add(Vertex::Join(graph.len()));
        for after in actions {
            graph.connect(join, after);
        }
        waits.push((dependent, join));
    }
    for (expansion, on) in awaited {
        match graph.vertex(on) {
            Vertex::Action(_) => waits.extend(graph.dependencies(on).map(|on| (expansion, on))),
            _ => waits.push((expansion, on)),
        }
    }
    graph.connect_joins_where_acyclic(&waits, |vertex| {
        matches!(vertex, Vertex::Resource(_) | Vertex::Keyed(..) | Vertex::Join(_))
    });
}
