//! Decides where an apply pauses: a [group of calls](super::call_groups) starts only if all of it
//! can finish.

use super::call_groups::{CallGroups, Costs};
use super::remaining::Remaining;
use engine_evaluate::evaluation::EvalContext;
use engine_evaluate::graph::vertex::Vertex;
use engine_evaluate::graph::{Graph, VertexId, Walked};
use engine_model::durations::{Admission, CallSchedule, GroupEstimate, LongCall, PlannedCall};
use engine_model::environment::stop::{DelayedHandOver, Stop};
use engine_model::hashing::{HashMap, HashSet};
use engine_model::plan::Plan;
use jiff::Timestamp;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

/// The groups of one walk, and what was decided for each.
pub(super) struct Pausing {
    schedule: Arc<CallSchedule>,
    stop: Stop,
    groups: CallGroups,
    ids: HashMap<Vertex, VertexId>,
    dependents: Vec<Vec<VertexId>>,
    /// By vertex: its estimate, if it makes calls.
    work: Vec<Option<Duration>>,
    /// The slowest call of each group that has several, for messages.
    slowest: HashMap<usize, LongCall>,
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    /// Whether each group may start, by index. A decision holds for the rest of the invocation.
    decisions: Vec<Option<Admission>>,
    /// The estimates of all calls that were admitted and have not ended.
    backlog: Duration,
    /// Of the admitted groups, the one with the longest chain. Other calls must leave it enough
    /// time.
    longest: Option<GroupEstimate>,
    /// How many vertices that make calls have not ended, for each group.
    vertices_left: Vec<usize>,
    /// By vertex: whether it was visited or skipped.
    has_ended: Vec<bool>,
    /// The admitted groups of several calls that have not ended.
    unfinished: HashSet<usize>,
    delayed_hand_over: Option<DelayedHandOver>,
}

impl Pausing {
    pub(super) fn new(
        context: &EvalContext,
        plan: &Plan,
        graph: &Graph<Vertex>,
        remaining: &[Remaining<'_>],
        schedule: Arc<CallSchedule>,
    ) -> Pausing {
        let duration = |call: &PlannedCall| schedule.estimate(call).duration;
        let limits = context.environment.providers.call_limits().limits;
        let mut costs = Costs::new(context.environment.parallelism, &limits);
        for vertex_work in remaining {
            let durations = vertex_work.calls.iter().map(duration);
            costs
                .push(durations.fold(Duration::ZERO, Duration::saturating_add), vertex_work.change);
        }
        let groups = CallGroups::new(&context.configuration, plan, graph, &costs);
        let makes_calls = |id: VertexId| graph.vertex(id).makes_calls();
        let work =
            graph.ids().map(|id| makes_calls(id).then(|| costs.for_vertex(id).work)).collect();
        let slowest = groups
            .groups
            .iter()
            .enumerate()
            .filter_map(|(index, group)| {
                group.estimate.as_ref()?;
                let calls = &remaining[group.slowest?.index()].calls;
                let call = calls.iter().max_by_key(|call| duration(call))?;
                Some((index, LongCall::new(call, schedule.estimate(call))))
            })
            .collect();
        let mut vertices_left = vec![0; groups.groups.len()];
        for id in graph.ids().filter(|id| makes_calls(*id)) {
            vertices_left[groups.index_of(id)] += 1;
        }
        let decisions = vec![None; groups.groups.len()];
        let has_ended = vec![false; graph.len()];
        let state = State { decisions, vertices_left, has_ended, ..State::default() };
        Pausing {
            schedule,
            stop: context.stop.clone(),
            groups,
            ids: graph.ids().map(|id| (graph.vertex(id).clone(), id)).collect(),
            dependents: graph.dependents(),
            work,
            slowest,
            state: Mutex::new(state),
        }
    }

    pub(super) fn groups(&self) -> &CallGroups {
        &self.groups
    }

    /// Lets groups of calls start even if there is no time for the calls that they wait for. Use
    /// this after an invocation that finished nothing: the awaited changes have then failed before
    /// their calls, which no record shows, so waiting would never end.
    pub(super) fn without_waiting(mut self) -> Pausing {
        for group in &mut self.groups.groups {
            if let Some(estimate) = &mut group.estimate {
                estimate.with_prerequisites = None;
            }
        }
        self
    }

    /// Whether a call of a vertex may start now. A data source's read has no `call`. It is held
    /// back only with its group, or if it may delay a group that has started.
    pub(super) fn admit(
        &self,
        vertex: &Vertex,
        call: Option<&PlannedCall>,
        now: Timestamp,
    ) -> Admission {
        let Some(id) = self.ids.get(vertex) else { return Admission::Now };
        let index = self.groups.index_of(*id);
        let group = &self.groups.groups[index];
        let mut state = self.state();
        let admission = match (state.decisions[index], &group.estimate, call) {
            // Only calls that overran their estimates can have used up the time.
            (Some(Admission::Now), _, Some(call)) => self.schedule.admit_promised(call, now),
            (Some(decision), ..) => return decision,
            (None, None, None) if group.work.is_zero() && state.unfinished.is_empty() => {
                return Admission::Now;
            }
            (None, ..) if self.stop.is_handing_over() => Admission::Later,
            (None, Some(estimate), _) => {
                let slowest = self.slowest.get(&index);
                self.schedule.admit_group(
                    estimate,
                    slowest,
                    state.reserved(group.work),
                    state.backlog,
                    now,
                )
            }
            (None, None, Some(call)) => self.schedule.admit(call, state.reserved(group.work), now),
            (None, None, None) => self.schedule.admit_read(
                state.reserved(group.work),
                !state.unfinished.is_empty(),
                now,
            ),
        };
        match admission {
            Admission::Now => self.promise(&mut state, index),
            declined => self.decline(&mut state, index, declined),
        }
        admission
    }

    /// Notes that a vertex has ended. If it failed, so have all that depend on it, because the walk
    /// skips them.
    pub(super) fn ended(&self, vertex: &Vertex, walked: Walked) {
        let mut pending = Vec::from_iter(self.ids.get(vertex).copied());
        let mut state = self.state();
        while let Some(id) = pending.pop() {
            if std::mem::replace(&mut state.has_ended[id.index()], true) {
                continue;
            }
            if walked == Walked::Failed {
                pending.extend(&self.dependents[id.index()]);
            }
            if let Some(work) = self.work[id.index()] {
                state.end_call(self.groups.index_of(id), work);
            }
        }
    }

    /// Admits a group, and all that it still waits for.
    fn promise(&self, state: &mut State, index: usize) {
        let mut pending = vec![index];
        while let Some(index) = pending.pop() {
            if state.decisions[index].is_some() {
                continue;
            }
            let group = &self.groups.groups[index];
            state.decisions[index] = Some(Admission::Now);
            state.backlog = state.backlog.saturating_add(group.work);
            pending.extend(&group.prerequisites);
            let Some(estimate) = &group.estimate else { continue };
            if state.vertices_left[index] > 0 {
                state.unfinished.insert(index);
            }
            if state.longest.as_ref().is_none_or(|longest| longest.chain < estimate.chain) {
                state.longest = Some(estimate.clone());
            }
            state.delayed_hand_over.get_or_insert_with(|| self.stop.delay_hand_over());
        }
    }

    /// Declines a group, and all that wait for it: some of their calls may be ready, but they could
    /// not finish.
    fn decline(&self, state: &mut State, index: usize, admission: Admission) {
        state.decisions[index].get_or_insert(admission);
        let mut pending = self.groups.groups[index].dependents.clone();
        while let Some(index) = pending.pop() {
            if state.decisions[index].is_none() {
                state.decisions[index] = Some(admission);
                pending.extend(&self.groups.groups[index].dependents);
            }
        }
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl State {
    fn end_call(&mut self, group: usize, work: Duration) {
        if self.decisions[group] == Some(Admission::Now) {
            self.backlog = self.backlog.saturating_sub(work);
        }
        self.vertices_left[group] = self.vertices_left[group].saturating_sub(1);
        if self.vertices_left[group] == 0 {
            self.unfinished.remove(&group);
        }
    }

    /// How long the admitted groups may still take if this much work is admitted too.
    fn reserved(&self, work: Duration) -> Duration {
        let Some(longest) = &self.longest else { return Duration::ZERO };
        longest.duration(self.backlog.saturating_add(work).saturating_sub(longest.work))
    }
}
