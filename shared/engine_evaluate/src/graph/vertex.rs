//! The vertices of the engine's graphs, and the edges that follow from the configuration.

use crate::graph::references::{
    computed_keys, output_named, references_in_body, references_in_provisioners, written_key,
};
use crate::graph::{Graph, Role, VertexId};
use engine_model::object::DeposedKey;
use language::module::{Configuration, ModuleNode};
use language::reference::{Reference, Subject, references_in};
use language::syntax::ast::{Body, Expression, Traversal};
use std::fmt;
use std::sync::Arc;
use values::address::{
    ActionInstance, ConfigAction, ConfigResource, InstanceKey, ModulePath, ProviderConfigAddress,
    ResourceInstance, ResourceMode,
};

/// One unit of work in a walk.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Vertex {
    /// The values of a variable in all instances of its module.
    Variable(ModulePath, Arc<str>),
    /// The validations of a variable. References to the variable wait for them.
    Validation(ModulePath, Arc<str>),
    /// The values of a local in all instances of its module.
    Local(ModulePath, Arc<str>),
    /// The values of an output in all instances of its module.
    Output(ModulePath, Arc<str>),
    /// The expansion of a module's call.
    Module(ModulePath),
    /// The completion of a module and its descendants. References to the whole module wait for it.
    WholeModule(ModulePath),
    /// The assertions of a check block in all instances of its module.
    Check(ModulePath, Arc<str>),
    /// Applying: the end of all changes, after which check blocks read their data sources.
    Settled,
    /// Applying: the end of the groups of calls that an earlier invocation left unfinished, whether
    /// they succeed or not.
    SplitGroupsEnded,
    /// Configuring a provider.
    Provider(ProviderConfigAddress),
    /// Stopping a provider's process after its last use.
    Retire(ProviderConfigAddress),
    /// Planning: all instances of a resource. Applying: combining their values once all are
    /// applied. Both walks open an ephemeral resource here.
    Resource(ConfigResource),
    /// Closing all instances of an ephemeral resource after their last use.
    Close(ConfigResource),
    /// The expansion of an action, after all that its configuration refers to.
    Action(ConfigAction),
    /// Planning: the actions that changes of a resource's instances invoke.
    Triggers(ConfigResource),
    /// Applying: the actions that follow the change of an instance.
    InvokedAfter(ResourceInstance),
    /// Applying: the actions that are owed for an object which an earlier apply has deleted.
    InvokedAfterDeletion(ResourceInstance),
    /// An action that `-invoke` names.
    Invoked(ActionInstance),
    /// Applying: the expansion of a resource.
    Expansion(ConfigResource),
    /// Applying: creating, updating or reading an instance, or accepting it unchanged.
    Change(ResourceInstance),
    /// Applying: delete the current or a deposed object.
    Destroy(ResourceInstance, Option<DeposedKey>),
    /// Applying: the completion of a resource's instances with this key. A reference with that key
    /// waits for no other instances.
    Keyed(ConfigResource, InstanceKey),
    /// Applying: a step that only passes waits on. Its number tells it from other joins.
    Join(usize),
}

impl Vertex {
    /// Whether this vertex stands for the value of `resource`, or of some of its instances.
    pub fn is_value_of(&self, resource: &ConfigResource) -> bool {
        matches!(self, Vertex::Resource(address) | Vertex::Keyed(address, _) if address == resource)
    }

    /// Whether its visit may start a provider call that the plan lists.
    pub fn makes_calls(&self) -> bool {
        matches!(
            self,
            Vertex::Change(_)
                | Vertex::Destroy(..)
                | Vertex::InvokedAfter(_)
                | Vertex::InvokedAfterDeletion(_)
                | Vertex::Invoked(_)
        )
    }

    /// How the walk schedules this vertex.
    pub fn role(&self) -> Role {
        match self {
            Vertex::Provider(address) if !address.provider.is_builtin() => Role::TakesSlot,
            Vertex::Retire(_) => Role::FreesSlot,
            Vertex::Close(_) | Vertex::SplitGroupsEnded => Role::CleansUp,
            _ => Role::Works,
        }
    }
}

/// Uses the names that Terraform gives vertices in cycle errors.
impl fmt::Display for Vertex {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut within =
            |module: &ModulePath| if module.is_root() { Ok(()) } else { write!(f, "{module}.") };
        match self {
            Vertex::Variable(module, name) => {
                within(module)?;
                write!(f, "var.{name}{}", if module.is_root() { "" } else { " (expand)" })
            }
            Vertex::Validation(module, name) => {
                within(module)?;
                write!(f, "var.{name} (validation)")
            }
            Vertex::Local(module, name) => {
                within(module)?;
                write!(f, "local.{name} (expand)")
            }
            Vertex::Output(module, name) => {
                within(module)?;
                write!(f, "output.{name} (expand)")
            }
            Vertex::Module(path) => write!(f, "{path} (expand)"),
            Vertex::WholeModule(path) => write!(f, "{path} (close)"),
            Vertex::Check(module, name) => {
                within(module)?;
                write!(f, "check.{name} (expand)")
            }
            Vertex::Settled => write!(f, "changes (done)"),
            Vertex::SplitGroupsEnded => write!(f, "resumed changes (done)"),
            Vertex::Provider(address) => write!(f, "{address}"),
            Vertex::Retire(address) => write!(f, "{address} (close)"),
            Vertex::Resource(resource) => write!(f, "{resource}"),
            Vertex::Close(resource) => write!(f, "{resource} (close)"),
            Vertex::Action(action) => write!(f, "{action} (expand)"),
            Vertex::Triggers(resource) => write!(f, "{resource} (action triggers)"),
            Vertex::InvokedAfter(address) => write!(f, "{address} (actions afterwards)"),
            Vertex::InvokedAfterDeletion(address) => {
                write!(f, "{address} (actions after its deletion)")
            }
            Vertex::Invoked(address) => write!(f, "{address}"),
            Vertex::Expansion(resource) => write!(f, "{resource} (expand)"),
            Vertex::Change(address) => write!(f, "{address}"),
            Vertex::Destroy(address, None) => write!(f, "{address} (destroy)"),
            Vertex::Destroy(address, Some(key)) => {
                write!(f, "{address} (destroy deposed {key})")
            }
            Vertex::Keyed(resource, key) => write!(f, "{resource}{key} (changed)"),
            Vertex::Join(_) => write!(f, "steps (done)"),
        }
    }
}

/// Adds vertices and edges of a configuration to a graph.
pub struct ConfigurationEdges<'a> {
    pub configuration: &'a Configuration,
    pub graph: &'a mut Graph<Vertex>,
}

impl ConfigurationEdges<'_> {
    /// Adds variables, locals, outputs, checks and module calls, with edges for their references.
    pub fn add_named_values(&mut self) {
        let nodes: Vec<Arc<ModuleNode>> = self.configuration.modules().cloned().collect();
        for node in &nodes {
            let module_vertex = self.module_vertex(&node.path);
            for (name, local) in &node.module.locals {
                let id = self.graph.add(Vertex::Local(node.path.clone(), name.clone()));
                self.after(id, module_vertex);
                self.refer(id, node, &local.expression);
            }
            for (name, output) in &node.module.outputs {
                let id = self.graph.add(Vertex::Output(node.path.clone(), name.clone()));
                self.after(id, module_vertex);
                self.refer(id, node, &output.expression);
                self.depend(id, node, &output.depends_on);
                for rule in &output.preconditions {
                    self.refer(id, node, &rule.condition);
                    self.refer(id, node, &rule.error_message);
                }
            }
            for name in node.module.variables.keys() {
                let id = self.graph.add(Vertex::Variable(node.path.clone(), name.clone()));
                self.after(id, module_vertex);
                self.add_variable_edges(id, node, name);
            }
            for (name, check) in &node.module.checks {
                let id = self.graph.add(Vertex::Check(node.path.clone(), name.clone()));
                self.after(id, module_vertex);
                for rule in &check.asserts {
                    self.refer(id, node, &rule.condition);
                    self.refer(id, node, &rule.error_message);
                }
                // The assertions need the block's data source.
                if let Some(data) = &check.data {
                    let data = Vertex::Resource(data.in_module(&node.path));
                    let on = self.graph.add(data);
                    self.graph.connect(id, on);
                }
            }
            for (name, call) in &node.module.module_calls {
                let id = self.graph.add(Vertex::Module(node.path.child(name.clone())));
                self.after(id, module_vertex);
                for expression in call.meta_expressions() {
                    self.refer(id, node, expression);
                }
                // Users of the module's outputs inherit its `depends_on` through this vertex.
                self.depend(id, node, &call.depends_on);
            }
        }
        for node in nodes.iter().filter(|node| !node.path.is_root()) {
            self.add_whole_module(node);
        }
    }

    /// Adds the vertex for a module's completion. It does not wait for ephemeral resources, which
    /// are opened only for their users, or for the data sources of checks, which are read last.
    fn add_whole_module(&mut self, node: &ModuleNode) {
        let path = &node.path;
        let module = &node.module;
        let parts = module
            .resources
            .values()
            .filter(|block| block.check.is_none() && block.address.mode != ResourceMode::Ephemeral)
            .map(|block| Vertex::Resource(block.address.in_module(path)))
            .chain(module.outputs.keys().map(|name| Vertex::Output(path.clone(), name.clone())))
            .chain(node.children.values().map(|child| Vertex::WholeModule(child.path.clone())))
            .chain([Vertex::Module(path.clone())]);
        let id = self.graph.add(Vertex::WholeModule(path.clone()));
        self.wait_for(id, parts);
    }

    /// Makes each module's completion also wait for its variables, its locals and its checks
    /// without a data source, even if nothing uses them. A destroy skips this, to evaluate as
    /// little as possible.
    pub fn complete_modules(&mut self) {
        for node in self.configuration.modules() {
            let path = &node.path;
            let module = &node.module;
            let Some(id) = self.graph.id(&Vertex::WholeModule(path.clone())) else { continue };
            let parts = module
                .checks
                .iter()
                .filter(|(_, check)| check.data.is_none())
                .map(|(name, _)| Vertex::Check(path.clone(), name.clone()))
                .chain(module.variables.keys().map(|name| valid_variable(node, name)))
                .chain(module.locals.keys().map(|name| Vertex::Local(path.clone(), name.clone())));
            self.wait_for(id, parts);
        }
    }

    fn add_variable_edges(&mut self, id: VertexId, node: &ModuleNode, name: &Arc<str>) {
        let Some(variable) = node.module.variables.get(name) else { return };
        for rule in &variable.validations {
            let validation = self.graph.add(Vertex::Validation(node.path.clone(), name.clone()));
            self.refer(validation, node, &rule.condition);
            self.refer(validation, node, &rule.error_message);
            // Only the validation may read its variable before the variable is validated.
            self.graph.disconnect(validation, validation);
            self.graph.connect(validation, id);
        }
        let (Some(parent), Some(call)) = (node.path.parent(), node.path.name()) else { return };
        let Some(parent) = self.configuration.get(&parent).cloned() else { return };
        let Some(call) = parent.module.module_calls.get(call) else { return };
        if let Some(argument) =
            call.config.attributes.iter().find(|attribute| attribute.name == *name)
        {
            self.refer(id, &parent, &argument.expression);
        }
    }

    /// The vertex of a module's expansion. The root module has none.
    pub fn module_vertex(&mut self, path: &ModulePath) -> Option<VertexId> {
        (!path.is_root()).then(|| self.graph.add(Vertex::Module(path.clone())))
    }

    pub fn after(&mut self, id: VertexId, on: Option<VertexId>) {
        if let Some(on) = on {
            self.graph.connect(id, on);
        }
    }

    fn wait_for(&mut self, id: VertexId, targets: impl IntoIterator<Item = Vertex>) {
        for target in targets {
            let on = self.graph.add(target);
            self.graph.connect(id, on);
        }
    }

    /// Makes a vertex wait for all that an expression refers to.
    pub fn refer(&mut self, id: VertexId, node: &ModuleNode, expression: &Expression) {
        self.wait_for(id, self.targets(node, references_in(expression).into_iter().flatten()));
    }

    /// Makes a vertex wait for all that a body refers to, whatever its schema.
    pub fn refer_body(&mut self, id: VertexId, node: &ModuleNode, body: &Body) {
        self.wait_for(id, self.targets(node, references_in_body(body)));
    }

    /// Makes a vertex wait for what `depends_on` names.
    pub(crate) fn depend(&mut self, id: VertexId, node: &ModuleNode, depends: &[Arc<Traversal>]) {
        self.wait_for(id, self.depended(node, depends));
    }

    /// The vertices that a `depends_on` names. For a module, this includes its ephemeral resources.
    pub fn depended(&self, node: &ModuleNode, depends: &[Arc<Traversal>]) -> Vec<Vertex> {
        let mut vertices = self
            .targets(node, depends.iter().filter_map(|traversal| Reference::parse(traversal).ok()));
        let opened: Vec<Vertex> = vertices
            .iter()
            .filter_map(|vertex| match vertex {
                Vertex::WholeModule(path) => self.configuration.get(path),
                _ => None,
            })
            .flat_map(|module| ephemeral_resources(module))
            .collect();
        vertices.extend(opened);
        vertices
    }

    /// The vertices that references in a module name.
    pub fn targets(
        &self,
        node: &ModuleNode,
        references: impl IntoIterator<Item = Reference>,
    ) -> Vec<Vertex> {
        let mut vertices = Vec::new();
        for reference in references {
            match &reference.subject {
                Subject::Variable(name) => vertices.push(valid_variable(node, name)),
                Subject::Local(name) => {
                    vertices.push(Vertex::Local(node.path.clone(), name.clone()));
                }
                Subject::Resource(resource) => {
                    let resource = resource.in_module(&node.path);
                    let key = reference.remaining().first().and_then(written_key);
                    let keyed = key.map(|key| Vertex::Keyed(resource.clone(), key));
                    let keyed = keyed.filter(|keyed| self.graph.id(keyed).is_some());
                    vertices.push(keyed.unwrap_or(Vertex::Resource(resource)));
                }
                Subject::ModuleCall(name) => {
                    let Some(child) = node.children.get(name) else { continue };
                    vertices.push(Vertex::Module(child.path.clone()));
                    match output_named(reference.remaining()) {
                        Some(output) if child.module.outputs.contains_key(&**output) => {
                            vertices.push(Vertex::Output(child.path.clone(), output.clone()));
                        }
                        // As in Terraform, a reference that names no output waits for the whole
                        // module.
                        _ => vertices.push(Vertex::WholeModule(child.path.clone())),
                    }
                }
                _ => {}
            }
        }
        // Undeclared names get no vertex. Static validation has already reported them.
        vertices.retain(|target| self.is_declared(target));
        vertices
    }

    fn is_declared(&self, target: &Vertex) -> bool {
        let module = |path: &ModulePath| self.configuration.get(path).map(|node| &node.module);
        match target {
            Vertex::Variable(path, name) => {
                module(path).is_some_and(|module| module.variables.contains_key(name))
            }
            Vertex::Local(path, name) => {
                module(path).is_some_and(|module| module.locals.contains_key(name))
            }
            Vertex::Resource(r) => {
                module(&r.module).is_some_and(|module| module.resources.contains_key(&r.resource))
            }
            _ => true,
        }
    }

    /// Adds all edges of a resource's block. A deletion evaluates no configuration and needs none
    /// of them.
    pub fn add_resource_edges(&mut self, id: VertexId, resource: &ConfigResource) {
        let Some(node) = self.configuration.get(&resource.module).cloned() else { return };
        let module_vertex = self.module_vertex(&node.path);
        self.after(id, module_vertex);
        let Some(block) = node.module.resources.get(&resource.resource) else { return };
        let lists = block.list.iter().flat_map(|list| list.expressions());
        for expression in block.meta_expressions().chain(lists) {
            self.refer(id, &node, expression);
        }
        let lifecycle = &block.lifecycle;
        for expression in &lifecycle.replace_triggered_by {
            self.refer(id, &node, expression);
        }
        let conditions = lifecycle
            .preconditions
            .iter()
            .chain(&lifecycle.postconditions)
            .flat_map(|rule| [&rule.condition, &rule.error_message]);
        let mut references: Vec<Reference> = conditions.flat_map(references_in).flatten().collect();
        references.extend(references_in_provisioners(block));
        match resource.resource.mode {
            ResourceMode::Managed | ResourceMode::Data => {
                references.extend(references_in_body(&block.config))
            }
            ResourceMode::Ephemeral | ResourceMode::List => {
                self.refer_body(id, &node, &block.config)
            }
        }
        // Self-references get no edge, because their validity depends on the instances.
        let targets = self
            .targets(&node, references)
            .into_iter()
            .chain(self.depended(&node, &block.depends_on));
        self.wait_for(id, targets.filter(|target| !target.is_value_of(resource)));
        self.add_protection_edges(id, resource);
    }

    /// Adds the edges of a resource's `prevent_destroy`, which is evaluated for deletions too.
    pub fn add_protection_edges(&mut self, id: VertexId, resource: &ConfigResource) {
        let configuration = self.configuration;
        let Some(node) = configuration.get(&resource.module) else { return };
        let Some(block) = node.module.resources.get(&resource.resource) else { return };
        let Some(expression) = &block.lifecycle.prevent_destroy_expression else { return };
        let module_vertex = self.module_vertex(&node.path);
        self.after(id, module_vertex);
        let targets = self.targets(node, references_in(expression).into_iter().flatten());
        self.wait_for(id, targets.into_iter().filter(|target| !target.is_value_of(resource)));
    }

    /// Makes import targets wait for everything that their import blocks reference.
    pub fn add_import_edges(&mut self) {
        let configuration = self.configuration;
        for node in configuration.modules() {
            for import in &node.module.imports {
                let vertex = Vertex::Resource(import.absolute_target(&node.path));
                let Some(id) = self.graph.id(&vertex) else { continue };
                self.refer(id, node, import.by.expression());
                for expression in import.for_each.iter().chain(computed_keys(&import.to)) {
                    self.refer(id, node, expression);
                }
            }
        }
    }

    /// The `depends_on` of every call on the path to a module, each with its calling module.
    pub fn module_depends_on(
        &self,
        path: &ModulePath,
    ) -> Vec<(Arc<ModuleNode>, Vec<Arc<Traversal>>)> {
        let mut found = Vec::new();
        let mut node = self.configuration.root.clone();
        for name in path.0.iter() {
            if let Some(call) = node.module.module_calls.get(name)
                && !call.depends_on.is_empty()
            {
                found.push((node.clone(), call.depends_on.clone()));
            }
            let Some(child) = node.children.get(name).cloned() else { break };
            node = child;
        }
        found
    }

    /// Adds an action's vertex, with edges to its provider and its references.
    pub fn add_action(&mut self, address: &ConfigAction) -> VertexId {
        let vertex = Vertex::Action(address.clone());
        if let Some(id) = self.graph.id(&vertex) {
            return id;
        }
        let id = self.graph.add(vertex);
        let Some(node) = self.configuration.get(&address.module).cloned() else { return id };
        let module_vertex = self.module_vertex(&node.path);
        self.after(id, module_vertex);
        if let Some(block) = node.module.actions.get(&address.action) {
            let repetition = &block.repetition;
            for expression in repetition.count().into_iter().chain(repetition.for_each()) {
                self.refer(id, &node, expression);
            }
            self.refer_body(id, &node, &block.config);
        }
        let provider = self.configuration.provider_for_action(address);
        if let Some(provider) =
            provider.filter(|provider| provider_exists(self.configuration, provider))
        {
            let provider = self.add_provider(&provider);
            self.graph.connect(id, provider);
        }
        id
    }

    /// Adds a provider's vertex, with edges to its references.
    pub fn add_provider(&mut self, address: &ProviderConfigAddress) -> VertexId {
        let vertex = Vertex::Provider(address.without_key());
        if let Some(id) = self.graph.id(&vertex) {
            return id;
        }
        let id = self.graph.add(vertex);
        if let Some(node) = self.configuration.get(&address.module).cloned() {
            let module_vertex = self.module_vertex(&node.path);
            self.after(id, module_vertex);
            if let Some(config) = self.configuration.provider_config(address) {
                let body = config.config.clone();
                self.refer_body(id, &node, &body);
                if let Some(for_each) = config.for_each.clone() {
                    self.refer(id, &node, &for_each);
                }
            }
        }
        id
    }
}

/// The resources that a vertex depends on, directly or through values, providers and ephemeral
/// resources, but not through other resources.
pub fn direct_resources(graph: &Graph<Vertex>, of: VertexId) -> Vec<ConfigResource> {
    let mut seen = engine_model::hashing::HashSet::default();
    let mut resources = std::collections::BTreeSet::new();
    let mut pending: Vec<VertexId> = graph.dependencies(of).collect();
    while let Some(id) = pending.pop() {
        if !seen.insert(id) {
            continue;
        }
        if let Vertex::Resource(resource) = graph.vertex(id) {
            resources.insert(resource.clone());
            if resource.resource.mode != ResourceMode::Ephemeral {
                continue;
            }
        }
        pending.extend(graph.dependencies(id));
    }
    if let Vertex::Resource(own_resource) = graph.vertex(of) {
        resources.remove(own_resource);
    }
    resources.into_iter().collect()
}

/// The vertex that a reference to the variable must wait for.
fn valid_variable(node: &ModuleNode, name: &Arc<str>) -> Vertex {
    if node.module.variables.get(name).is_none_or(|variable| variable.validations.is_empty()) {
        Vertex::Variable(node.path.clone(), name.clone())
    } else {
        Vertex::Validation(node.path.clone(), name.clone())
    }
}

/// The ephemeral resources of a module and its descendants.
fn ephemeral_resources(node: &ModuleNode) -> Vec<Vertex> {
    let ephemerals =
        node.module.resources.keys().filter(|resource| resource.mode == ResourceMode::Ephemeral);
    let below = node.children.values().flat_map(|child| ephemeral_resources(child));
    ephemerals
        .map(|resource| Vertex::Resource(resource.in_module(&node.path)))
        .chain(below)
        .collect()
}

/// Whether a provider configuration exists. Only the root module's default configurations exist
/// without a block.
pub fn provider_exists(configuration: &Configuration, address: &ProviderConfigAddress) -> bool {
    let implied = address.alias.is_none() && address.module.is_root();
    implied || configuration.provider_config(address).is_some()
}
