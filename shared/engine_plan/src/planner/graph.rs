//! The graph of a planning walk.

use super::import_targets::ImportBlock;
use super::targeting::{Targeting, modules_include_removed};
use super::{Rehearsed, actions, generated};
use engine_evaluate::evaluation::{EvalContext, Operation};
use engine_evaluate::graph::references::references_of_block;
use engine_evaluate::graph::vertex::{
    ConfigurationEdges, Vertex, direct_resources, provider_exists,
};
use engine_evaluate::graph::{Graph, VertexId};
use engine_model::hashing::{HashMap, HashSet};
use engine_model::plan::PlanMode;
use engine_model::plan::dependents::SelfReferringModules;
use engine_model::plan::options::PlanOptions;
use engine_model::state::State;
use language::Dialect;
use language::module::Configuration;
use language::reference::{Reference, Subject};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, RwLock};
use values::address::{
    ConfigAction, ConfigResource, ProviderConfigAddress, ResourceInstance, ResourceMode,
};

/// Facts that planning derives from the dependency graph.
pub struct PlanGraph {
    /// Recorded instances by resource.
    pub(crate) recorded: BTreeMap<ConfigResource, Vec<ResourceInstance>>,
    /// The resources that each resource references, without following references through other
    /// resources.
    pub(crate) dependencies: HashMap<ConfigResource, Arc<[ConfigResource]>>,
    /// A cache of the dependencies to store in records, for the resources planned so far.
    pub(super) dependencies_to_record: RwLock<HashMap<ConfigResource, Arc<[ConfigResource]>>>,
    /// Resources that set `create_before_destroy`, or inherit it from a dependent.
    pub(crate) create_before_destroy: HashSet<ConfigResource>,
    /// Like `create_before_destroy`, but also inherited from dependents that targeting leaves out.
    /// Records store this value, and it orders later deletions.
    pub(super) create_before_destroy_to_record: HashSet<ConfigResource>,
    /// For each data source, the managed resources whose pending changes postpone its read until
    /// the apply.
    pub(crate) data_depends_on: HashMap<ConfigResource, BTreeSet<ConfigResource>>,
    /// Modules of the configuration whose instances may refer to each other.
    pub(super) self_referring_modules: SelfReferringModules,
    /// The effect of `-target` and `-exclude`.
    pub(crate) targeting: Targeting,
    /// The actions that triggers name.
    pub(super) called_actions: HashSet<ConfigAction>,
    /// The import blocks of each resource, with those of outer modules first.
    imports: HashMap<ConfigResource, Vec<ImportBlock>>,
}

impl PlanGraph {
    /// The import blocks of a resource, with those of outer modules first.
    pub(super) fn imports(&self, resource: &ConfigResource) -> &[ImportBlock] {
        self.imports.get(resource).map_or(&[], Vec::as_slice)
    }
}

pub fn build(
    context: &EvalContext,
    options: &PlanOptions,
    previous: &State,
    rehearsed: &Rehearsed,
) -> (PlanGraph, Graph<Vertex>) {
    let mode = options.mode;
    let targets = &*options.targets;
    let configuration = &*context.configuration;
    let mut graph = Graph::new();
    let mut recorded = BTreeMap::<ConfigResource, Vec<ResourceInstance>>::new();
    for address in previous.instances.keys() {
        recorded.entry(address.config()).or_default().push(address.clone());
    }
    let declared: Vec<ConfigResource> = configuration
        .modules()
        .flat_map(|node| {
            node.module.resources.keys().map(|resource| resource.in_module(&node.path))
        })
        .collect();
    let destroying = mode == PlanMode::Destroy;
    let mut edges = ConfigurationEdges { configuration, graph: &mut graph };
    edges.add_named_values();
    let mut resources = Vec::new();
    for resource in &declared {
        let id = edges.graph.add(Vertex::Resource(resource.clone()));
        // A destroy plan does not evaluate managed resource blocks. It does evaluate data sources
        // and ephemeral resources, because provider blocks may reference them.
        if !destroying || resource.resource.mode != ResourceMode::Managed {
            edges.add_resource_edges(id, resource);
        } else {
            edges.add_protection_edges(id, resource);
        }
        // A missing provider configuration is reported when its resources are planned.
        let provider = configuration.provider_for(resource);
        if let Some(address) = provider.filter(|address| provider_exists(configuration, address)) {
            let provider = edges.add_provider(&address);
            edges.graph.connect(id, provider);
        }
    }
    if !destroying {
        edges.add_import_edges();
        edges.complete_modules();
        let imports = generated::without_resource(configuration);
        let providers = imports.filter_map(|i| generated::provider_of(configuration, i));
        for provider in providers.filter(|address| provider_exists(configuration, address)) {
            edges.add_provider(&provider);
        }
    }
    // As in Terraform, a resource that refers to itself is refused when it is planned.
    if context.operation == Operation::Validate {
        for id in edges.graph.ids() {
            if matches!(edges.graph.vertex(id), Vertex::Resource(_)) {
                edges.graph.disconnect(id, id);
            }
        }
    }
    actions::add_vertices(&mut edges, context.operation, mode, options.invoke.as_ref());
    for (resource, instances) in &recorded {
        let vertex = Vertex::Resource(resource.clone());
        let is_declared = edges.graph.id(&vertex).is_some();
        let id = edges.graph.add(vertex);
        let only_deletes = !is_declared || destroying;
        resources.extend(only_deletes.then_some(id));
        // The apply graph orders deletions. Planning them needs only the provider.
        let providers: BTreeSet<&ProviderConfigAddress> = instances
            .iter()
            .filter_map(|address| previous.instances.get(address))
            .flat_map(|i| i.current.iter().chain(i.deposed.values()))
            .map(|object| &object.provider)
            // If a provider with `for_each` created the object, the same provider instance deletes
            // it, whatever its resource uses now.
            .filter(|provider| only_deletes || provider.has_key())
            .collect();
        let providers =
            providers.into_iter().map(|address| configuration.recorded_provider(address));
        for address in providers.filter(|address| provider_exists(configuration, address)) {
            let provider = edges.add_provider(&address);
            edges.graph.connect(id, provider);
        }
    }
    // A destroy deletes a module's dependents before the resources that were removed from it. In
    // other plans those resources are no dependencies, because the records outlive them.
    if rehearsed.is_under_way {
        add_orphans_to_modules(&mut graph, &resources);
    }
    let dependencies: HashMap<_, _> = declared
        .iter()
        .filter_map(|resource| {
            let id = graph.id(&Vertex::Resource(resource.clone()))?;
            Some((resource.clone(), Arc::from(direct_resources(&graph, id))))
        })
        .collect();
    if !destroying && !rehearsed.is_under_way && modules_include_removed(configuration) {
        add_orphans_to_modules(&mut graph, &resources);
    }
    let data_depends_on = data_depends_on(context, &mut graph, &declared);
    let mut imports = HashMap::<_, Vec<_>>::default();
    for block in ImportBlock::all(configuration) {
        imports.entry(block.target.clone()).or_default().push(block);
    }
    let self_referring_modules = self_referring_modules(configuration, &graph);
    let create_before_destroy_to_record = create_before_destroy(context, &graph, &declared);
    let mut targeting = Targeting::default();
    if !targets.is_empty() {
        let keep;
        (targeting, keep) = if destroying {
            Targeting::select_deletions(targets, &graph, previous, rehearsed)
        } else {
            Targeting::select(targets, configuration, &graph, previous)
        };
        graph = graph.retain(&keep);
    } else if !options.excludes.is_empty() {
        let keep;
        (targeting, keep) = Targeting::exclude(&options.excludes, &graph, mode, previous);
        graph = graph.retain(&keep);
    } else if destroying && context.operation == Operation::Plan {
        // An object that is already deleted may still be owed an action.
        let owing = options.owed.0.keys().map(|address| Vertex::Resource(address.config()));
        resources.extend(owing.filter_map(|vertex| graph.id(&vertex)));
        graph = for_deletions(graph, resources);
    }
    let evaluated =
        Vec::from_iter(declared.into_iter().filter(|resource| targeting.evaluates(resource)));
    let plan_graph = PlanGraph {
        imports,
        called_actions: actions::called_actions(configuration),
        recorded,
        dependencies,
        dependencies_to_record: RwLock::default(),
        create_before_destroy: create_before_destroy(context, &graph, &evaluated),
        create_before_destroy_to_record,
        data_depends_on,
        self_referring_modules,
        targeting,
    };
    (plan_graph, graph)
}

/// Makes each module wait for the resources that were removed from it, so that a data source that
/// depends on the module sees their deletion as a pending change.
fn add_orphans_to_modules(graph: &mut Graph<Vertex>, orphans: &[VertexId]) {
    let edges = orphans.iter().filter_map(|id| {
        let Vertex::Resource(resource) = graph.vertex(*id) else { return None };
        Some((graph.id(&Vertex::WholeModule(resource.module.clone()))?, *id))
    });
    graph.connect_where_acyclic(&edges.collect::<Vec<_>>());
}

/// Reduces the graph to the vertices needed to plan the deletion of these resources.
fn for_deletions(graph: Graph<Vertex>, resources: Vec<VertexId>) -> Graph<Vertex> {
    // A data source has nothing to delete. It is read only if a provider needs it.
    let deleting = resources.into_iter().filter(|id| match graph.vertex(*id) {
        Vertex::Resource(r) => r.resource.mode == ResourceMode::Managed,
        _ => false,
    });
    let deleting: Vec<VertexId> = deleting.collect();
    let triggers = deleting.iter().filter_map(|id| match graph.vertex(*id) {
        Vertex::Resource(resource) => graph.id(&Vertex::Triggers(resource.clone())),
        _ => None,
    });
    // Root variables are validated in a destroy plan too, as users expect.
    let variables = graph.ids().filter(|id| match graph.vertex(*id) {
        Vertex::Variable(path, _) | Vertex::Validation(path, _) => path.is_root(),
        _ => false,
    });
    let keep = graph.reachable(deleting.iter().copied().chain(triggers).chain(variables));
    graph.retain(&keep)
}

fn self_referring_modules(
    configuration: &Configuration,
    graph: &Graph<Vertex>,
) -> SelfReferringModules {
    let repeated = configuration.modules().flat_map(|caller| {
        let repeated = caller
            .module
            .module_calls
            .iter()
            .filter(|(_, call)| call.count().or(call.for_each()).is_some());
        repeated.filter_map(|(name, _)| caller.children.get(name))
    });
    let self_referring = repeated.filter(|node| {
        let variables = node
            .module
            .variables
            .keys()
            .filter_map(|name| graph.id(&Vertex::Variable(node.path.clone(), name.clone())));
        graph
            .reached(variables)
            .any(|vertex| matches!(vertex, Vertex::Output(module, _) if *module == node.path))
    });
    self_referring.map(|node| &node.path).collect()
}

fn create_before_destroy(
    context: &EvalContext,
    graph: &Graph<Vertex>,
    declared: &[ConfigResource],
) -> HashSet<ConfigResource> {
    let explicit_ids: Vec<VertexId> = declared
        .iter()
        .filter(|resource| {
            let block = context.configuration.resource(resource);
            block.is_some_and(|block| block.lifecycle.create_before_destroy == Some(true))
        })
        .filter_map(|resource| graph.id(&Vertex::Resource(resource.clone())))
        .collect();
    graph
        .reached(explicit_ids)
        .filter_map(|vertex| match vertex {
            Vertex::Resource(r) if r.resource.mode == ResourceMode::Managed => Some(r.clone()),
            _ => None,
        })
        .collect()
}

fn data_depends_on(
    context: &EvalContext,
    graph: &mut Graph<Vertex>,
    declared: &[ConfigResource],
) -> HashMap<ConfigResource, BTreeSet<ConfigResource>> {
    let configuration = &*context.configuration;
    let mut by_data_source = HashMap::default();
    for resource in declared.iter().filter(|resource| resource.resource.mode == ResourceMode::Data)
    {
        let Some(node) = configuration.get(&resource.module) else { continue };
        let Some(block) = node.module.resources.get(&resource.resource) else { continue };
        let edges = ConfigurationEdges { configuration, graph };
        let mut direct = BTreeSet::new();
        let mut through = Vec::new();
        for traversal in block.depends_on.iter() {
            match Reference::parse(traversal).map(|reference| reference.subject) {
                Ok(Subject::Resource(on)) => {
                    direct.insert(on.in_module(&node.path));
                }
                _ => through.extend(edges.depended(node, std::slice::from_ref(traversal))),
            }
        }
        // Unlike the data source's own `depends_on`, an enclosing module's includes transitive
        // dependencies. In Terraform, so does that of a module that it refers to as a whole.
        let referred = match configuration.dialect() {
            Dialect::Terraform => edges.targets(node, references_of_block(block)),
            Dialect::OpenTofu => Vec::new(),
        };
        let modules = referred
            .iter()
            .filter_map(|vertex| match vertex {
                Vertex::WholeModule(path) => Some(path),
                _ => None,
            })
            .chain([&resource.module]);
        for (caller, depends_on) in modules.flat_map(|path| edges.module_depends_on(path)) {
            through.extend(edges.depended(&caller, &depends_on));
        }
        // A referenced attribute, such as a name, may be known before the object exists.
        direct.extend(references_of_block(block).iter().filter_map(|reference| {
            match &reference.subject {
                Subject::Resource(on) => Some(on.in_module(&node.path)),
                _ => None,
            }
        }));
        let lifecycle = &block.lifecycle;
        if !(lifecycle.preconditions.is_empty() && lifecycle.postconditions.is_empty()) {
            // A change to any transitive dependency may decide whether a condition holds.
            through.push(Vertex::Resource(resource.clone()));
        }
        let reached = graph.reached(through.iter().filter_map(|vertex| graph.id(vertex)));
        let reached = reached.filter_map(|vertex| match vertex {
            Vertex::Resource(r) => Some(r.clone()),
            _ => None,
        });
        direct.extend(reached);
        direct.retain(|resource| resource.resource.mode == ResourceMode::Managed);
        if !direct.is_empty() {
            by_data_source.insert(resource.clone(), direct);
        }
    }
    by_data_source
}
