//! Fresh values for provider configurations and ephemeral resources, while a plan is validated or
//! applied.
//!
//! Changes are made from planned values, but a token that a data source returned while planning may
//! have expired. So each provider block and each ephemeral resource is evaluated in a scope of its
//! own, in which the data sources behind it are read again. Nothing else sees those values.

mod arguments;
mod scope;

pub(crate) use arguments::{Cause, ChangedProvider};

use crate::input_digests::accounts;
use crate::planner::PlannedValues;
use arguments::ArgumentChecks;
use engine_evaluate::ephemeral;
use engine_evaluate::evaluation::EvalContext;
use engine_evaluate::graph::vertex::Vertex;
use engine_evaluate::graph::{Graph, VertexId, Walked, walk};
use engine_model::hashing::{HashMap, HashSet};
use engine_model::locking::{read, write};
use engine_model::plan::Plan;
use engine_model::verdict::Verdict;
use engine_model::waiver::Waiver;
use language::diagnostics::Diagnostic;
use language::module::Configuration;
use scope::{Scope, value_graph};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, RwLock};
use std::time::Duration;
use values::address::{ConfigResource, ProviderConfigAddress, ResourceInstance, ResourceMode};
use values::{Path, Value};

/// Which values of data sources an apply gives to provider blocks and ephemeral resources.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum ProviderInputs {
    /// The planned ones. Use this for a plan that was just made and is not validated.
    #[default]
    Planned,
    /// The data sources are read again. Values that a waiver names stay as planned, unless they are
    /// sensitive.
    Fresh,
}

/// The paths at which data sources returned different values than during planning, with the new
/// values.
pub(crate) type ChangedInputs = BTreeMap<(ResourceInstance, Path), Option<Value>>;

/// Configures providers and opens ephemeral resources for the walks of one provider pool.
pub struct FreshInputs {
    pub(crate) planned: PlannedValues,
    /// The dependencies of provider blocks and ephemeral resources, down to managed resources.
    graph: Graph<Vertex>,
    /// Data sources of which planning read at least one instance.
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
    /// The changed values that are not sensitive.
    changed: ChangedInputs,
    arguments: ArgumentChecks,
    /// The verdicts on provider instances that have not reported their planned account.
    accounts: BTreeMap<ProviderConfigAddress, Verdict>,
}

/// Which values of data sources a scope has.
#[derive(Clone, Copy, PartialEq, Eq)]
enum DataSources {
    Planned,
    ReadAgain,
}

/// A context in which the references of a vertex are evaluated, and how the data sources that it
/// read differ from the plan.
struct Scoped {
    context: Arc<EvalContext>,
    changed: ChangedInputs,
}

impl FreshInputs {
    pub fn new(configuration: &Configuration, plan: &Plan, waivers: Vec<Waiver>) -> Self {
        let readable = plan
            .refreshed
            .iter()
            .filter(|(_, seen)| seen.configuration.is_some())
            .map(|(address, _)| address.config())
            .collect();
        let deferred = plan
            .changes
            .resources
            .iter()
            .map(|change| &change.address)
            .filter(|address| address.resource.mode == ResourceMode::Data);
        FreshInputs {
            planned: PlannedValues::from_plan(plan),
            graph: value_graph(configuration, &readable),
            readable,
            deferred: deferred.cloned().collect(),
            progress: RwLock::new(Progress { waivers, ..Progress::default() }),
        }
    }

    /// Whether any provider block or ephemeral resource depends on a data source that is read
    /// again.
    pub(crate) fn reads_data_sources(&self) -> bool {
        let mut vertices = self.graph.ids().map(|id| self.graph.vertex(id));
        vertices.any(|vertex| takes_inputs(vertex) && self.reads_data(&self.scope_graph(vertex)))
    }

    fn reads_data(&self, scope: &Graph<Vertex>) -> bool {
        scope.ids().any(|id| match scope.vertex(id) {
            Vertex::Resource(resource) => self.readable.contains(resource),
            _ => false,
        })
    }

    /// Prepares an apply graph, which evaluates the references of its providers and ephemeral
    /// resources itself.
    pub fn attach_to_apply(&self, graph: &mut Graph<Vertex>) {
        let vertices = graph.ids().map(|id| graph.vertex(id)).filter(|vertex| takes_inputs(vertex));
        write(&self.progress).evaluated_by_caller = vertices.cloned().collect();
        self.attach(graph);
    }

    /// Makes each provider and ephemeral resource of a graph wait for the providers and ephemeral
    /// resources that its scope needs, and adds those that are missing.
    pub(crate) fn attach(&self, graph: &mut Graph<Vertex>) {
        let mut pending: Vec<_> =
            graph.ids().filter(|id| takes_inputs(graph.vertex(*id))).collect();
        let mut edges = Vec::new();
        while let Some(id) = pending.pop() {
            let scope = self.scope_graph(graph.vertex(id));
            for needed in
                scope.ids().map(|id| scope.vertex(id)).filter(|vertex| takes_inputs(vertex))
            {
                let is_new = graph.id(needed).is_none();
                let needed = graph.add(needed.clone());
                if is_new {
                    pending.push(needed);
                }
                edges.push((id, needed));
            }
        }
        graph.connect_where_acyclic(&edges);
    }

    /// Configures a provider, unless it is running and configured.
    pub async fn configure(
        self: &Arc<Self>,
        caller: &Arc<EvalContext>,
        address: &ProviderConfigAddress,
    ) -> Walked {
        if self.is_configured(address) && caller.pool.running(address).is_some() {
            return Walked::Done;
        }
        let Some(mut walked) = Box::pin(self.configure_block(caller, address)).await else {
            return Walked::Failed;
        };
        if walked == Walked::Done {
            walked = Box::pin(self.check_accounts(caller, address)).await;
        }
        write(&self.progress).started.insert(address.clone(), walked == Walked::Done);
        walked
    }

    /// Fails if a configured provider uses another account than the plan was made for.
    async fn check_accounts(&self, caller: &EvalContext, block: &ProviderConfigAddress) -> Walked {
        let mut walked = Walked::Done;
        for (address, verdict) in accounts::check(caller, block).await {
            let mut progress = write(&self.progress);
            if verdict.is_reject() {
                let detail = format!(
                    "The provider's changes were not made, because {}. Use credentials of the planned account.",
                    verdict.message
                );
                caller.report([Diagnostic::error("The plan was made for another account", detail)]);
                progress.accounts.insert(address, verdict);
                walked = Walked::Failed;
            } else {
                progress.accounts.entry(address).or_insert(verdict);
            }
        }
        walked
    }

    /// The verdicts on the accounts of the providers that were configured so far.
    pub(crate) fn account_verdicts(&self) -> Vec<Verdict> {
        read(&self.progress).accounts.values().cloned().collect()
    }

    /// Opens an ephemeral resource and gives its value to the caller.
    pub async fn open(
        self: &Arc<Self>,
        caller: &Arc<EvalContext>,
        resource: &ConfigResource,
    ) -> Walked {
        let vertex = Vertex::Resource(resource.clone());
        let scoped = self.scope(caller, &vertex, DataSources::ReadAgain).await;
        let Some(Scoped { context: scope, .. }) = scoped else {
            return Walked::Failed;
        };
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

    /// How the data sources that were read since the last call differ from the plan, apart from
    /// sensitive values.
    pub(crate) fn take_changed(&self) -> ChangedInputs {
        std::mem::take(&mut write(&self.progress).changed)
    }

    /// The context in which to evaluate a vertex; `None` after an error.
    async fn scope(
        self: &Arc<Self>,
        caller: &Arc<EvalContext>,
        vertex: &Vertex,
        data_sources: DataSources,
    ) -> Option<Scoped> {
        let graph = self.scope_graph(vertex);
        let planned = || Some(Scoped { context: caller.clone(), changed: ChangedInputs::new() });
        let has_fallback = read(&self.progress).evaluated_by_caller.contains(vertex);
        if has_fallback && (data_sources == DataSources::Planned || !self.reads_data(&graph)) {
            return planned();
        }
        let mut context = sibling(caller);
        context.kept_outputs =
            caller.kept_outputs.unaffected(&graph, |resource| self.readable.contains(resource));
        let context = Arc::new(context);
        let scope = Arc::new(Scope {
            inputs: self.clone(),
            caller: caller.clone(),
            context: context.clone(),
            data_sources,
            changed: RwLock::default(),
        });
        walk(graph, &scope, caller.width(), Scope::visit, Vertex::role).await;
        let changed = std::mem::take(&mut *write(&scope.changed));
        let errors: Vec<_> =
            context.take_diagnostics().into_iter().filter(Diagnostic::is_error).collect();
        match errors.first() {
            None => Some(Scoped { context, changed }),
            // An earlier invocation of this apply may have deleted the object that a data source
            // reads.
            Some(error) if has_fallback => {
                let detail = format!(
                    "The data sources behind {vertex} could not be read again, so their planned values are used. {}: {}",
                    error.summary, error.detail
                );
                caller
                    .report([Diagnostic::warning("Using planned values of data sources", detail)]);
                planned()
            }
            Some(_) => {
                caller.report(errors);
                None
            }
        }
    }

    /// The transitive dependencies of a vertex, without itself. Other providers and ephemeral
    /// resources are leaves.
    fn scope_graph(&self, root: &Vertex) -> Graph<Vertex> {
        let mut scope = Graph::new();
        let mut pending: BTreeSet<VertexId> =
            self.graph.id(root).into_iter().flat_map(|id| self.graph.dependencies(id)).collect();
        let mut seen = HashSet::default();
        while let Some(id) = pending.pop_last() {
            if !seen.insert(id) {
                continue;
            }
            let vertex = self.graph.vertex(id);
            let scope_id = scope.add(vertex.clone());
            for on in self.graph.dependencies(id) {
                let dependency = self.graph.vertex(on);
                if !takes_inputs(vertex) || matches!(dependency, Vertex::Module(_)) {
                    let dependency = scope.add(dependency.clone());
                    scope.connect(scope_id, dependency);
                    pending.insert(on);
                }
            }
        }
        scope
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

/// An empty context for the same operation and providers. An ephemeral variable that was not given
/// is unknown to the caller; here it is an error, since no provider can work with it.
fn sibling(caller: &EvalContext) -> EvalContext {
    let mut context = caller.without_results();
    context.variables.retain(|_, input| input.value.is_known());
    context.deferrals.permission = caller.deferrals.permission;
    context
}

/// The time between two reads of a data source that may be volatile: enough for a timestamp in
/// seconds to advance.
pub(crate) const VOLATILITY_PAUSE: Duration = Duration::from_millis(1100);
