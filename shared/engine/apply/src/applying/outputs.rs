//! Writes the root outputs at the end of an apply, derived from the current records of all runs.
//!
//! Concurrent runs may have changed instances since this plan was made. The outputs are therefore
//! evaluated from the latest records, and again if another run was active in the meantime. So the
//! last run to write an output has seen the changes of all of them.

use super::ApplyWalk;
use super::graph::add_resources;
use super::resource::{planned_expansion, value_of};
use engine_evaluate::change_rules::without_unknowns;
use engine_evaluate::evaluation::named_values::named_value;
use engine_evaluate::evaluation::{EvalContext, Expansion, Named, Operation, Working, evaluating};
use engine_evaluate::graph::vertex::{ConfigurationEdges, Vertex, direct_resources};
use engine_evaluate::graph::{Graph, Walked, walk};
use engine_evaluate::objects::codec::mark_by_schema;
use engine_evaluate::provider::schemas::resource_schema;
use engine_model::applied::Ending;
use engine_model::hashing::HashMap;
use engine_model::object::concealment::mark_stored;
use engine_model::plan::PlanMode;
use engine_model::plan::changes::is_change;
use engine_model::state::{InstanceState, OutputState, State};
use engine_transaction::recorder::{OutputsWritten, RecordError};
use language::diagnostics::Diagnostic;
use providers::TypedSchema;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use values::Value;
use values::address::{
    AbsoluteResource, ConfigResource, ModuleInstance, ResourceInstance, ResourceMode,
};
use values::remedy::PLUMB;

type Outputs = BTreeMap<Arc<str>, Value>;

/// The maximum number of attempts to write the outputs while other runs are active.
const ROUNDS: u32 = 16;

/// Writes the outputs, and returns them if they could be evaluated.
pub(super) async fn write(walk: &Arc<ApplyWalk>, ending: Ending) -> Option<Outputs> {
    let own = collect(walk, &walk.context.working, ending)?;
    match derive_and_write(walk, &own, ending).await {
        Ok(outputs) => Some(outputs),
        Err(e) => {
            walk.context.report([Diagnostic::error(e.summary, e.detail)]);
            Some(own)
        }
    }
}

async fn derive_and_write(
    walk: &Arc<ApplyWalk>,
    own: &Outputs,
    ending: Ending,
) -> Result<Outputs, RecordError> {
    for _ in 0..ROUNDS {
        let now = walk.recorder.records_now().await?;
        let moved = moved(walk, &now.state);
        let outputs = match moved.is_empty() || walk.plan.mode == PlanMode::Destroy {
            true => own.clone(),
            false => {
                let working = evaluate(walk, moved).await;
                let mut derived = collect(walk, &working, ending).unwrap_or_else(|| own.clone());
                reconcile_with_other_runs(walk, own, &now.state, &mut derived);
                derived
            }
        };
        let left = unaffected_outputs(&walk.plan.previous.outputs, own, &outputs);
        match walk.recorder.write_outputs(&left, &outputs).await? {
            OutputsWritten::OthersWereFirst => {}
            // Another run may have written an instance during this write.
            OutputsWritten::Written if !now.alone => {}
            OutputsWritten::Written | OutputsWritten::Unchanged => return Ok(outputs),
        }
    }
    Err(RecordError {
        summary: "The outputs could not be recorded".into(),
        detail: format!(
            "Every attempt conflicted with another run. The resources are recorded; run `{PLUMB} apply` again."
        ),
    })
}

/// Allows for other runs that applied a newer configuration. Outputs that this run does not affect
/// are not derived again from its older one, and outputs that others made sensitive stay sensitive.
fn reconcile_with_other_runs(walk: &ApplyWalk, own: &Outputs, now: &State, derived: &mut Outputs) {
    let changes = walk.plan.changes.resources.iter().filter(|change| is_change(change));
    let changed: BTreeSet<ConfigResource> = changes.map(|change| change.address.config()).collect();
    let (configuration, mut graph) = (&*walk.context.configuration, Graph::new());
    ConfigurationEdges { configuration, graph: &mut graph }.add_named_values();
    let is_sensitive = |output: &OutputState| output.value.marks().is_sensitive();
    for (name, value) in own {
        let previous = walk.plan.previous.outputs.get(name);
        let vertex = graph.id(&Vertex::Output(configuration.root.path.clone(), name.clone()));
        let inputs = vertex.map(|id| direct_resources(&graph, id)).unwrap_or_default();
        if previous.is_some_and(|previous| previous.value == *value)
            && !inputs.iter().any(|input| changed.contains(input))
        {
            derived.insert(name.clone(), value.clone());
        } else if now.outputs.get(name).is_some_and(is_sensitive)
            && !previous.is_some_and(is_sensitive)
        {
            derived.entry(name.clone()).and_modify(|value| *value = value.clone().sensitive());
        }
    }
}

/// The previous values of the outputs that other runs' changes did not affect, or that are gone. If
/// this run did not change one either, its record is kept, because another run may have changed its
/// expression since.
fn unaffected_outputs(
    previous: &BTreeMap<Arc<str>, OutputState>,
    own: &Outputs,
    outputs: &Outputs,
) -> BTreeMap<Arc<str>, OutputState> {
    let unmoved = |name: &Arc<str>| outputs.get(name) == own.get(name);
    previous.iter().filter(|(name, _)| unmoved(name)).map(|(n, o)| (n.clone(), o.clone())).collect()
}

/// The output values of a walk. If an output was not evaluated because its dependencies failed, it
/// takes its planned value if that is known, as in Terraform, and otherwise keeps its recorded
/// value.
fn collect(walk: &ApplyWalk, working: &Working, ending: Ending) -> Option<Outputs> {
    let root = &walk.context.configuration.root.module;
    let mut outputs = Outputs::new();
    if walk.plan.is_partial() {
        // Outputs that were not planned keep their values.
        let recorded = walk.plan.previous.outputs.iter();
        outputs.extend(recorded.map(|(name, output)| (name.clone(), output.value.clone())));
    }
    if walk.plan.mode == PlanMode::Destroy {
        // An unfinished destroy keeps the outputs, which may help to find the remaining objects.
        return (ending == Ending::Done).then_some(outputs);
    }
    let is_idle = !walk.plan.changes_anything();
    for name in root.outputs.keys() {
        let change = walk.plan.changes.outputs.get(name);
        let left = walk.plan.mode == PlanMode::RefreshOnly && (change.is_none() || is_idle);
        let now = match left {
            true => None,
            false => working.named(&ModuleInstance::root(), Named::Output(name.clone())),
        };
        let planned = || {
            let after = &change?.after;
            after.is_wholly_known().then(|| after.clone())
        };
        let recorded = || walk.plan.previous.outputs.get(name).map(|o| o.value.clone());
        match now.or_else(planned).or_else(recorded) {
            // Values that come from missing objects become null.
            Some(value) if !value.is_wholly_known() => {
                outputs.insert(name.clone(), without_unknowns(&value));
            }
            Some(value) if !value.is_null() => {
                outputs.insert(name.clone(), value);
            }
            _ => {
                outputs.remove(name);
            }
        }
    }
    Some(outputs)
}

/// The declared instances that other runs have changed since the plan was made, by resource. The
/// value is `None` if the instance was deleted.
type Moved = HashMap<ConfigResource, Vec<(ResourceInstance, Option<Value>)>>;

fn moved(walk: &ApplyWalk, now: &State) -> Moved {
    let planned = &walk.plan.previous.instances;
    let appeared_or_changed = now.instances.iter().filter(|(address, instance)| {
        let before = planned.get(*address);
        before.is_none_or(|b| b.version != instance.version && b.current != instance.current)
    });
    let vanished = planned.keys().filter(|address| !now.instances.contains_key(*address));
    let found = appeared_or_changed.map(|(address, instance)| (address, Some(&**instance)));
    let mut moved = Moved::default();
    for (address, instance) in found.chain(vanished.map(|address| (address, None))) {
        let resource = address.config();
        let counts = address.resource.mode == ResourceMode::Managed
            && walk.context.configuration.resource(&resource).is_some()
            && !walk.records.is_touched(address);
        if counts && let Some(value) = value(walk, address, instance) {
            moved.entry(resource).or_default().push((address.clone(), value));
        }
    }
    moved
}

/// The value of a record. `Some(None)` if it has no current object. `None` if the available schema
/// cannot decode it, in which case the plan's value is used.
fn value(
    walk: &ApplyWalk,
    address: &ResourceInstance,
    instance: Option<&InstanceState>,
) -> Option<Option<Value>> {
    let Some(stored) = instance.and_then(|instance| instance.current.as_ref()) else {
        return Some(None);
    };
    let (provider, ty) = (&stored.provider.provider, &address.resource.ty);
    let running = walk.context.pool.schema(provider);
    let running = running
        .as_ref()
        .and_then(|schemas| resource_schema(schemas, address.resource.mode, ty).cloned());
    let schema = match running {
        Some(schema) => schema,
        None => {
            let schema = walk.plan.schemas.get(provider, address.resource.mode, ty)?;
            TypedSchema::from((**schema).clone())
        }
    };
    if stored.schema_version != schema.version {
        return None;
    }
    let value = values::json::from_json(stored.attributes.as_bytes(), schema.ty()).ok()?;
    let value = mark_stored(&value, &stored.sensitive_paths);
    Some(Some(mark_by_schema(&schema, &value)))
}

/// Evaluates the outputs again, with other runs' changes in place of the plan's values. Errors are
/// dropped: they were either reported already, or concern work that another run has yet to do.
async fn evaluate(apply: &Arc<ApplyWalk>, moved: Moved) -> Working {
    let again = Arc::new(Again { context: again(&apply.context), moved, walk: apply.clone() });
    let graph = graph(apply);
    walk(graph, &again, again.context.width(), Again::visit, Vertex::role).await;
    match Arc::try_unwrap(again) {
        Ok(again) => again.context.working,
        // Cannot happen, because every visit has ended.
        Err(_) => Working::new(),
    }
}

struct Again {
    context: EvalContext,
    moved: Moved,
    walk: Arc<ApplyWalk>,
}

fn again(context: &EvalContext) -> EvalContext {
    let mut again = EvalContext::new(
        context.environment.clone(),
        context.configuration.clone(),
        Operation::Apply,
        context.variables.clone(),
        context.plan_timestamp,
        context.pool.clone(),
        context.stop.clone(),
    );
    again.impure.clone_from(&context.impure);
    again.inputs.clone_from(&context.inputs);
    again
}

/// The graph of the planned root outputs and their dependencies.
fn graph(walk: &ApplyWalk) -> Graph<Vertex> {
    let configuration = &*walk.context.configuration;
    let mut graph = Graph::new();
    let mut edges = ConfigurationEdges { configuration, graph: &mut graph };
    edges.add_named_values();
    add_resources(&mut edges, &BTreeSet::new());
    let planned = &walk.plan.changes.outputs;
    let wanted: Vec<_> = graph
        .ids()
        .filter(|id| match graph.vertex(*id) {
            Vertex::Output(module, name) => module.is_root() && planned.contains_key(name),
            _ => false,
        })
        .collect();
    let keep = graph.reachable(wanted);
    graph.retain(&keep)
}

impl Again {
    async fn visit(self: Arc<Self>, vertex: Vertex) -> Walked {
        match vertex {
            Vertex::Expansion(_) | Vertex::Provider(_) => Walked::Done,
            Vertex::Resource(resource) => self.finish(&resource),
            vertex => evaluating(move || named_value(&self.context, &vertex)).await,
        }
    }

    /// Combines a resource's instances from this run's results and other runs' changes.
    fn finish(&self, resource: &ConfigResource) -> Walked {
        let (before, working) = (&self.walk.context.working, &self.context.working);
        if resource.resource.mode == ResourceMode::Ephemeral {
            // Reuse the earlier value instead of opening it again, since outputs store nothing
            // ephemeral.
            for module in working.module_instances(&resource.module).iter() {
                let absolute = resource.resource.absolute(module);
                if let Some(value) = before.resource(&absolute) {
                    working.set_resource(absolute, value);
                }
            }
            return Walked::Done;
        }
        for address in self.walk.instances(resource) {
            let value = before.instance(address).or_else(|| value_of(&self.walk, address));
            if let Some(value) = value {
                working.set_instance(address, value);
            }
        }
        let mut keys = BTreeMap::<AbsoluteResource, BTreeSet<_>>::new();
        for module in working.module_instances(&resource.module).iter() {
            let absolute = resource.resource.absolute(module);
            let expansion = before
                .expansion(&absolute)
                .map(|expansion| (*expansion).clone())
                .unwrap_or_else(|| planned_expansion(&self.walk, resource, module));
            keys.insert(absolute.clone(), expansion.keys().into_iter().collect());
            working.set_expansion(absolute, expansion);
        }
        let mut reexpanded = BTreeSet::new();
        for (address, value) in self.moved.get(resource).into_iter().flatten() {
            let absolute = address.containing();
            let Some(keys) = keys.get_mut(&absolute) else { continue };
            let changed = match value {
                Some(value) => {
                    working.set_instance(address, value.clone());
                    keys.insert(address.key.clone())
                }
                None => keys.remove(&address.key),
            };
            if changed {
                reexpanded.insert(absolute);
            }
        }
        for (absolute, keys) in keys {
            if reexpanded.contains(&absolute) {
                working.set_expansion(absolute.clone(), Expansion::of_keys(keys));
            }
            working.finish_resource(&absolute);
        }
        Walked::Done
    }
}
