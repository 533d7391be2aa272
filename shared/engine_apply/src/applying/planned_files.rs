//! Checks the files that data sources wrote while planning, before a resumed apply makes a change.
//! It may run on another machine than the invocation that validated the plan.

use super::remaining::{Remaining, remaining_users};
use engine_evaluate::evaluation::{EvalContext, Operation};
use engine_evaluate::graph::vertex::Vertex;
use engine_evaluate::graph::{Graph, VertexId};
use engine_model::environment::Environment;
use engine_model::hashing::HashSet;
use engine_model::saved_plan::SavedPlan;
use engine_model::saved_plan::inputs::WrittenFile;
use engine_model::waiver::Waiver;
use engine_plan::planner::fresh_inputs::FreshInputs;
use engine_plan::validation::Rebuilding;
use language::diagnostics::Diagnostic;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use values::address::{ConfigResource, ResourceInstance};
use values::remedy::Remedy;

/// For each data source that wrote a file for a change, the remaining vertices that use it.
struct FileUsers(BTreeMap<ConfigResource, Vec<VertexId>>);

impl FileUsers {
    fn new<'a>(
        files: impl Iterator<Item = (ResourceInstance, &'a WrittenFile)>,
        graph: &Graph<Vertex>,
        remaining: &[Remaining<'_>],
    ) -> FileUsers {
        let dependents = graph.dependents();
        let mut users = BTreeMap::new();
        for (address, _) in files.filter(|(_, file)| file.reaches_change) {
            users.entry(address.config()).or_insert_with(|| {
                remaining_users(graph, &dependents, remaining, &Vertex::Resource(address.config()))
            });
        }
        FileUsers(users)
    }

    /// The vertices that need this file of a data source, if there are any.
    fn needing(&self, address: &ResourceInstance, file: &WrittenFile) -> Option<&[VertexId]> {
        let users = self.0.get(&address.config())?;
        (file.reaches_change && !users.is_empty()).then_some(users.as_slice())
    }
}

/// Builds the missing files that the remaining work needs. Reports those that are still not the
/// planned ones, and returns the vertices that must therefore make no call.
pub(super) async fn restore(
    context: &EvalContext,
    saved: &Arc<SavedPlan>,
    waivers: &[Waiver],
    graph: &Graph<Vertex>,
    remaining: &[Remaining<'_>],
) -> HashSet<Vertex> {
    let mut refused = HashSet::default();
    let Some(recorded) = &context.inputs.planned else { return refused };
    let file_users = FileUsers::new(recorded.written_files(), graph, remaining);
    let is_needed = |address: &ResourceInstance, file: &WrittenFile| {
        file_users.needing(address, file).is_some()
            || file.reaches_change && file.is_read_by_every_invocation
    };
    let inputs = &Arc::new(FreshInputs::new(&context.configuration, &saved.plan, waivers.to_vec()));
    let rebuilding = Rebuilding { saved, inputs, waivers, new_context: &|| for_planning(context) };
    let rebuilt = rebuilding.missing(&is_needed).await;
    rebuilding.missing_for_outputs().await;
    // An interrupted build proves nothing, and the walk starts no call now.
    if context.stop.is_stopping() {
        return refused;
    }
    context.report(rebuilt.errors);
    let mut reported = BTreeSet::new();
    for (address, file) in recorded.written_files() {
        if !reported.contains(&address)
            && let Some(users) = file_users.needing(&address, file)
            && let Some(problem) =
                file.problem(&*context.environment.files, rebuilt.sources.contains(&address))
        {
            let vertices = Vec::from_iter(users.iter().map(|id| graph.vertex(*id)));
            context.report([lost(&address, &problem, &vertices)]);
            for vertex in vertices {
                // Do not delete an object whose replacement would be refused.
                if let Vertex::Change(address) = vertex {
                    refused.insert(Vertex::Destroy(address.clone(), None));
                }
                refused.insert(vertex.clone());
            }
            reported.insert(address);
        }
    }
    refused
}

/// A context like those in which the first invocation has validated the plan.
fn for_planning(apply: &EvalContext) -> EvalContext {
    let mut context = EvalContext::new(
        Environment { hooks: Vec::new(), ..apply.environment.clone() },
        apply.configuration.clone(),
        Operation::Plan,
        apply.variables.clone(),
        apply.plan_timestamp,
        apply.pool.clone(),
        apply.stop.clone(),
    );
    context.working.null_store = apply.working.null_store;
    context.inputs.clone_from(&apply.inputs);
    context.inputs.is_within_apply = true;
    context
}

fn lost(source: &ResourceInstance, problem: &str, users: &[&Vertex]) -> Diagnostic {
    let users: BTreeSet<String> = users.iter().map(|user| format!("\n  - {user}")).collect();
    let detail = format!(
        "The file of {source}: {problem}. These changes may read it, so they were not made:{}\n\nTo make them, {}.",
        String::from_iter(users),
        Remedy::PlanAgain,
    );
    Diagnostic::error("A planned file is not available", detail)
}
