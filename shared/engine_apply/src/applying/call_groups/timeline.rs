//! Predicts when each vertex of a walk ends, if every call takes as long as its estimate.

use super::Costs;
use engine_evaluate::graph::{Graph, VertexId};
use std::cmp::Reverse;
use std::collections::{BinaryHeap, VecDeque};
use std::hash::Hash;
use std::time::Duration;

pub(super) struct Timeline {
    /// The end time of each vertex, measured from the start of the walk.
    pub(super) ends: Vec<Duration>,
    /// Every vertex comes after its dependencies.
    pub(super) order: Vec<VertexId>,
}

impl Timeline {
    /// Like the real walk, this starts vertices in the order in which they become ready.
    pub(super) fn simulate<V: Clone + Eq + Hash>(graph: &Graph<V>, costs: &Costs<'_>) -> Timeline {
        let dependents = graph.dependents();
        let mut waiting: Vec<usize> =
            graph.ids().map(|id| graph.dependencies(id).count()).collect();
        let mut ready: VecDeque<_> = graph.ids().filter(|id| waiting[id.index()] == 0).collect();
        let mut timeline = Timeline { ends: vec![Duration::ZERO; graph.len()], order: Vec::new() };
        let mut running = BinaryHeap::new();
        let mut now = Duration::ZERO;
        // To stay on the safe side, all limited calls are taken to share one limit.
        let mut next_limited = Duration::ZERO;
        loop {
            while running.len() < costs.parallelism
                && let Some(id) = ready.pop_front()
            {
                let mut start = now;
                if let Some(spacing) = costs.spacing(id) {
                    start = now.max(next_limited);
                    next_limited = start.saturating_add(spacing);
                }
                running.push(Reverse((start.saturating_add(costs.for_vertex(id).duration), id)));
            }
            let Some(Reverse((end, id))) = running.pop() else { return timeline };
            now = end;
            timeline.ends[id.index()] = end;
            timeline.order.push(id);
            for dependent in &dependents[id.index()] {
                waiting[dependent.index()] -= 1;
                if waiting[dependent.index()] == 0 {
                    ready.push_back(*dependent);
                }
            }
        }
    }
}
