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
    let split = split_calls(graph, groups, remaining);
    if split.is_empty() {
        return;
    }
    let is_needed = graph.reachable(split.iter().copied());
    // The group of a written file counts the whole apply among its prerequisites, although its calls do not need it.
    let needed = graph.ids().filter(|id| is_needed[id.index()] && !writes_files(groups, *id));
    let is_group_needed = groups.with_prerequisites(needed.map(|id| groups.index_of(id)));
    let must_wait = |id: &VertexId| {
        let left = &remaining[id.index()];
        let reads = left.change.is_some_and(|change| change.action == Action::Read);
        let is_in_group = groups.bond_of(*id).is_some() && !left.calls.is_empty();
        (reads || is_in_group) && !is_needed[id.index()] && !is_group_needed[groups.index_of(*id)]
    };
    let waiting: Vec<VertexId> = graph.ids().filter(must_wait).collect();
    let ended = graph.add(Vertex::SplitGroupsEnded);
    split.into_iter().for_each(|id| graph.connect(ended, id));
    waiting.into_iter().for_each(|id| graph.connect(id, ended));
}

/// The vertices that have calls left in a group that has begun. Files are best written last, so their group counts only while it
/// has a replacement left.
fn split_calls(
    graph: &Graph<Vertex>,
    groups: &CallGroups,
    remaining: &[Remaining<'_>],
) -> Vec<VertexId> {
    let mut has_begun = vec![false; groups.groups.len()];
    let mut is_urgent = has_begun.clone();
    for id in graph.ids().filter(|id| groups.bond_of(*id).is_some()) {
        let (left, group) = (&remaining[id.index()], groups.index_of(id));
        has_begun[group] |= left.has_begun;
        is_urgent[group] |= !writes_files(groups, id)
            || left.change.is_some_and(|change| change.action.is_replace());
    }
    let is_split = |id: &VertexId| {
        let group = groups.index_of(*id);
        has_begun[group] && is_urgent[group] && !remaining[id.index()].calls.is_empty()
    };
    graph.ids().filter(is_split).collect()
}

/// Whether a vertex is in the group of the calls that write files.
fn writes_files(groups: &CallGroups, id: VertexId) -> bool {
    matches!(groups.bond_of(id), Some(Bond::WrittenFile(_)))
}
