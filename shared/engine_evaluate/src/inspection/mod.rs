//! Evaluates expressions against a state or a plan, for the console and for test assertions.

mod assertions;

pub use assertions::TestNames;

use crate::evaluation::cycles::has_cycles;
use crate::evaluation::named_values::named_value;
use crate::evaluation::{EvalContext, RepetitionData, evaluate_expansion, evaluating};
use crate::graph::vertex::{ConfigurationEdges, Vertex, direct_resources};
use crate::graph::{Graph, Walked, walk};
use crate::objects::codec::decode;
use crate::provider::schemas::resource_schema;
use engine_model::hashing::HashSet;
use engine_model::plan::Plan;
use engine_model::plan::changes::Action;
use engine_model::state::{State, null_store};
use language::diagnostics::Diagnostics;
use language::evaluate::ConsoleResult;
use language::module::Configuration;
use language::syntax::parse_expression;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use values::Value;
use values::address::{
    ConfigResource, ModuleInstance, ModulePath, ProviderConfigAddress, ResourceInstance,
};

/// The file name that diagnostics use for console input.
const INPUT: &str = "<console-input>";

/// The source of resource values for an inspection.
#[derive(Clone, Debug)]
pub enum Basis {
    /// The recorded values.
    Recorded(Arc<State>),
    /// The planned values.
    Planned(Arc<Plan>),
}

/// A configuration with all its named values evaluated, ready for further expressions.
pub struct Inspection {
    context: Arc<EvalContext>,
}

impl Inspection {
    pub async fn begin(mut context: EvalContext, basis: Basis) -> (Inspection, Diagnostics) {
        context.working.null_store = match &basis {
            Basis::Recorded(state) => null_store(state),
            Basis::Planned(plan) => null_store(&plan.previous),
        };
        let configuration = context.configuration.clone();
        start_providers(&context).await;
        let values = match &basis {
            Basis::Recorded(state) => recorded(&context, state).await,
            Basis::Planned(plan) => planned(plan),
        };
        for (address, value) in &values {
            context.working.set_instance(address, value.clone());
        }
        context.working.finish_instances(values.keys());
        let mut graph = Graph::new();
        let mut edges = ConfigurationEdges { configuration: &configuration, graph: &mut graph };
        edges.add_named_values();
        add_expansions(&mut edges);
        let context = Arc::new(context);
        if !has_cycles(&context, &graph) {
            let visit =
                |context: Arc<EvalContext>, vertex| evaluating(move || visit(&context, &vertex));
            walk(graph, &context, context.width(), visit, Vertex::role).await;
        }
        let diagnostics = context.take_diagnostics();
        (Inspection { context }, diagnostics)
    }

    /// Stops the providers.
    pub async fn close(self) {
        self.context.pool.close().await;
    }
}

/// Evaluates console input with the names of one module instance.
pub struct ModuleConsole<'a> {
    inspection: &'a Inspection,
    module: ModuleInstance,
}

impl<'a> ModuleConsole<'a> {
    /// Returns `None` unless the configuration is known to have this module instance.
    pub fn new(inspection: &'a Inspection, module: &ModuleInstance) -> Option<ModuleConsole<'a>> {
        let instances = inspection.context.working.module_instances(&module.path());
        let exists = module.is_root() || instances.contains(module);
        exists.then(|| ModuleConsole { inspection, module: module.clone() })
    }

    /// Evaluates one input. There is no result if the diagnostics have an error.
    pub fn evaluate(&self, text: &str) -> (Option<ConsoleResult>, Diagnostics) {
        let context = &self.inspection.context;
        let sources = &context.configuration.sources;
        let file = sources.add(INPUT, text.as_bytes());
        let (expression, mut diagnostics) = parse_expression(sources, file, text.as_bytes(), 0);
        if diagnostics.has_errors() {
            return (None, diagnostics);
        }
        let data = RepetitionData::default();
        let result = context
            .evaluate(&self.module, &data, None, |evaluation| evaluation.console(&expression));
        diagnostics.extend(context.take_diagnostics());
        (result.flatten(), diagnostics)
    }
}

/// Starts the providers for their schemas, without configuring them.
async fn start_providers(context: &EvalContext) {
    let declared = declared_resources(&context.configuration);
    let providers: BTreeSet<_> = declared
        .iter()
        .filter_map(|resource| context.configuration.provider_for(resource))
        .map(|address| address.provider)
        .collect();
    for provider in providers {
        if let Err(diagnostics) = context.pool.start(&unconfigured(provider)).await {
            context.report(diagnostics);
        }
    }
}

fn unconfigured(provider: values::address::ProviderAddress) -> ProviderConfigAddress {
    ProviderConfigAddress { module: ModulePath::root(), provider, alias: None }
}

fn declared_resources(configuration: &Configuration) -> Vec<ConfigResource> {
    let nodes = configuration.modules();
    nodes
        .flat_map(|node| {
            node.module.resources.keys().map(|resource| resource.in_module(&node.path))
        })
        .collect()
}

/// The recorded objects. Those that are no longer declared are skipped, since no expression can
/// reference them.
async fn recorded(context: &EvalContext, state: &State) -> BTreeMap<ResourceInstance, Value> {
    let mut values = BTreeMap::new();
    for (address, instance) in &state.instances {
        let Some(stored) = &instance.current else { continue };
        let Some(provider) = context.configuration.provider_for(&address.config()) else {
            continue;
        };
        let running = context.pool.running(&unconfigured(provider.provider.clone()));
        let (Some(running), Some(schemas)) = (running, context.pool.schema(&provider.provider))
        else {
            continue;
        };
        let mode = address.resource.mode;
        let ty = &address.resource.ty;
        let Some(schema) = resource_schema(&schemas, mode, ty) else { continue };
        match decode(&*running, schema, address, stored).await {
            Ok((object, warnings)) => {
                context.report(warnings);
                values.insert(address.clone(), object.value);
            }
            Err(errors) => {
                context.report(errors);
            }
        }
    }
    values
}

fn planned(plan: &Plan) -> BTreeMap<ResourceInstance, Value> {
    let mut values: BTreeMap<_, _> = plan
        .refreshed
        .iter()
        .filter_map(|(address, instance)| {
            Some((address.clone(), instance.current.as_ref()?.value.clone()))
        })
        .collect();
    for change in plan.changes.resources.iter().filter(|change| change.deposed.is_none()) {
        match change.action {
            Action::Delete | Action::Forget => values.remove(&change.address),
            _ => values.insert(change.address.clone(), change.after.clone()),
        };
    }
    values
}

/// Adds a vertex for each resource, which waits for the references of its `count` or `for_each`.
fn add_expansions(edges: &mut ConfigurationEdges<'_>) {
    for resource in declared_resources(edges.configuration) {
        let Some(node) = edges.configuration.get(&resource.module).cloned() else { continue };
        let id = edges.graph.add(Vertex::Resource(resource.clone()));
        let module_vertex = edges.module_vertex(&node.path);
        edges.after(id, module_vertex);
        let Some(block) = node.module.resources.get(&resource.resource) else { continue };
        for expression in block.meta_expressions() {
            edges.refer(id, &node, expression);
        }
    }
}

fn visit(context: &EvalContext, vertex: &Vertex) -> Walked {
    match vertex {
        Vertex::Resource(resource) => expand(context, resource),
        // An inspection does not run check blocks.
        Vertex::Check(..) => Walked::Done,
        vertex => named_value(context, vertex),
    }
}

/// Gives a resource that is configured with no instances an empty value instead of an unknown one.
fn expand(context: &EvalContext, resource: &ConfigResource) -> Walked {
    let block = context.configuration.resource(resource);
    let Some(block) = block.filter(|block| block.repetition.expression().is_some()) else {
        return Walked::Done;
    };
    for module in context.working.module_instances(&resource.module).iter() {
        let absolute = resource.resource.absolute(module);
        if context.working.expansion(&absolute).is_some() {
            continue;
        }
        let data = RepetitionData::default();
        let expansion = context
            .evaluate(module, &data, None, |evaluation| {
                evaluate_expansion(evaluation, &block.repetition, true)
            })
            .flatten();
        if let Some(expansion) = expansion.filter(|expansion| expansion.keys().is_empty()) {
            context.working.set_expansion(absolute.clone(), expansion);
            context.working.finish_resource(&absolute);
        }
    }
    Walked::Done
}

/// The resources that each resource references, directly or through variables, locals and outputs.
/// This is the transitive reduction: a dependency that another one implies is left out.
pub fn resource_dependencies(
    configuration: &Configuration,
) -> BTreeMap<ConfigResource, BTreeSet<ConfigResource>> {
    let mut graph = Graph::new();
    let mut edges = ConfigurationEdges { configuration, graph: &mut graph };
    edges.add_named_values();
    edges.complete_modules();
    let declared = declared_resources(configuration);
    for resource in &declared {
        let id = edges.graph.add(Vertex::Resource(resource.clone()));
        edges.add_resource_edges(id, resource);
    }
    let of = |resource: ConfigResource| {
        let id = graph.id(&Vertex::Resource(resource.clone()))?;
        Some((resource, direct_resources(&graph, id).into_iter().collect()))
    };
    transitive_reduction(declared.into_iter().filter_map(of).collect())
}

/// The transitive reduction of a dependency map.
fn transitive_reduction(
    all: BTreeMap<ConfigResource, BTreeSet<ConfigResource>>,
) -> BTreeMap<ConfigResource, BTreeSet<ConfigResource>> {
    let reduced = |dependencies: &BTreeSet<ConfigResource>| {
        if dependencies.len() < 2 {
            return dependencies.clone();
        }
        let mut reached = HashSet::default();
        let mut pending: Vec<&ConfigResource> =
            dependencies.iter().filter_map(|direct| all.get(direct)).flatten().collect();
        while let Some(resource) = pending.pop() {
            if reached.insert(resource) {
                pending.extend(all.get(resource).into_iter().flatten());
            }
        }
        dependencies.iter().filter(|direct| !reached.contains(direct)).cloned().collect()
    };
    all.iter().map(|(resource, direct)| (resource.clone(), reduced(direct))).collect()
}
