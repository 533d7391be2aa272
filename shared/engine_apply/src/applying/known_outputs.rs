//! Finds the outputs that the plan knew. As in Terraform, they keep their values.
//!
//! A provider with the legacy SDK may return `""` for a planned null. Passing that on would
//! contradict the planned changes of the output's users, and stop the apply halfway. An output that
//! reads files would fail if the apply has changed them.
//!
//! A plan stores only the root outputs. Those of modules follow from the planned values of
//! resources, and each invocation evaluates them from those before its first change.

use super::ApplyWalk;
use super::graph::value_graph;
use engine_evaluate::evaluation::named_values::named_value;
use engine_evaluate::evaluation::{EvalContext, KeptOutputs, evaluating};
use engine_evaluate::graph::vertex::Vertex;
use engine_evaluate::graph::{Graph, VertexId, Walked, walk};
use engine_model::plan::{Plan, PlanMode};
use engine_model::value_paths::changed_paths;
use engine_plan::planner::PlannedValues;
use language::functions::has_assumption;
use std::collections::BTreeSet;
use std::sync::Arc;
use values::Value;
use values::address::{ConfigResource, ResourceMode};

/// The outputs that the apply does not evaluate again.
pub(super) async fn planned(
    context: &EvalContext,
    plan: &Plan,
    apply: &Graph<Vertex>,
) -> KeptOutputs {
    if plan.mode != PlanMode::Normal {
        return KeptOutputs::default();
    }
    let mut kept = of_modules(context, plan, apply).await;
    for (name, output) in &context.configuration.root.module.outputs {
        if let Some(change) = plan.changes.outputs.get(name)
            && change.after.is_wholly_known()
            && !output.ephemeral
            && !has_assumption(&output.expression)
        {
            kept.keep_root(name, change.after.clone());
        }
    }
    kept
}

/// The planned values of the module outputs in `apply` that depend on a change. Errors are dropped,
/// because the apply then evaluates the output itself and reports them.
async fn of_modules(context: &EvalContext, plan: &Plan, apply: &Graph<Vertex>) -> KeptOutputs {
    if context.configuration.root.children.is_empty() {
        return KeptOutputs::default();
    }
    let graph = value_graph(&context.configuration);
    let mut output_ids = affected_outputs(&graph, apply);
    output_ids.retain(|id| !checks_assumption(context, graph.vertex(*id)));
    if output_ids.is_empty() {
        return KeptOutputs::default();
    }
    let outputs = output_ids.iter().map(|id| graph.vertex(*id).clone()).collect();
    let keep = graph.reachable(output_ids);
    let mut context = context.without_results();
    context.pure_only = true;
    let replay = Arc::new(Replay { context, values: PlannedValues::from_plan(plan) });
    walk(graph.retain(&keep), &replay, replay.context.width(), Replay::visit, Vertex::role).await;
    KeptOutputs::known_in(&replay.context.working, outputs)
}

fn affected_outputs(values: &Graph<Vertex>, apply: &Graph<Vertex>) -> Vec<VertexId> {
    let vertices = || apply.ids().map(|id| apply.vertex(id));
    let changed = vertices().filter_map(|vertex| match vertex {
        Vertex::Change(address) => values.id(&Vertex::Resource(address.config())),
        _ => None,
    });
    let affected = values.depending(changed.collect());
    vertices()
        .filter(|vertex| matches!(vertex, Vertex::Output(module, _) if !module.is_root()))
        .filter_map(|vertex| values.id(vertex))
        .filter(|id| affected[id.index()])
        .collect()
}

/// Whether an output calls a function such as `assumeequal`, which only the apply can check.
fn checks_assumption(context: &EvalContext, vertex: &Vertex) -> bool {
    let Vertex::Output(module, name) = vertex else { return false };
    let output = context.node(module).and_then(|node| node.module.outputs.get(name));
    output.is_some_and(|output| has_assumption(&output.expression))
}

/// The resources with a result that contradicts its plan, so that a kept output may disagree with
/// the records. Empty if no output is kept.
pub(super) fn contradicted(walk: &ApplyWalk) -> BTreeSet<ConfigResource> {
    let mut resources = BTreeSet::new();
    if walk.context.kept_outputs.is_empty() {
        return resources;
    }
    for change in walk.plan.effective_changes().filter(|change| !change.after.is_null()) {
        let Some(result) = walk.context.working.instance(&change.address) else { continue };
        let [planned, result] = [&change.after, &result].map(Value::unmark_deep);
        let paths = changed_paths(None, &planned, &result);
        if paths.iter().any(|path| path.get(&planned).is_none_or(|part| part.is_known())) {
            resources.insert(change.address.config());
        }
    }
    resources
}

/// A walk in which expressions have the values that they had in the plan.
struct Replay {
    context: EvalContext,
    values: PlannedValues,
}

impl Replay {
    async fn visit(self: Arc<Self>, vertex: Vertex) -> Walked {
        let Vertex::Resource(resource) = &vertex else {
            return evaluating(move || named_value(&self.context, &vertex)).await;
        };
        let working = &self.context.working;
        // An ephemeral resource is not opened, and stays unknown.
        if resource.resource.mode != ResourceMode::Ephemeral
            && let Some(block) = self.context.configuration.resource(resource)
        {
            for module in working.module_instances(&resource.module).iter() {
                let absolute = resource.resource.absolute(module);
                self.values.restore(working, &absolute, &block.repetition, |_| None);
            }
        }
        Walked::Done
    }
}
