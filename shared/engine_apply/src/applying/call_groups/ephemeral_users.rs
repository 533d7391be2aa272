//! Finds the changes and actions that receive the same ephemeral value.

use engine_evaluate::graph::references::{references_in_body, references_in_provisioners};
use engine_evaluate::graph::vertex::{ConfigurationEdges, Vertex};
use engine_evaluate::graph::{Graph, VertexId};
use language::module::{Configuration, ModuleNode};
use values::address::ResourceMode;

/// An ephemeral resource or root variable, or several that are used together.
pub(in crate::applying) struct SharedValue {
    /// The names of the ephemeral resources and root variables, for messages.
    pub(in crate::applying) sources: Vec<String>,
    /// The vertices of the apply graph whose calls receive it.
    pub(in crate::applying) users: Vec<VertexId>,
}

/// A value that only provider blocks use is left out, because credentials may differ in each
/// invocation. If a resource gets it too, as a database gets the password that its provider logs in
/// with, all calls of those providers are users.
pub(in crate::applying) fn shared_values(
    configuration: &Configuration,
    apply: &Graph<Vertex>,
) -> Vec<SharedValue> {
    let mut flows = Graph::new();
    let sources: Vec<VertexId> = sources(configuration).map(|source| flows.add(source)).collect();
    if sources.is_empty() {
        return Vec::new();
    }
    let mut edges = ConfigurationEdges { configuration, graph: &mut flows };
    for node in configuration.modules() {
        add_values(&mut edges, node);
    }
    let consumers: Vec<VertexId> =
        apply.ids().filter_map(|id| add_consumer(&mut edges, apply.vertex(id))).collect();

    // Add the reverse of every edge between an ephemeral value and its consumers. Values that are
    // used together then form one cycle.
    let derived = flows.depending(sources);
    let consumed = flows.reachable(consumers);
    for from in flows.ids().filter(|id| consumed[id.index()]) {
        let inputs: Vec<_> = flows.dependencies(from).filter(|on| derived[on.index()]).collect();
        for on in inputs {
            flows.connect(on, from);
        }
    }
    let dependents = apply.dependents();
    flows
        .cycles()
        .into_iter()
        .map(|cycle| {
            let vertices = || cycle.iter().map(|id| flows.vertex(*id));
            let mut sources: Vec<String> = vertices().filter_map(source_name).collect();
            sources.sort();
            let consumers: Vec<&Vertex> = vertices().filter(|vertex| is_consumer(vertex)).collect();
            let is_stored = consumers.iter().any(|vertex| !matches!(vertex, Vertex::Provider(_)));
            let users =
                if is_stored { users_of(apply, &dependents, &consumers) } else { Vec::new() };
            SharedValue { sources, users }
        })
        .filter(|value| value.users.len() > 1)
        .collect()
}

/// The vertices of the apply graph that make the calls of these consumers.
fn users_of(
    apply: &Graph<Vertex>,
    dependents: &[Vec<VertexId>],
    consumers: &[&Vertex],
) -> Vec<VertexId> {
    let mut pending: Vec<VertexId> =
        consumers.iter().filter_map(|vertex| apply.id(vertex)).collect();
    let mut users = Vec::new();
    while let Some(consumer) = pending.pop() {
        for id in dependents[consumer.index()].iter().copied() {
            match apply.vertex(id) {
                Vertex::Expansion(_) | Vertex::Action(_) => pending.push(id),
                vertex if vertex.makes_calls() => users.push(id),
                _ => {}
            }
        }
    }
    users.sort();
    users.dedup();
    users
}

fn is_consumer(vertex: &Vertex) -> bool {
    matches!(vertex, Vertex::Expansion(_) | Vertex::Action(_) | Vertex::Provider(_))
}

fn sources(configuration: &Configuration) -> impl Iterator<Item = Vertex> {
    let root = &configuration.root;
    let variables = root
        .module
        .variables
        .values()
        .filter(|variable| variable.ephemeral)
        .map(|variable| Vertex::Variable(root.path.clone(), variable.name.clone()));
    let resources = configuration.modules().flat_map(|node| {
        node.module
            .resources
            .keys()
            .filter(|resource| resource.mode == ResourceMode::Ephemeral)
            .map(|resource| Vertex::Resource(resource.in_module(&node.path)))
    });
    variables.chain(resources)
}

fn source_name(vertex: &Vertex) -> Option<String> {
    match vertex {
        Vertex::Resource(resource) => Some(resource.to_string()),
        Vertex::Variable(module, name) if module.is_root() => Some(format!("var.{name}")),
        _ => None,
    }
}

/// Adds the edges along which an ephemeral value can flow in a module. `depends_on` and conditions
/// carry no value.
fn add_values(edges: &mut ConfigurationEdges<'_>, node: &ModuleNode) {
    let path = &node.path;
    let module = &node.module;
    for (name, local) in &module.locals {
        let id = edges.graph.add(Vertex::Local(path.clone(), name.clone()));
        edges.refer(id, node, &local.expression);
    }
    for (name, output) in module.outputs.iter().filter(|(_, output)| output.ephemeral) {
        let id = edges.graph.add(Vertex::Output(path.clone(), name.clone()));
        edges.refer(id, node, &output.expression);
        let whole_module = edges.graph.add(Vertex::WholeModule(path.clone()));
        edges.graph.connect(whole_module, id);
    }
    for (name, _) in module.variables.iter().filter(|(_, variable)| variable.ephemeral) {
        let validated = edges.graph.add(Vertex::Validation(path.clone(), name.clone()));
        let variable = edges.graph.add(Vertex::Variable(path.clone(), name.clone()));
        edges.graph.connect(validated, variable);
    }
    for (name, call) in &module.module_calls {
        let Some(child) = node.children.get(name) else { continue };
        for argument in call.config.attributes.iter() {
            if child.module.variables.get(&argument.name).is_some_and(|variable| variable.ephemeral)
            {
                let variable = Vertex::Variable(child.path.clone(), argument.name.clone());
                let id = edges.graph.add(variable);
                edges.refer(id, node, &argument.expression);
            }
        }
    }
    for block in
        module.resources.values().filter(|block| block.address.mode == ResourceMode::Ephemeral)
    {
        let id = edges.graph.add(Vertex::Resource(block.address.in_module(path)));
        edges.refer_body(id, node, &block.config);
        for expression in block.meta_expressions() {
            edges.refer(id, node, expression);
        }
    }
}

/// Adds a vertex of the apply graph if it represents a managed resource, action or provider block.
fn add_consumer(edges: &mut ConfigurationEdges<'_>, vertex: &Vertex) -> Option<VertexId> {
    let configuration = edges.configuration;
    let (module, references) = match vertex {
        Vertex::Expansion(resource) if resource.resource.mode == ResourceMode::Managed => {
            let block = configuration.resource(resource)?;
            let mut references = references_in_body(&block.config);
            references.extend(references_in_provisioners(block));
            (&resource.module, references)
        }
        Vertex::Action(action) => {
            (&action.module, references_in_body(&configuration.action(action)?.config))
        }
        Vertex::Provider(address) => {
            (&address.module, references_in_body(&configuration.provider_config(address)?.config))
        }
        _ => return None,
    };
    let id = edges.graph.add(vertex.clone());
    for target in edges.targets(configuration.get(module)?, references) {
        let on = edges.graph.add(target);
        edges.graph.connect(id, on);
    }
    Some(id)
}
