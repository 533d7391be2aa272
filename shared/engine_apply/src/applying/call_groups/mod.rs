//! Divides an apply into groups of calls that must run in one invocation. It can pause only between
//! groups.
//!
//! Three things do not survive a pause: an ephemeral value, a file that a call has written, and
//! working infrastructure in the middle of a replacement.

mod costs;
mod ephemeral_users;
mod ties;
mod timeline;

pub(super) use costs::Costs;
pub(super) use ephemeral_users::shared_values;
pub(super) use ties::is_file;

use costs::Cost;
use engine_evaluate::graph::vertex::Vertex;
use engine_evaluate::graph::{Graph, VertexId};
use engine_model::durations::{Bond, GroupEstimate};
use engine_model::plan::Plan;
use language::module::Configuration;
use std::time::Duration;
use ties::{Ties, has_effects};
use timeline::Timeline;

/// Every vertex of the apply graph is in one group, and most groups have one vertex.
#[derive(Default)]
pub(super) struct CallGroups {
    pub(super) groups: Vec<Group>,
    /// The index of each vertex's group.
    group_of: Vec<usize>,
    /// How long the whole walk may take.
    pub(super) duration: Duration,
}

#[derive(Default)]
pub(super) struct Group {
    /// The sum of the estimates of its calls.
    pub(super) work: Duration,
    is_limited: bool,
    /// The indexes of the groups that this one waits for directly. `dependents` has those that wait
    /// for this one.
    pub(super) prerequisites: Vec<usize>,
    pub(super) dependents: Vec<usize>,
    /// `None` unless the group has several calls that must run in one invocation.
    pub(super) estimate: Option<GroupEstimate>,
    /// The vertex with the longest estimate.
    pub(super) slowest: Option<VertexId>,
}

impl CallGroups {
    /// `costs` has the estimate of what is left to do at each vertex.
    pub(super) fn new(
        configuration: &Configuration,
        plan: &Plan,
        graph: &Graph<Vertex>,
        costs: &Costs<'_>,
    ) -> CallGroups {
        let ties = Ties::from_plan(configuration, plan, graph);
        let mut groups = CallGroups::from_cycles(&ties.graph);
        let timeline = Timeline::simulate(graph, costs);
        groups.duration = timeline.ends.iter().copied().max().unwrap_or_default();
        groups.estimate(ties, graph, costs, &timeline);
        groups
    }

    pub(super) fn index_of(&self, id: VertexId) -> usize {
        self.group_of[id.index()]
    }

    /// Why a vertex must run in one invocation with others, if it must.
    pub(super) fn bond_of(&self, id: VertexId) -> Option<&Bond> {
        self.groups[self.index_of(id)].estimate.as_ref().map(|estimate| &estimate.bond)
    }

    /// Marks these groups and all that they wait for, by index.
    pub(super) fn reachable(&self, indexes: impl Iterator<Item = usize>) -> Vec<bool> {
        let mut pending = Vec::from_iter(indexes);
        let mut seen = vec![false; self.groups.len()];
        while let Some(index) = pending.pop() {
            if !std::mem::replace(&mut seen[index], true) {
                pending.extend(&self.groups[index].prerequisites);
            }
        }
        seen
    }

    fn from_cycles(tied: &Graph<usize>) -> CallGroups {
        let cycles = tied.cycles();
        let mut in_cycle = vec![None; tied.len()];
        for (index, cycle) in cycles.iter().enumerate() {
            for id in cycle {
                in_cycle[id.index()] = Some(index);
            }
        }
        let mut count = cycles.len();
        let mut own_group = || {
            count += 1;
            count - 1
        };
        let group_of: Vec<usize> =
            in_cycle.into_iter().map(|index| index.unwrap_or_else(&mut own_group)).collect();
        let mut groups: Vec<Group> = std::iter::repeat_with(Group::default).take(count).collect();
        for id in tied.ids() {
            let own_index = group_of[id.index()];
            for other in tied.dependencies(id).map(|on| group_of[on.index()]) {
                if other != own_index {
                    groups[own_index].prerequisites.push(other);
                    groups[other].dependents.push(own_index);
                }
            }
        }
        CallGroups { groups, group_of, duration: Duration::ZERO }
    }

    fn estimate(
        &mut self,
        ties: Ties,
        graph: &Graph<Vertex>,
        costs: &Costs<'_>,
        timeline: &Timeline,
    ) {
        let count = self.groups.len();
        let mut calls = vec![0; count];
        let mut ends = vec![Duration::ZERO; count];
        // The longest chain of calls within its group that ends at each vertex, and the longest of
        // each group.
        let mut chain_to = vec![Cost::default(); graph.len()];
        let mut chains = vec![Cost::default(); count];
        for id in timeline.order.iter().copied() {
            let own_index = self.index_of(id);
            let cost = costs.for_vertex(id);
            let earlier = graph.dependencies(id).filter(|on| self.index_of(*on) == own_index);
            let before = earlier
                .map(|on| chain_to[on.index()])
                .max_by_key(|chain| chain.duration)
                .unwrap_or_default();
            chain_to[id.index()] = Cost {
                duration: before.duration.saturating_add(cost.duration),
                work: before.work.saturating_add(cost.work),
                ..cost
            };
            chains[own_index] =
                std::cmp::max_by_key(chains[own_index], chain_to[id.index()], |chain| {
                    chain.duration
                });
            ends[own_index] = ends[own_index].max(timeline.ends[id.index()]);
            calls[own_index] += usize::from(has_effects(graph.vertex(id)));
            let group = &mut self.groups[own_index];
            group.work = group.work.saturating_add(cost.work);
            group.is_limited |= cost.is_limited;
            let is_slower = |other| costs.for_vertex(other).duration < cost.duration;
            if has_effects(graph.vertex(id))
                && !cost.duration.is_zero()
                && group.slowest.is_none_or(is_slower)
            {
                group.slowest = Some(id);
            }
        }
        let timed = graph.ids().filter(|id| !costs.for_vertex(*id).duration.is_zero());
        let mut follows_a_call = vec![false; count];
        for (index, follows) in ties.graph.depending(timed.collect()).into_iter().enumerate() {
            follows_a_call[self.group_of[index]] |= follows;
        }
        for (id, bond) in ties.bonds {
            let own_index = self.index_of(id);
            let group = &mut self.groups[own_index];
            let is_tied = calls[own_index] > 1 || matches!(bond, Bond::WrittenFile(_));
            if group.estimate.is_some() || !is_tied {
                continue;
            }
            let with_prerequisites = group
                .prerequisites
                .iter()
                .filter(|other| follows_a_call[**other])
                .map(|other| ends[*other].max(ends[own_index]))
                .max();
            group.estimate = Some(GroupEstimate {
                bond,
                chain: chains[own_index].duration,
                chain_work: chains[own_index].work,
                work: group.work,
                is_limited: group.is_limited,
                parallelism: costs.parallelism,
                with_prerequisites,
            });
        }
    }
}
