//! Evaluates the references of one provider block or ephemeral resource, reading the data sources
//! behind them again.

use super::{ChangedInputs, DataSources, FreshInputs};
use crate::planner::read_data_source;
use engine_evaluate::evaluation::declared::Declared;
use engine_evaluate::evaluation::named_values::named_value;
use engine_evaluate::evaluation::{EvalContext, Operation, RepetitionData, evaluating};
use engine_evaluate::graph::vertex::{ConfigurationEdges, Vertex};
use engine_evaluate::graph::{Graph, Walked};
use engine_model::hashing::HashSet;
use engine_model::locking::write;
use engine_model::plan::deferral::Deferral;
use engine_model::saved_plan::inputs::effects::ReadFor;
use engine_model::value_paths::{changed_paths, restore_path};
use language::module::{Configuration, ResourceBlock};
use std::sync::{Arc, RwLock};
use values::Value;
use values::address::{ConfigResource, ResourceInstance, ResourceMode};

/// The graph of which values flow where. It leaves out `depends_on`, which would have whole modules
/// read again.
pub(super) fn value_graph(
    configuration: &Configuration,
    readable: &HashSet<ConfigResource>,
) -> Graph<Vertex> {
    let mut graph = Graph::new();
    let mut edges = ConfigurationEdges { configuration, graph: &mut graph };
    edges.add_named_values();
    for node in configuration.modules() {
        let outputs = node.module.outputs.iter().map(|(name, output)| {
            let conditions =
                output.preconditions.iter().flat_map(|rule| [&rule.condition, &rule.error_message]);
            let expressions: Vec<_> = conditions.chain([&output.expression]).collect();
            (Vertex::Output(node.path.clone(), name.clone()), &output.depends_on, expressions)
        });
        let calls = node.module.module_calls.iter().map(|(name, call)| {
            let expressions = call.meta_expressions().collect();
            (Vertex::Module(node.path.child(name.clone())), &call.depends_on, expressions)
        });
        for (vertex, depends_on, expressions) in outputs.chain(calls) {
            let id = edges.graph.add(vertex);
            for dependency in edges.depended(node, depends_on) {
                let dependency = edges.graph.add(dependency);
                edges.graph.disconnect(id, dependency);
            }
            for expression in expressions {
                edges.refer(id, node, expression);
            }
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
pub(super) struct Scope {
    pub(super) inputs: Arc<FreshInputs>,
    pub(super) caller: Arc<EvalContext>,
    pub(super) context: Arc<EvalContext>,
    pub(super) data_sources: DataSources,
    pub(super) changed: RwLock<ChangedInputs>,
}

impl Scope {
    pub(super) async fn visit(self: Arc<Self>, vertex: Vertex) -> Walked {
        let Vertex::Resource(resource) = &vertex else {
            return evaluating(move || named_value(&self.context, &vertex)).await;
        };
        let configuration = &self.context.configuration;
        let Some(block) = configuration.resource(resource) else { return Walked::Done };
        let is_configured = |provider| self.inputs.is_configured(&provider);
        if self.data_sources == DataSources::ReadAgain
            && self.inputs.readable.contains(resource)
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
        if self.caller.operation != Operation::Apply {
            return None;
        }
        self.caller.working.instance(address)
    }

    async fn read_again(&self, resource: &ConfigResource) -> Option<()> {
        let context = &self.context;
        let working = &self.context.working;
        let declared = Arc::new(Declared::look_up(context, resource)?);
        for module in working.module_instances(&resource.module).iter() {
            let absolute = resource.resource.absolute(module);
            let expansion = declared.expand(context, module).await?;
            for key in expansion.keys() {
                let data = expansion.data(&key);
                let address = absolute.instance(key);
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

    /// `None` after an error; `Some(None)` if the instance must not be read now.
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
            let context = self.context.clone();
            let declared = declared.clone();
            let module = address.module.clone();
            evaluating(move || {
                let body = &declared.block()?.config;
                let schema = &declared.schema.block;
                context.evaluate(&module, &data, None, |evaluation| evaluation.body(body, schema))
            })
            .await?
        };
        if !config.is_wholly_known()
            || self.context.inputs.forbids_reading(address, &config, ReadFor::Credentials)
        {
            return Some(None);
        }
        let provider = declared.provider_of(&self.context, address);
        let schema = &declared.schema;
        match read_data_source(&*provider, schema, address, &config, Deferral::Refused).await {
            Ok((value, _)) => Some(Some(self.with_waivers(declared, address, value))),
            Err(failure) => {
                let (body, span) = declared.place();
                self.context.report(failure.into_diagnostics(body, span, &address.to_string()));
                None
            }
        }
    }

    /// Records how a fresh value differs from the planned one, and restores the parts that a waiver
    /// names. A sensitive part may be a credential, so it is not restored.
    fn with_waivers(&self, declared: &Declared, address: &ResourceInstance, fresh: Value) -> Value {
        let Some(planned) = self.inputs.planned.get(address) else { return fresh };
        let mut value = fresh.clone();
        for path in changed_paths(Some(&declared.schema.block), planned, &fresh) {
            let location = (address.clone(), path.clone());
            let now = path.get(&fresh);
            write(&self.changed).insert(location.clone(), now.clone());
            if path.get(planned).iter().chain(&now).any(|part| part.deep_marks().is_sensitive()) {
                continue;
            }
            let mut progress = write(&self.inputs.progress);
            if progress.waivers.iter().any(|waiver| waiver.accepts(address, Some(&path))) {
                value = restore_path(&value, planned, &path);
            }
            progress.changed.insert(location, now);
        }
        value
    }
}
