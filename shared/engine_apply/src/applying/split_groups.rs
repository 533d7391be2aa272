//! Lets a [group of calls](super::call_groups) that an earlier invocation left unfinished go first.
//!
//! Reads have no estimates. If a slow one could take the permit that the group needs, it would do
//! so in every invocation, and a replaced object would stay destroyed.

use super::call_groups::CallGroups;
use super::remaining::Remaining;
use engine_evaluate::graph::vertex::Vertex;
use engine_evaluate::graph::{Graph, VertexId};
use engine_model::durations::Bond;
use engine_model::plan::changes::Action;

/// Makes the reads that no split group needs wait until those groups have ended. Other groups wait
/// too, because they may need such a read after their first call.
///
/// If a split group keeps failing slowly, what waits for it is always late. So while the apply
/// makes no progress, the order changes only in every second invocation.
pub(super) fn finish_first(
    graph: &mut Graph<Vertex>,
    groups: &CallGroups,
    remaining: &[Remaining<'_>],
    attempts_without_progress: u32,
) {
    let has_calls = |id: VertexId| !remaining[id.index()].calls.is_empty();
    // A file is written if the estimate of the whole apply fits, and that assumes the usual order.
    // So with files the order changes only after an invocation without progress, and no call is
    // delayed.
    let has_files = graph.ids().any(|id| matches!(groups.bond_of(id), Some(Bond::WrittenFile(_))));
    let first_turn = if has_files { 1 } else { 0 };
    let split = split_calls(graph, groups, remaining);
    if split.is_empty() || attempts_without_progress % 2 != first_turn {
        return;
    }
    let is_needed = if has_files {
        graph.reachable(graph.ids().filter(|id| has_calls(*id)))
    } else {
        let needed = groups.reachable(split.iter().map(|id| groups.index_of(*id)));
        graph.ids().map(|id| needed[groups.index_of(id)]).collect()
    };
    let mut waiting = Vec::new();
    for id in graph.ids().filter(|id| !is_needed[id.index()]) {
        let reads =
            remaining[id.index()].change.is_some_and(|change| change.action == Action::Read);
        if reads || groups.bond_of(id).is_some() && has_calls(id) {
            waiting.push(id);
        }
    }
    let ended = graph.add(Vertex::SplitGroupsEnded);
    for id in split {
        graph.connect(ended, id);
    }
    for id in waiting {
        graph.connect(id, ended);
    }
}

/// The vertices that have calls left in a group that has begun.
fn split_calls(
    graph: &Graph<Vertex>,
    groups: &CallGroups,
    remaining: &[Remaining<'_>],
) -> Vec<VertexId> {
    let mut has_begun = vec![false; groups.groups.len()];
    for id in graph.ids().filter(|id| groups.bond_of(*id).is_some()) {
        has_begun[groups.index_of(id)] |= remaining[id.index()].has_begun;
    }
    let is_split =
        |id: &VertexId| has_begun[groups.index_of(*id)] && !remaining[id.index()].calls.is_empty();
    graph.ids().filter(is_split).collect()
}
