//! Builds the graph of an apply. Changes follow their references, deletions go in the opposite
//! order, and replacements combine both.

use super::actions::{
    BeforeReplacements, add_invocations, order_owed_before_deletions, order_with_changes,
};
use super::check_results::unchecked;
use super::deletion_order::{self, Part, Work};
use super::members::put_aside;
use super::targeting::{Selection, will_skip};
use engine_evaluate::evaluation::EvalContext;
use engine_evaluate::graph::vertex::{ConfigurationEdges, Vertex, direct_resources};
use engine_evaluate::graph::{Graph, VertexId};
use engine_model::hashing::{HashMap, HashSet};
use engine_model::object::DeposedKey;
use engine_model::plan::changes::{Action, ResourceInstanceChange};
use engine_model::plan::deferral::Deferred;
use engine_model::plan::{Plan, PlanMode};
use engine_model::target::Target;
use engine_plan::planner::leading_instance;
use engine_transaction::transaction::Progress;
use language::Dialect;
use language::diagnostics::Diagnostic;
use language::module::Configuration;
use std::collections::BTreeSet;
use values::address::{ConfigResource, InstanceKey, ResourceInstance, ResourceMode};

/// The graph, and the deposed keys of the objects that create-first replacements will delete.
pub(crate) struct ApplyGraph {
    pub(crate) graph: Graph<Vertex>,
    pub(crate) deposed: HashMap<ResourceInstance, DeposedKey>,
    /// The instances whose `before_create` actions precede the deletions of their replacements.
    pub(crate) invoked_before_deletion: BTreeSet<ResourceInstance>,
    /// The names of the planned changes that no target waits for.
    pub(crate) skipped: BTreeSet<String>,
}

/// Builds the graph. If an earlier invocation has already deposed an object, its key is reused.
pub(crate) fn build(
    context: &EvalContext,
    plan: &Plan,
    targets: &[Target],
    resumed: Option<&Progress>,
) -> ApplyGraph {
    let random = &context.environment.random;
    assemble(&context.configuration, plan, targets, resumed, || {
        let mut bytes = [0; 4];
        random.fill(&mut bytes);
        DeposedKey::new(bytes)
    })
}

/// The key of every object that is deposed in a graph which is only analysed.
pub(super) fn placeholder_key() -> DeposedKey {
    DeposedKey::new([0; 4])
}

/// The graph with placeholder deposed keys. It is for analysing a plan, and must not be walked to
/// apply one.
pub(crate) fn rehearse(
    configuration: &Configuration,
    plan: &Plan,
    targets: &[Target],
) -> Graph<Vertex> {
    assemble(configuration, plan, targets, None, placeholder_key).graph
}

/// A warning that lists the planned changes that an apply with these targets skips, if any.
pub fn skipped_changes_warning(
    configuration: &Configuration,
    plan: &Plan,
    targets: &[Target],
) -> Option<Diagnostic> {
    if targets.is_empty() {
        return None;
    }
    will_skip(&assemble(configuration, plan, targets, None, placeholder_key).skipped)
}

fn assemble(
    configuration: &Configuration,
    plan: &Plan,
    targets: &[Target],
    resumed: Option<&Progress>,
    new_key: impl Fn() -> DeposedKey,
) -> ApplyGraph {
    let destroying = plan.mode == PlanMode::Destroy;
    let unchecked = unchecked(plan);
    // As in Terraform, conditions are checked even on values that nothing uses.
    let checks_all = !destroying && !plan.is_partial();
    let changed: BTreeSet<ConfigResource> = plan
        .changes
        .resources
        .iter()
        .filter(|change| is_change(change.action))
        .map(|change| change.address.config())
        .chain(unchecked.keys().cloned())
        .collect();
    let mut deposed = HashMap::default();
    for change in
        plan.changes.resources.iter().filter(|change| change.action == Action::CreateThenDelete)
    {
        let aside = resumed
            .and_then(|progress| progress.members.get(&change.address))
            .and_then(|member| put_aside(&member.standing));
        deposed.insert(change.address.clone(), aside.unwrap_or_else(&new_key));
    }
    let mut selection = Selection::default();
    if !targets.is_empty() && !destroying {
        let (graph, ..) = work_graph(configuration, plan, &deposed, Evaluated::All);
        selection = Selection::new(graph, configuration, plan, targets);
    }
    let (mut graph, parts, before_replacements) =
        work_graph(configuration, plan, &deposed, Evaluated::Only(&changed));
    deletion_order::wait_for_removed(configuration, &mut graph, &parts);
    if !changed.is_empty() {
        order_through_unchanged(configuration, &mut graph, &changed);
    }
    order_with_changes(&mut graph);
    order_owed_before_deletions(&mut graph);
    let invoked_before_deletion = before_replacements.order_before_deletions(&mut graph);
    let skipped = selection.skipped_calls(&deposed);
    if !skipped.is_empty() {
        let vertices = graph.ids().map(|id| graph.vertex(id));
        let keep = Vec::from_iter(
            vertices.map(|vertex| !(vertex.makes_calls() && selection.skipped.contains(vertex))),
        );
        graph = graph.retain(&keep);
    }
    let roots: Vec<VertexId> = graph
        .ids()
        .filter(|id| match graph.vertex(*id) {
            Vertex::Resource(resource)
                if selection.skipped.contains(&Vertex::Expansion(resource.clone())) =>
            {
                false
            }
            vertex @ Vertex::Output(..) if selection.skipped.contains(vertex) => false,
            vertex if selection.unplanned_outputs.contains(vertex) => true,
            vertex if vertex.makes_calls() => true,
            // A partial plan evaluates only the outputs that it planned.
            Vertex::Output(module, name) => {
                let planned = plan.changes.outputs.contains_key(name);
                let output =
                    configuration.get(module).and_then(|node| node.module.outputs.get(name));
                let checked = output.is_some_and(|output| !output.preconditions.is_empty());
                if module.is_root() { planned && !destroying } else { checked && checks_all }
            }
            Vertex::Check(..) | Vertex::Validation(..) => checks_all,
            // As in Terraform, unused ephemeral resources are opened too, because their conditions
            // may fail.
            Vertex::Resource(resource) if resource.resource.mode == ResourceMode::Ephemeral => {
                checks_all
            }
            Vertex::Resource(resource) => unchecked.contains_key(resource),
            _ => false,
        })
        .collect();
    let keep = graph.reachable(roots);
    ApplyGraph { graph: graph.retain(&keep), deposed, invoked_before_deletion, skipped }
}

/// The resources whose blocks a graph evaluates. The others take their values from the plan.
#[derive(Clone, Copy)]
enum Evaluated<'a> {
    All,
    Only(&'a BTreeSet<ConfigResource>),
}

impl Evaluated<'_> {
    fn contains(self, resource: &ConfigResource) -> bool {
        match self {
            Evaluated::All => true,
            Evaluated::Only(resources) => resources.contains(resource),
        }
    }
}

/// All work of a plan, ordered by references and dependencies.
fn work_graph<'a>(
    configuration: &Configuration,
    plan: &'a Plan,
    deposed: &HashMap<ResourceInstance, DeposedKey>,
    evaluated: Evaluated<'_>,
) -> (Graph<Vertex>, Vec<Part<'a>>, BeforeReplacements) {
    let mut graph = Graph::new();
    add_keyed(&mut graph, plan, evaluated);
    let mut edges = ConfigurationEdges { configuration, graph: &mut graph };
    edges.add_named_values();
    if plan.mode != PlanMode::Destroy {
        edges.complete_modules();
    }
    add_resources(&mut edges, evaluated);
    let mut parts = Vec::new();
    for change in plan.changes.resources.iter().filter(|change| change.action != Action::NoOp) {
        let key = if change.deposed.is_none() { deposed.get(&change.address) } else { None };
        add_change(&mut edges, plan, change, key.cloned(), &mut parts);
    }
    let before_replacements = add_invocations(&mut edges, plan, deposed);
    follow_leading_instances(configuration, &mut graph);
    // The data sources of checks are read after all deletions, so no deletion can wait for them.
    parts.retain(|part| !is_in_check(configuration, &part.change.address));
    deletion_order::order(&mut graph, plan, &parts);
    settle_before_checks(configuration, &mut graph);
    (graph, parts, before_replacements)
}

/// Adds vertices that let a reference wait only for the instances of one key, unless one of those
/// takes its value from the plan. That happens only when its whole resource is finished.
fn add_keyed(graph: &mut Graph<Vertex>, plan: &Plan, evaluated: Evaluated<'_>) {
    let changing = plan
        .changes
        .resources
        .iter()
        .filter(|change| is_change(change.action))
        .map(|change| &change.address)
        .filter(|a| a.key != InstanceKey::None);
    let changing_instances: HashSet<&ResourceInstance> = changing.clone().collect();
    let keyed = |address: &ResourceInstance| Vertex::Keyed(address.config(), address.key.clone());
    let staying = plan
        .refreshed
        .keys()
        .filter(|a| a.key != InstanceKey::None && !changing_instances.contains(a));
    let staying: HashSet<Vertex> = match evaluated {
        Evaluated::All => HashSet::default(),
        Evaluated::Only(_) => staying.map(keyed).collect(),
    };
    for address in changing.filter(|address| !staying.contains(&keyed(address))) {
        let id = graph.add(keyed(address));
        let change = graph.add(Vertex::Change(address.clone()));
        graph.connect(id, change);
    }
}

/// The graph that evaluates named values from the values of resources.
pub(super) fn value_graph(configuration: &Configuration) -> Graph<Vertex> {
    let mut graph = Graph::new();
    let mut edges = ConfigurationEdges { configuration, graph: &mut graph };
    edges.add_named_values();
    add_resources(&mut edges, Evaluated::Only(&BTreeSet::new()));
    graph
}

/// Adds a vertex for every resource, and the dependencies of those that are evaluated.
fn add_resources(edges: &mut ConfigurationEdges<'_>, evaluated: Evaluated<'_>) {
    let configuration = edges.configuration;
    for node in configuration.modules() {
        for resource in node.module.resources.keys() {
            let resource = resource.in_module(&node.path);
            let whole_resource = edges.graph.add(Vertex::Resource(resource.clone()));
            if resource.resource.mode == ResourceMode::Ephemeral {
                // The plan does not store an ephemeral resource, so it is opened again.
                edges.add_resource_edges(whole_resource, &resource);
                if let Some(address) = configuration.provider_for(&resource) {
                    let provider = edges.add_provider(&address);
                    edges.graph.connect(whole_resource, provider);
                }
                continue;
            }
            let expansion = edges.graph.add(Vertex::Expansion(resource.clone()));
            edges.graph.connect(whole_resource, expansion);
            let module = edges.module_vertex(&node.path);
            edges.after(expansion, module);
            if evaluated.contains(&resource) {
                edges.add_resource_edges(expansion, &resource);
                if let Some(address) = configuration.provider_for(&resource) {
                    let provider = edges.add_provider(&address);
                    edges.graph.connect(expansion, provider);
                }
            }
        }
    }
}

/// Makes the dependents of an unchanged resource wait for that resource's dependencies. These edges
/// cause nothing to be evaluated, started or opened, and the order of deletions takes priority.
fn order_through_unchanged(
    configuration: &Configuration,
    graph: &mut Graph<Vertex>,
    changed: &BTreeSet<ConfigResource>,
) {
    let mut references = Graph::new();
    let mut edges = ConfigurationEdges { configuration, graph: &mut references };
    edges.add_named_values();
    edges.complete_modules();
    let mut unchanged = Vec::new();
    for id in graph.ids() {
        if let Vertex::Resource(resource) = graph.vertex(id)
            && !changed.contains(resource)
        {
            let referring = edges.graph.add(Vertex::Resource(resource.clone()));
            edges.add_resource_edges(referring, resource);
            unchanged.extend(
                (resource.resource.mode != ResourceMode::Ephemeral).then_some((id, referring)),
            );
        }
    }
    let mut waits = Vec::new();
    for (id, referring) in unchanged {
        let dependencies = direct_resources(&references, referring)
            .into_iter()
            .filter(|on| on.resource.mode != ResourceMode::Ephemeral);
        waits.extend(dependencies.filter_map(|on| Some((id, graph.id(&Vertex::Resource(on))?))));
    }
    graph.connect_where_acyclic(&waits);
}

/// Makes instances that reference a sibling instance wait for it.
fn follow_leading_instances(configuration: &Configuration, graph: &mut Graph<Vertex>) {
    for id in graph.ids() {
        if let Vertex::Change(address) = graph.vertex(id)
            && let Some(key) = configuration.resource(&address.config()).and_then(leading_instance)
            && key != address.key
            && let Some(leading) = graph.id(&Vertex::Change(address.containing().instance(key)))
        {
            graph.connect(id, leading);
        }
    }
}

/// Makes the data sources of check blocks wait for all changes, so that they see the result.
fn settle_before_checks(configuration: &Configuration, graph: &mut Graph<Vertex>) {
    let in_check = |address| is_in_check(configuration, address);
    let (reads, changes): (Vec<VertexId>, Vec<VertexId>) = graph
        .ids()
        .filter(|id| matches!(graph.vertex(*id), Vertex::Change(_) | Vertex::Destroy(..)))
        .partition(|id| matches!(graph.vertex(*id), Vertex::Change(address) if in_check(address)));
    if reads.is_empty() {
        return;
    }
    let settled = graph.add(Vertex::Settled);
    for change in changes {
        graph.connect(settled, change);
    }
    for read in reads {
        graph.connect(read, settled);
    }
}

fn is_in_check(configuration: &Configuration, address: &ResourceInstance) -> bool {
    configuration.resource(&address.config()).is_some_and(|block| block.check.is_some())
}

fn is_change(action: Action) -> bool {
    !matches!(action, Action::NoOp | Action::Delete | Action::Forget)
}

fn add_change<'a>(
    edges: &mut ConfigurationEdges<'_>,
    plan: &Plan,
    change: &'a ResourceInstanceChange,
    key: Option<DeposedKey>,
    parts: &mut Vec<Part<'a>>,
) {
    let address = &change.address;
    let changed = if is_change(change.action) {
        let id = edges.graph.add(Vertex::Change(address.clone()));
        let expansion = edges.graph.add(Vertex::Expansion(address.config()));
        edges.graph.connect(id, expansion);
        let whole_resource = edges.graph.add(Vertex::Resource(address.config()));
        edges.graph.connect(whole_resource, id);
        parts.push(Part { id, work: Work::Change, change });
        Some(id)
    } else {
        None
    };
    if matches!(change.action, Action::Create | Action::Update | Action::Read | Action::NoOp) {
        return;
    }
    if key.is_some() && plan.changes.deferred.contains_key(&Deferred::Deposed(address.clone())) {
        return;
    }
    let object = key.or_else(|| change.deposed.clone());
    let deletion = edges.graph.add(Vertex::Destroy(address.clone(), object));
    let provider = edges.add_provider(&change.provider);
    edges.graph.connect(deletion, provider);
    // Only Terraform orders forgetting like a deletion.
    if change.action == Action::Forget && edges.configuration.dialect() == Dialect::OpenTofu {
        return;
    }
    let work = match change.action {
        Action::CreateThenDelete => Work::DeleteLast,
        Action::Delete if change.create_before_destroy => Work::DeleteLast,
        _ => Work::DeleteFirst,
    };
    parts.push(Part { id: deletion, work, change });
    if let Some(changed) = changed {
        match change.action {
            Action::CreateThenDelete => edges.graph.connect(deletion, changed),
            _ => edges.graph.connect(changed, deletion),
        }
    }
}
