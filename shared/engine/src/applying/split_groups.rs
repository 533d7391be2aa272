//! Lets a [group of calls](super::call_groups) that an earlier invocation left unfinished go first.
//!
//! Reads have no estimates. If a slow one could take the permit that the group needs, it would do so in every invocation, and a
//! replaced object would stay destroyed.

use super::call_groups::CallGroups;
use super::remaining::Remaining;
use crate::durations::Bond;
use crate::graph::vertex::Vertex;
use crate::graph::{Graph, VertexId};
use crate::plan::changes::Action;

/// Makes the reads that no split group needs wait until those groups have ended. Other groups wait too, because they may need
/// such a read after their first call.
pub(super) fn finish_first(
    graph: &mut Graph<Vertex>,
    groups: &CallGroups,
    remaining: &[Remaining<'_>],
) {
    let left = |id: VertexId| &remaining[id.index()];
    let bond =
        |id: VertexId| groups.groups[groups.index_of(id)].estimate.as_ref().map(|it| &it.bond);
    let mut has_begun = vec![false; groups.groups.len()];
    for id in graph.ids().filter(|id| left(*id).has_begun) {
        // The group of a written file needs the rest of the apply, so nothing could wait for it.
        has_begun[groups.index_of(id)] |=
            bond(id).is_some_and(|bond| !matches!(bond, Bond::WrittenFile(_)));
    }
    let is_split = |id: &VertexId| has_begun[groups.index_of(*id)] && !left(*id).calls.is_empty();
    let split: Vec<VertexId> = graph.ids().filter(is_split).collect();
    if split.is_empty() {
        return;
    }
    let is_needed = groups.with_prerequisites(split.iter().map(|id| groups.index_of(*id)));
    let must_wait = |id: &VertexId| {
        let reads = left(*id).change.is_some_and(|change| change.action == Action::Read);
        let is_in_group = bond(*id).is_some() && !left(*id).calls.is_empty();
        (reads || is_in_group) && !is_needed[groups.index_of(*id)]
    };
    let waiting: Vec<VertexId> = graph.ids().filter(must_wait).collect();
    let ended = graph.add(Vertex::SplitGroupsEnded);
    split.into_iter().for_each(|id| graph.connect(ended, id));
    waiting.into_iter().for_each(|id| graph.connect(id, ended));
}
