//! Planning: refreshes objects, evaluates the configuration, and decides what must change.

mod actions;
mod arguments;
mod data;
mod deferring;
mod deletion;
mod dependencies;
mod early_reads;
mod footprints;
pub mod fresh_inputs;
mod generated;
mod graph;
pub mod guard_changes;
mod ignored;
mod import;
mod import_key;
mod import_targets;
mod listing;
mod managed;
mod mentions;
pub mod moves;
mod needed_reads;
mod neighbours;
mod outcome;
mod planned_values;
mod protection;
mod read_set;
mod refresh;
mod rehearsal;
mod removal;
mod replace_triggers;
pub(crate) mod replanning;
mod rereading;
mod resource;
mod resource_validation;
mod self_references;
mod skipping;
mod targeting;
mod type_change;
mod upstream;

pub use data::{read as read_data_source, unread};
pub use generated::GeneratedResource;
pub use generated::generate;
pub use graph::build as build_graph;
pub use ignored::ignored_paths;
pub use import_targets::impossible as impossible_imports;
pub use listing::query;
pub use rereading::{by_providers, read_world, with_providers};
pub use self_references::leading_instance;
pub use skipping::CleanTracker;

use crate::planner::moves::Moves;
use deferring::DeferredWork;
use early_reads::EarlyReads;
use engine_evaluate::ephemeral;
use engine_evaluate::evaluation::cycles::has_cycles;
use engine_evaluate::evaluation::named_values::named_value;
use engine_evaluate::evaluation::provider_configuration::provider;
use engine_evaluate::evaluation::{EvalContext, Named, Operation, evaluating, planned_checks};
use engine_evaluate::graph::lifetimes::end_after_use;
use engine_evaluate::graph::vertex::Vertex;
use engine_evaluate::graph::{Graph, Visit, Walked, walk};
use engine_model::plan::changes::{Action, Changes, OutputChange};
use engine_model::plan::moves::moved_state;
use engine_model::plan::options::{PlanOptions, UnmetConditions};
use engine_model::plan::reads::Reads;
use engine_model::plan::{Plan, PlanMode, Schemas, Seen};
use engine_model::state::{State, null_store};
use graph::PlanGraph;
use language::diagnostics::{Diagnostic, Diagnostics};
use language::module::Configuration;
pub(crate) use outcome::Outcome;
pub use planned_values::PlannedValues;
pub(crate) use read_set::Readers;
pub use rehearsal::{Rehearsed, rehearse};
pub(crate) use removal::RemovedBlocks;
use std::collections::BTreeMap;
use std::sync::Arc;
use values::address::{ModuleInstance, ModulePath, ResourceInstance};
use values::{Type, Value};

/// One planning walk.
pub struct PlanWalk {
    pub context: Arc<EvalContext>,
    pub(crate) options: PlanOptions,
    /// The records, with moves applied.
    pub(crate) prior: Arc<State>,
    pub(crate) moves: Moves,
    pub(crate) removed: RemovedBlocks,
    pub(crate) plan_graph: PlanGraph,
    pub(crate) outcome: Outcome,
    pub(crate) rehearsed: Rehearsed,
    pub(crate) early: EarlyReads,
    /// Set if the walk notes the instances that have no drift and no change, and may skip those
    /// that an earlier plan found so.
    clean: Option<Arc<CleanTracker>>,
    influences: upstream::Influences,
}

/// Errors for `removed` and `import` blocks that contradict the declared resources, if a plan with
/// these options would act on them.
pub fn contradicting_blocks(configuration: &Configuration, options: &PlanOptions) -> Diagnostics {
    let mut diagnostics = Diagnostics::new();
    if options.mode == PlanMode::Normal {
        diagnostics.extend(removal::still_declared(configuration));
        diagnostics.extend(import::without_configuration(configuration, &options.targets));
    }
    diagnostics
}

/// Makes a plan. After errors the plan is incomplete, and shows only the part that could be
/// planned.
pub async fn plan(
    context: EvalContext,
    options: PlanOptions,
    previous: Arc<State>,
    rehearsed: Rehearsed,
    clean: Option<Arc<CleanTracker>>,
) -> (Plan, Diagnostics) {
    let started = context.plan_timestamp.unwrap_or_else(|| context.environment.clock.now());
    let variables =
        context.variables.iter().map(|(name, input)| (name.clone(), input.value.clone())).collect();
    let mode = options.mode;
    let Planning { walk: walk_state, errored, deferred_work } =
        walked(context, options, previous.clone(), rehearsed, clean, end_after_use).await;
    if walk_state.context.has_too_many_instances() {
        // Return an empty plan: up to a million planned changes would only bury the error about too
        // many instances.
        let errors = walk_state.context.take_diagnostics();
        return (Plan::empty(mode, started.as_second(), previous), errors);
    }
    let targeted = walk_state.options.is_targeted();
    let prior = walk_state.prior.clone();
    let context = &walk_state.context;
    let outputs = if errored { BTreeMap::new() } else { output_changes(&walk_state) };
    context.environment.hook(|hook| hook.outputs(&outputs));
    let mut diagnostics = walk_state.influences.soften(context.take_diagnostics());
    if !errored && !walk_state.validating() {
        diagnostics = with_moves(&walk_state, diagnostics);
    }
    if mode == PlanMode::Destroy {
        deletion::drop_data_sources(&walk_state);
    }
    let mut results = walk_state.outcome.take();
    if !walk_state.options.targets.is_empty() {
        walk_state.rehearsed.add_survivors(&walk_state.options.targets, &mut results);
    }
    let mut plan = Plan {
        mode,
        timestamp: started.as_second(),
        variables,
        changes: Changes {
            resources: results.changes,
            outputs,
            actions: results.actions,
            ..Changes::default()
        },
        drift: results.drift,
        imports: results.imports,
        checks: planned_checks(context, mode),
        reads: Reads::default(),
        previous,
        targeted,
        moves: walk_state.moves.instances.clone(),
        prior,
        refreshed: results.refreshed,
        schemas: Schemas(results.schemas),
        complete: false,
    };
    let unmovable = deferred_work.leave_out(&mut plan);
    match &context.deferrals.upstream {
        // The plan is only shown, so a later plan still makes the deferred moves.
        Some(upstream) => walk_state.influences.report(&plan, upstream),
        None => diagnostics.extend(unmovable),
    }
    diagnostics.extend(removal::warning(&walk_state, &plan.changes.resources));
    if !errored && !diagnostics.has_errors() {
        let (reads, assumptions) = read_set::reads(&walk_state, &plan);
        plan.reads = reads;
        let context = context.clone();
        plan = evaluating(move || {
            crate::input_digests::record(&context, &plan, assumptions);
            Plan { complete: !context.stop.is_stopping(), ..plan }
        })
        .await;
    }
    (plan, diagnostics)
}

/// A finished planning walk.
struct Planning {
    walk: Arc<PlanWalk>,
    /// Whether an error, such as a cycle, kept the walk from starting.
    errored: bool,
    deferred_work: DeferredWork,
}

/// Walks the configuration and evaluates every named value. Diagnostics are left in the context.
/// `close` adds the vertices that close ephemeral resources and providers, unless the caller still
/// needs them.
async fn walked(
    mut context: EvalContext,
    options: PlanOptions,
    previous: Arc<State>,
    rehearsed: Rehearsed,
    clean: Option<Arc<CleanTracker>>,
    close: impl FnOnce(&mut Graph<Vertex>, usize),
) -> Planning {
    let mode = options.mode;
    let moves = match context.operation {
        Operation::Validate => Moves::default(),
        _ => Moves::find(&context.configuration, &previous),
    };
    let removed = RemovedBlocks::find(&context.configuration);
    let prior = moved_state(&previous, &moves.instances);
    context.conditions_warn = rehearsed.is_under_way
        || mode == PlanMode::RefreshOnly
            && options.conditions == UnmetConditions::WarnWhereNothingChanges;
    if context.operation != Operation::Validate {
        context.working.null_store = null_store(&previous);
    }
    context.deferrals.permission = options.deferral;
    context.provider_fingerprints = clean.is_some().then(Default::default);
    let (plan_graph, mut graph) = graph::build(&context, &options, &prior, &rehearsed);
    let context = Arc::new(context);
    let walk_state = Arc::new(PlanWalk {
        early: EarlyReads::new(context.clone()),
        context,
        options,
        prior,
        moves,
        removed,
        plan_graph,
        outcome: Outcome::default(),
        rehearsed,
        clean,
        influences: upstream::Influences::default(),
    });
    let options = &walk_state.options;
    let targets = if options.has_named_targets() { &*options.targets } else { &[] };
    walk_state.context.report(options.targeting_warning());
    let moved = &walk_state.moves.instances;
    let excluded = targeting::moves_excluded(targets, moved)
        .or_else(|| walk_state.plan_graph.targeting.refuse_excluded_moves(moved));
    let undeclared = walk_state.options.undeclared_action(&walk_state.context.configuration);
    let errored = walk_state.context.report(excluded.into_iter().chain(undeclared))
        || has_cycles(&walk_state.context, &graph);
    if !errored {
        close(&mut graph, walk_state.context.environment.parallelism);
    }
    let graph = Arc::new(graph);
    if !errored {
        walk_state.early.expect(&graph, needed_reads::certain(&walk_state));
        let width = walk_state.context.width();
        walk(graph.clone(), &walk_state, width, visit_and_read_ahead, Vertex::role).await;
        walk_state.early.abandon();
    }
    let mut deferred_work = DeferredWork::find(&walk_state, &graph);
    if walk_state.context.deferrals.upstream.is_some() {
        let walk = walk_state.clone();
        let deferred = std::mem::take(&mut deferred_work.vertices);
        evaluating(move || upstream::report_undefined_outputs(&walk, &deferred)).await;
    }
    Planning { deferred_work, walk: walk_state, errored }
}

/// Adds the diagnostics of `moved` blocks. Their errors replace all others, which they may have
/// caused.
fn with_moves(walk: &PlanWalk, mut diagnostics: Diagnostics) -> Diagnostics {
    let move_diagnostics = walk.moves.validate(&walk.context, walk.options.mode);
    if move_diagnostics.has_errors() {
        return move_diagnostics;
    }
    diagnostics.extend(move_diagnostics);
    if !diagnostics.has_errors() {
        diagnostics.extend(walk.moves.blocked());
    }
    diagnostics
}

fn visit_and_read_ahead(walk: Arc<PlanWalk>, vertex: Vertex) -> Visit {
    Box::pin(async move {
        let visiting = visit(walk.clone(), vertex.clone());
        let walked = if walk.influences.has_any() {
            Box::pin(upstream::around(walk.clone(), vertex.clone(), visiting)).await
        } else {
            visiting.await
        };
        walk.early.visited(&vertex, walked);
        walked
    })
}

async fn visit(walk: Arc<PlanWalk>, vertex: Vertex) -> Walked {
    match vertex {
        Vertex::Retire(address) => {
            walk.context.pool.retire(&address).await;
            Walked::Done
        }
        Vertex::Close(resource) => ephemeral::close(&walk.context, &resource).await,
        _ if walk.context.stop.is_stopping() => Walked::Failed,
        // Boxed because this future is by far the largest, and would set the size of every visit.
        Vertex::Resource(resource) => Box::pin(resource::visit(walk, resource)).await,
        Vertex::Provider(address) => {
            let walked = provider(&walk.context, &address).await;
            if walked == Walked::Done {
                Box::pin(crate::input_digests::accounts::record(&walk.context, &address)).await;
            }
            walked
        }
        Vertex::Action(action) => Box::pin(actions::visit(walk, action)).await,
        Vertex::Triggers(resource) => Box::pin(actions::triggered(walk, resource)).await,
        Vertex::Invoked(action) => Box::pin(actions::requested(walk, action)).await,
        vertex => evaluate(walk, vertex).await,
    }
}

/// Visits a vertex that needs only evaluation.
async fn evaluate(walk: Arc<PlanWalk>, vertex: Vertex) -> Walked {
    evaluating(move || named_value(&walk.context, &vertex)).await
}

fn output_changes(walk: &PlanWalk) -> BTreeMap<Arc<str>, OutputChange> {
    let root = &walk.context.configuration.root.module;
    let mut changes = BTreeMap::new();
    let destroying = walk.options.mode == PlanMode::Destroy;
    for (name, output) in &root.outputs {
        let before = walk.prior.outputs.get(name).map(|output| output.value.clone());
        if destroying {
            continue;
        }
        let module = ModuleInstance::root();
        let Some(after) = walk.context.working.named(&module, Named::Output(name.clone())) else {
            continue;
        };
        let sensitive = output.sensitive
            || before.as_ref().is_some_and(|before| before.deep_marks().is_sensitive());
        changes.insert(name.clone(), output_change(before, after, sensitive));
    }
    // A targeted plan deletes no outputs, because it has not evaluated them all.
    if walk.options.is_targeted() {
        return changes;
    }
    let existing: BTreeMap<_, _> = walk
        .prior
        .outputs
        .iter()
        .map(|(name, output)| (name, &output.value))
        .chain(&walk.rehearsed.outputs)
        .collect();
    for (name, before) in existing {
        if destroying || !root.outputs.contains_key(name) {
            if walk.rehearsed.outputs.get(name).is_some_and(Value::is_null) {
                continue;
            }
            changes.insert(
                name.clone(),
                OutputChange {
                    action: Action::Delete,
                    sensitive: before.deep_marks().is_sensitive(),
                    before: before.clone(),
                    after: Value::null(Type::Dynamic),
                },
            );
        }
    }
    changes
}

fn output_change(before: Option<Value>, after: Value, sensitive: bool) -> OutputChange {
    let action = match &before {
        // Null outputs are not recorded.
        None if after.is_null() => Action::NoOp,
        None => Action::Create,
        Some(before) if after.is_null() && before.is_null() => Action::NoOp,
        Some(before) => {
            let is_same = before.unmark_deep() == after.unmark_deep();
            let marks = before.deep_marks().is_sensitive() == after.deep_marks().is_sensitive();
            if is_same && marks { Action::NoOp } else { Action::Update }
        }
    };
    let after =
        if after.is_null() { Value::null(Type::Dynamic).with_marks(after.marks()) } else { after };
    let before = before.unwrap_or_else(|| Value::null(Type::Dynamic));
    OutputChange { action, before, after, sensitive }
}

impl PlanWalk {
    /// Reports a mistake in the configuration of one instance.
    pub(crate) fn fail(&self, address: &ResourceInstance, diagnostic: Diagnostic) {
        self.context.report([diagnostic.for_address(address.to_string())]);
    }

    /// The address that the instance moved from, if any.
    pub(crate) fn origin(&self, address: &ResourceInstance) -> Option<ResourceInstance> {
        self.moves.origin(address).cloned()
    }

    /// Whether this walk's objects are read from the provider or taken from the records.
    pub(crate) fn seen(&self) -> Seen {
        if self.options.refresh { Seen::InTheWorld } else { Seen::Recorded }
    }

    pub(crate) fn validating(&self) -> bool {
        self.context.operation == Operation::Validate
    }

    pub(crate) fn modules(&self, path: &ModulePath) -> Arc<Vec<ModuleInstance>> {
        self.context.working.module_instances(path)
    }
}
