//! Fresh values for provider configurations and ephemeral resources, while a plan is validated or applied.
//!
//! Changes are made from planned values, but a token that a data source returned while planning may have expired. So
//! each provider block and each ephemeral resource is evaluated in a scope of its own, in which the data sources behind
//! it are read again. Nothing else sees those values.

use crate::ephemeral;
use crate::evaluation::declared::Declared;
use crate::evaluation::{EvalContext, Operation, RepetitionData, evaluating, named_values};
use crate::graph::vertex::{ConfigurationEdges, Vertex};
use crate::graph::{Graph, VertexId, Walked, walk};
use crate::hashing::{HashMap, HashSet};
use crate::locking::{read, write};
use crate::plan::Plan;
use crate::plan::deferral::Deferral;
use crate::planning::{PlannedValues, named_value, read_data_source};
use crate::stages::{Waiver, changed_paths, restore_path};
use language::diagnostics::Diagnostic;
use language::module::{Configuration, ResourceBlock};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, RwLock};
use values::address::{ConfigResource, ProviderConfigAddress, ResourceInstance, ResourceMode};
use values::{Path, Value};

/// Which values of data sources an apply gives to provider blocks and ephemeral resources.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum ProviderInputs {
    /// The planned ones. Use this for a plan that was just made and is not validated.
    #[default]
    Planned,
    /// The data sources are read again. Values that a waiver names stay as planned, unless they are sensitive.
    Fresh,
}

/// The paths at which data sources returned other values than they did while planning, with the new values. Sensitive
/// values are left out: they are taken for credentials, which are always used fresh.
pub(crate) type ChangedInputs = BTreeMap<(ResourceInstance, Path), Option<Value>>;

/// Configures providers and opens ephemeral resources for the walks of one provider pool.
pub(crate) struct FreshInputs {
    pub(crate) planned: PlannedValues,
    /// What provider blocks and ephemeral resources are made of, down to managed resources.
    graph: Graph<Vertex>,
    /// Data resources of which planning read an instance.
    readable: HashSet<ConfigResource>,
    /// Data source instances that the plan reads during the apply.
    deferred: HashSet<ResourceInstance>,
    progress: RwLock<Progress>,
}

#[derive(Default)]
struct Progress {
    waivers: Vec<Waiver>,
    /// Vertices whose references the calling walk evaluates itself, with planned values.
    evaluated_by_caller: HashSet<Vertex>,
    /// Every provider that was started, and whether configuring it succeeded.
    started: HashMap<ProviderConfigAddress, bool>,
    changed: ChangedInputs,
}

impl FreshInputs {
    pub(crate) fn new(configuration: &Configuration, plan: &Plan, waivers: Vec<Waiver>) -> Self {
        let read_by_plan = plan.refreshed.iter().filter(|(_, seen)| seen.configuration.is_some());
        let readable = read_by_plan.map(|(address, _)| address.config()).collect();
        let changed = plan.changes.resources.iter().map(|change| &change.address);
        let deferred = changed.filter(|address| address.resource.mode == ResourceMode::Data);
        FreshInputs {
            planned: PlannedValues::of(plan),
            graph: value_graph(configuration, &readable),
            readable,
            deferred: deferred.cloned().collect(),
            progress: RwLock::new(Progress { waivers, ..Progress::default() }),
        }
    }

    /// Whether any provider block or ephemeral resource depends on a data source that is read again.
    pub(crate) fn reads_data_sources(&self) -> bool {
        let mut vertices = self.graph.ids().map(|id| self.graph.vertex(id));
        vertices.any(|vertex| takes_inputs(vertex) && self.reads_data(&self.scope_graph(vertex)))
    }

    fn reads_data(&self, scope: &Graph<Vertex>) -> bool {
        scope.ids().any(|id| {
            matches!(scope.vertex(id), Vertex::Resource(resource) if self.readable.contains(resource))
        })
    }

    /// Prepares an apply graph, which evaluates the references of its providers and ephemeral resources itself.
    pub(crate) fn attach_to_apply(&self, graph: &mut Graph<Vertex>) {
        let own = graph.ids().map(|id| graph.vertex(id)).filter(|vertex| takes_inputs(vertex));
        write(&self.progress).evaluated_by_caller = own.cloned().collect();
        self.attach(graph);
    }

    /// Makes each provider and ephemeral resource of a graph wait for the providers and ephemeral resources that its
    /// scope needs, and adds those that are missing.
    pub(crate) fn attach(&self, graph: &mut Graph<Vertex>) {
        let mut pending: Vec<_> =
            graph.ids().filter(|id| takes_inputs(graph.vertex(*id))).collect();
        let mut edges = Vec::new();
        while let Some(id) = pending.pop() {
            let scope = self.scope_graph(graph.vertex(id));
            for needed in scope.ids().map(|id| scope.vertex(id)).filter(|v| takes_inputs(v)) {
                let is_new = graph.id(needed).is_none();
                let needed = graph.add(needed.clone());
                pending.extend(is_new.then_some(needed));
                edges.push((id, needed));
            }
        }
        graph.connect_where_acyclic(&edges);
    }

    /// Configures a provider, unless it is running and configured.
    pub(crate) async fn configure(
        self: &Arc<Self>,
        caller: &Arc<EvalContext>,
        address: &ProviderConfigAddress,
    ) -> Walked {
        if self.is_configured(address) && caller.pool.running(address).is_some() {
            return Walked::Done;
        }
        let vertex = Vertex::Provider(address.clone());
        let Some(scope) = self.scope(caller, &vertex).await else { return Walked::Failed };
        let walked = named_values::provider(&scope, address).await;
        write(&self.progress).started.insert(address.clone(), walked == Walked::Done);
        if !Arc::ptr_eq(&scope, caller) {
            caller.report(scope.take_diagnostics());
        }
        walked
    }

    /// Opens an ephemeral resource and gives its value to the caller.
    pub(crate) async fn open(
        self: &Arc<Self>,
        caller: &Arc<EvalContext>,
        resource: &ConfigResource,
    ) -> Walked {
        let vertex = Vertex::Resource(resource.clone());
        let Some(scope) = self.scope(caller, &vertex).await else { return Walked::Failed };
        let walked = ephemeral::open(&scope, resource).await;
        if !Arc::ptr_eq(&scope, caller) {
            for module in scope.working.module_instances(&resource.module).iter() {
                let absolute = resource.resource.absolute(module);
                if let Some(expansion) = scope.working.expansion(&absolute) {
                    caller.working.set_expansion(absolute.clone(), (*expansion).clone());
                }
                if let Some(value) = scope.working.resource(&absolute) {
                    caller.working.set_resource(absolute, value);
                }
            }
            caller.checks.add_missing(&scope.checks);
            caller.report(scope.take_diagnostics());
        }
        walked
    }

    /// Whether a provider was configured since the last restart.
    pub(crate) fn is_configured(&self, address: &ProviderConfigAddress) -> bool {
        read(&self.progress).started.get(&address.without_key()) == Some(&true)
    }

    /// Ends all providers, so that the next walk configures them again, with these waivers.
    pub(crate) async fn restart(&self, caller: &EvalContext, waivers: Vec<Waiver>) {
        let started = {
            let mut progress = write(&self.progress);
            progress.waivers = waivers;
            std::mem::take(&mut progress.started)
        };
        for address in started.keys() {
            caller.pool.retire(address).await;
        }
    }

    /// How the data sources that were read since the last call differ from the plan.
    pub(crate) fn take_changed(&self) -> ChangedInputs {
        std::mem::take(&mut write(&self.progress).changed)
    }

    /// The context in which to evaluate a vertex; `None` after an error.
    async fn scope(
        self: &Arc<Self>,
        caller: &Arc<EvalContext>,
        vertex: &Vertex,
    ) -> Option<Arc<EvalContext>> {
        let graph = self.scope_graph(vertex);
        let has_fallback = read(&self.progress).evaluated_by_caller.contains(vertex);
        if has_fallback && !self.reads_data(&graph) {
            return Some(caller.clone());
        }
        let context = Arc::new(sibling(caller));
        let scope =
            Scope { inputs: self.clone(), caller: caller.clone(), context: context.clone() };
        let parallelism = caller.environment.parallelism;
        walk(graph, &Arc::new(scope), parallelism, Scope::visit, Vertex::role).await;
        let errors: Vec<_> =
            context.take_diagnostics().into_iter().filter(Diagnostic::is_error).collect();
        match errors.first() {
            None => Some(context),
            // An earlier invocation of this apply may have deleted the object that a data source reads.
            Some(error) if has_fallback => {
                let detail = format!(
                    "The data sources behind {vertex} could not be read again, so their planned values are used. {}: {}",
                    error.summary, error.detail
                );
                caller
                    .report([Diagnostic::warning("Using planned values of data sources", detail)]);
                Some(caller.clone())
            }
            Some(_) => {
                caller.report(errors);
                None
            }
        }
    }

    /// Everything that a vertex is made of, without itself. Other providers and ephemeral resources are leaves.
    fn scope_graph(&self, root: &Vertex) -> Graph<Vertex> {
        let mut scope = Graph::new();
        let roots = self.graph.id(root).into_iter().flat_map(|id| self.graph.dependencies(id));
        let mut pending: BTreeSet<VertexId> = roots.collect();
        let mut seen = HashSet::default();
        while let Some(id) = pending.pop_last() {
            if !seen.insert(id) {
                continue;
            }
            let vertex = self.graph.vertex(id);
            let own = scope.add(vertex.clone());
            for on in self.graph.dependencies(id) {
                let dependency = self.graph.vertex(on);
                if !takes_inputs(vertex) || matches!(dependency, Vertex::Module(_)) {
                    let dependency = scope.add(dependency.clone());
                    scope.connect(own, dependency);
                    pending.insert(on);
                }
            }
        }
        scope
    }

    /// Records how a fresh value differs from the planned one, and restores the parts that a waiver names.
    fn with_waivers(&self, declared: &Declared, address: &ResourceInstance, fresh: Value) -> Value {
        let Some(planned) = self.planned.get(address) else { return fresh };
        let mut progress = write(&self.progress);
        let mut value = fresh.clone();
        for path in changed_paths(Some(&declared.schema.block), planned, &fresh) {
            let parts = [planned, &fresh].into_iter().filter_map(|value| path.get(value));
            if parts.into_iter().any(|part| part.deep_marks().is_sensitive()) {
                continue;
            }
            if progress.waivers.iter().any(|waiver| waiver.accepts(address, Some(&path))) {
                value = restore_path(&value, planned, &path);
            }
            let now = path.get(&fresh);
            progress.changed.insert((address.clone(), path), now);
        }
        value
    }
}

/// Whether a vertex is a provider or an ephemeral resource.
pub(crate) fn takes_inputs(vertex: &Vertex) -> bool {
    match vertex {
        Vertex::Provider(_) => true,
        Vertex::Resource(resource) => resource.resource.mode == ResourceMode::Ephemeral,
        _ => false,
    }
}

/// An empty context for the same operation and providers. An ephemeral variable that was not given is unknown to the
/// caller; here it is an error, since no provider can work with it.
fn sibling(caller: &EvalContext) -> EvalContext {
    let mut variables = caller.variables.clone();
    variables.retain(|_, given| given.value.is_known());
    let mut context = EvalContext::new(
        caller.environment.clone(),
        caller.configuration.clone(),
        caller.operation,
        variables,
        caller.plan_timestamp,
        caller.pool.clone(),
        caller.stop.clone(),
    );
    context.deferrals.permission = caller.deferrals.permission;
    context.impure.clone_from(&caller.impure);
    context
}

/// The graph of which values flow where. It leaves out `depends_on`, which would have whole modules read again.
fn value_graph(configuration: &Configuration, readable: &HashSet<ConfigResource>) -> Graph<Vertex> {
    let mut graph = Graph::new();
    let mut edges = ConfigurationEdges { configuration, graph: &mut graph };
    edges.add_named_values();
    for node in configuration.modules() {
        let outputs = node.module.outputs.iter().map(|(name, output)| {
            let rules = output.preconditions.iter();
            let conditions = rules.flat_map(|rule| [&rule.condition, &rule.error_message]);
            let expressions: Vec<_> = conditions.chain([&output.expression]).collect();
            (Vertex::Output(node.path.clone(), name.clone()), &output.depends_on, expressions)
        });
        let calls = node.module.module_calls.iter().map(|(name, call)| {
            let expressions = call.meta_expressions().collect();
            (Vertex::Module(node.path.child(name.clone())), &call.depends_on, expressions)
        });
        for (vertex, depends_on, expressions) in outputs.chain(calls) {
            let id = edges.graph.add(vertex);
            for named in edges.depended(node, depends_on) {
                let named = edges.graph.add(named);
                edges.graph.disconnect(id, named);
            }
            expressions.into_iter().for_each(|expression| edges.refer(id, node, expression));
        }
        for block in node.module.resources.values() {
            let resource = block.address.in_module(&node.path);
            let id = edges.graph.add(Vertex::Resource(resource.clone()));
            let module = edges.module_vertex(&node.path);
            edges.after(id, module);
            if block.address.mode == ResourceMode::Ephemeral {
                edges.add_resource_edges(id, &resource);
            } else if readable.contains(&resource) {
                for expression in block.meta_expressions() {
                    edges.refer(id, node, expression);
                }
                edges.refer_body(id, node, &block.config);
            } else {
                continue;
            }
            if let Some(provider) = configuration.provider_for(&resource) {
                let provider = edges.add_provider(&provider);
                edges.graph.connect(id, provider);
            }
        }
    }
    for (address, _) in configuration.provider_configs() {
        edges.add_provider(&address);
    }
    graph
}

/// The walk that evaluates what one provider block or ephemeral resource refers to.
struct Scope {
    inputs: Arc<FreshInputs>,
    caller: Arc<EvalContext>,
    context: Arc<EvalContext>,
}

impl Scope {
    async fn visit(self: Arc<Self>, vertex: Vertex) -> Walked {
        let Vertex::Resource(resource) = &vertex else {
            return evaluating(move || named_value(&self.context, &vertex)).await;
        };
        let configuration = &self.context.configuration;
        let Some(block) = configuration.resource(resource) else { return Walked::Done };
        let is_configured = |provider| self.inputs.is_configured(&provider);
        if self.inputs.readable.contains(resource)
            && configuration.provider_for(resource).is_some_and(is_configured)
        {
            return self.read_again(resource).await.map_or(Walked::Failed, |()| Walked::Done);
        }
        self.take_known(resource, block);
        Walked::Done
    }

    /// Takes a resource's value from the plan, or from the caller if it has been opened or applied.
    fn take_known(&self, resource: &ConfigResource, block: &ResourceBlock) {
        let working = &self.context.working;
        for module in working.module_instances(&resource.module).iter() {
            let absolute = resource.resource.absolute(module);
            if block.address.mode != ResourceMode::Ephemeral {
                let applied = |address: &ResourceInstance| self.applied(address);
                self.inputs.planned.restore(working, &absolute, &block.repetition, applied);
            } else if let Some(value) = self.caller.working.resource(&absolute) {
                working.set_resource(absolute, value);
            }
        }
    }

    fn applied(&self, address: &ResourceInstance) -> Option<Value> {
        self.caller.working.instance(address).filter(|_| self.caller.operation == Operation::Apply)
    }

    async fn read_again(&self, resource: &ConfigResource) -> Option<()> {
        let (context, working) = (&self.context, &self.context.working);
        let declared = Arc::new(Declared::of(context, resource)?);
        for module in working.module_instances(&resource.module).iter() {
            let absolute = resource.resource.absolute(module);
            let expansion = declared.expand(context, module).await?;
            for key in expansion.keys() {
                let (data, address) = (expansion.data(&key), absolute.instance(key));
                let declared = declared.for_instance(context, &address, &data).await?;
                let value = match self.read_instance(&declared, &address, data).await? {
                    Some(fresh) => Some(fresh),
                    None => self.applied(&address).or(self.inputs.planned.get(&address).cloned()),
                };
                working.set_instance(&address, value.unwrap_or_else(Value::dynamic));
            }
            working.set_expansion(absolute.clone(), expansion);
            working.finish_resource(&absolute);
        }
        Some(())
    }

    /// `None` after an error; `Some(None)` if the instance cannot be read ahead of the plan's changes.
    async fn read_instance(
        &self,
        declared: &Arc<Declared>,
        address: &ResourceInstance,
        data: RepetitionData,
    ) -> Option<Option<Value>> {
        if self.inputs.deferred.contains(address) {
            return Some(None);
        }
        let config = {
            let (context, declared) = (self.context.clone(), declared.clone());
            let module = address.module.clone();
            evaluating(move || {
                let (body, schema) = (&declared.block()?.config, &declared.schema.block);
                context.evaluate(&module, &data, None, |e| e.body(body, schema))
            })
            .await?
        };
        if !config.is_wholly_known() {
            return Some(None);
        }
        let provider = declared.provider_of(&self.context, address);
        let schema = &declared.schema;
        match read_data_source(&*provider, schema, address, &config, Deferral::Refused).await {
            Ok((value, _)) => Some(Some(self.inputs.with_waivers(declared, address, value))),
            Err(failure) => {
                let (body, place) = declared.place();
                self.context.report(failure.into_diagnostics(body, place, &address.to_string()));
                None
            }
        }
    }
}
