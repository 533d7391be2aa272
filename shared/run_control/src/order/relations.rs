//! Which estates come before and after one: by their dependencies, and by the stages.

use super::graph::Graph;
use run_model::deployment::Deployment;
use run_model::ids::derived_id;
use run_model::ordering::Relation;
use run_model::reference::EstateReference;
use std::collections::BTreeSet;

/// The estates before one, in the order in which its runs wait for them. Those that are read-only
/// apply nothing, and are left out.
pub(super) fn estates_before(
    deployment: &Deployment,
    graph: &Graph,
    estate: &EstateReference,
) -> Vec<(EstateReference, Relation)> {
    let stages = &deployment.stages;
    let mut staged = deployment.earlier_estates(estate);
    // A run waits for the first unfinished estate in the list, and is woken when that one ends. If
    // the list were in the order in which they finish, the run would be woken once for each of N
    // estates. In an unrelated order, it is woken about ln(N) times.
    staged.sort_by_cached_key(|other| {
        (stages.position(other), derived_id(&[estate.0.as_str(), other.0.as_str()]))
    });
    // An earlier stage may depend on this one or a later one, and a wait for it must not deadlock.
    // Later stages wait for this estate, unless they are upstream of it. Its own stage can do so
    // only through an earlier estate that depends on it.
    let downstream = graph.all_downstream(estate);
    let dependent = if staged.iter().any(|other| downstream.contains(other)) {
        graph.downstream_of_any(stages.same_or_later(estate))
    } else {
        let upstream = graph.upstream_of_any([estate].into_iter());
        graph.downstream_of_any(stages.later(estate).filter(|later| !upstream.contains(*later)))
    };
    let feeding = graph.upstream_of_any(staged.iter().filter(|other| !dependent.contains(*other)));
    let mut before = Vec::new();
    for other in staged {
        let relation = if dependent.contains(&other) {
            Relation::DependentStage
        } else {
            Relation::Stage(stages.name_of(&other))
        };
        before.push((other, relation));
    }
    before.extend(feeding.into_iter().map(|other| (other, Relation::UpstreamOfStage)));
    before.extend(graph.predecessors(estate).into_iter().map(|other| (other, Relation::Upstream)));
    let mut listed = BTreeSet::new();
    before.retain(|(other, _)| {
        let applies = deployment.estate(&other.0).is_ok_and(|settings| !settings.read_only);
        applies && listed.insert(other.clone())
    });
    before
}

/// The estates that an estate may come before.
pub(super) fn estates_after(
    deployment: &Deployment,
    graph: &Graph,
    estate: &EstateReference,
) -> Vec<EstateReference> {
    let stages = &deployment.stages;
    let mut after = graph.all_downstream(estate);
    let staged = after.iter().chain([estate]).filter(|other| stages.position(other).is_some());
    if let Some(first) = staged.min_by_key(|other| stages.position(other)).cloned() {
        after.extend(stages.later(&first).cloned());
    }
    after.remove(estate);
    after.into_iter().collect()
}
