//! Computes the dependencies that are stored in an object's record.

use super::PlanWalk;
use engine_evaluate::evaluation::Expansion;
use engine_model::locking::write;
use std::collections::BTreeSet;
use std::sync::Arc;
use values::address::ConfigResource;

/// The resources that `resource` references directly. Call this once they are planned. Indirect
/// dependencies follow from their own records, but a resource without instances has no record, so
/// its dependencies are listed too.
pub(super) fn to_record(walk: &PlanWalk, resource: &ConfigResource) -> Arc<[ConfigResource]> {
    let graph = &walk.plan_graph;
    let direct = |of| graph.dependencies.get(of).into_iter().flat_map(|resources| resources.iter());
    if direct(resource).next().is_none() {
        return Arc::default();
    }
    let mut cache = write(&graph.dependencies_to_record);
    let dependencies = cache.entry(resource.clone()).or_insert_with(|| {
        let mut pending = Vec::from_iter(direct(resource));
        let mut reached = BTreeSet::new();
        while let Some(dependency) = pending.pop() {
            if reached.insert(dependency) && is_empty_somewhere(walk, dependency) {
                pending.extend(direct(dependency));
            }
        }
        reached.into_iter().cloned().collect()
    });
    dependencies.clone()
}

fn is_empty_somewhere(walk: &PlanWalk, resource: &ConfigResource) -> bool {
    let working = &walk.context.working;
    let modules = working.module_instances(&resource.module);
    modules.is_empty()
        || modules.iter().any(|module| {
            match working.expansion(&resource.resource.absolute(module)).as_deref() {
                Some(Expansion::Count(count)) => *count == 0,
                Some(Expansion::ForEach(elements)) => elements.is_empty(),
                _ => false,
            }
        })
}
