//! Decides whether a plan fits into invocations of some length, before anything is written.

use super::call_groups::{CallGroups, Costs};
use super::graph::rehearse;
use super::planned_calls::PlannedCalls;
use engine_evaluate::graph::VertexId;
use engine_model::durations::{Estimator, LongCall, PlannedCall};
use engine_model::environment::stop::Deadline;
use engine_model::plan::Plan;
use engine_model::target::Target;
use jiff::Timestamp;
use language::module::Configuration;
use providers::limits::CallLimit;
use std::time::Duration;

/// The time that one invocation has for calls.
#[derive(Clone, Copy, Debug)]
pub struct TimeBudget {
    /// The time for a single call, which may continue into the reserve before the deadline.
    call: Duration,
    /// The time for a sequence of calls. The last must start before the time that is reserved ahead
    /// of the deadline.
    calls: Duration,
    parallelism: usize,
    may_pause: bool,
}

impl TimeBudget {
    /// The budget of a running invocation.
    pub fn until(deadline: Deadline, started: Timestamp, parallelism: usize) -> TimeBudget {
        let until = |end: Timestamp| end.duration_since(started).try_into().unwrap_or_default();
        let call = until(deadline.calls_end());
        let calls = until(deadline.starts_end());
        TimeBudget { call, calls, parallelism, may_pause: true }
    }

    /// The budget of a future invocation. Calls may continue into the reserve before the deadline,
    /// which makes up for the time that starting providers takes.
    pub fn with_length(invocation: Duration, parallelism: usize) -> TimeBudget {
        let calls = invocation - Deadline::threshold_of(invocation);
        TimeBudget { call: calls, calls, parallelism, may_pause: true }
    }

    /// Requires the whole plan to fit into one invocation.
    #[must_use]
    pub fn without_pause(self) -> TimeBudget {
        TimeBudget { may_pause: false, ..self }
    }

    /// The calls, and the groups of calls, that do not fit, longest first. `targets` are those of
    /// the plan. The changes that they skip take no time. `commands` run one after another, before
    /// and after the changes.
    pub fn exceeded_by(
        self,
        configuration: &Configuration,
        plan: &Plan,
        targets: &[Target],
        estimator: &Estimator,
        limits: &[CallLimit],
        commands: &[LongCall],
    ) -> Vec<LongCall> {
        let graph = rehearse(configuration, plan, targets);
        let calls = PlannedCalls::new(configuration, plan);
        let slowest = |id: VertexId| slowest_call(calls.all(graph.vertex(id)), estimator);
        let mut long: Vec<LongCall> =
            commands.iter().filter(|command| command.needs > self.call).cloned().collect();
        let mut costs = Costs::new(self.parallelism, limits);
        for id in graph.ids() {
            let vertex = graph.vertex(id);
            let mut duration = Duration::ZERO;
            for call in calls.all(vertex) {
                let estimate = estimator.estimate(&call);
                duration = duration.saturating_add(estimate.duration);
                if estimate.duration > self.call {
                    long.push(LongCall::new(&call, estimate));
                }
            }
            costs.push(duration, calls.limited_change(vertex));
        }
        let groups = CallGroups::new(configuration, plan, &graph, &costs);
        for group in &groups.groups {
            if let Some(estimate) = &group.estimate
                && estimate.duration(Duration::ZERO) > self.calls
                && let Some(call) = group.slowest.and_then(slowest)
                // Otherwise the group's one long call has already been listed.
                && (call.needs <= self.call || estimate.duration(Duration::ZERO) > call.needs)
            {
                long.push(call.with_group(estimate));
            }
        }
        let total = commands
            .iter()
            .map(|command| command.needs)
            .fold(groups.duration, Duration::saturating_add);
        if long.is_empty() && !self.may_pause && total > self.calls {
            // A limited read has a cost, but is no call that a message could name.
            let call = graph
                .ids()
                .filter(|id| !calls.all(graph.vertex(*id)).is_empty())
                .max_by_key(|id| costs.for_vertex(*id).duration)
                .and_then(slowest);
            let is_limited = graph.ids().any(|id| costs.for_vertex(id).is_limited);
            let call = commands.iter().cloned().chain(call).max_by_key(|call| call.needs);
            long.extend(call.map(|call| call.with_plan(total, is_limited)));
        }
        LongCall::sorted(long)
    }
}

fn slowest_call(calls: Vec<PlannedCall>, estimator: &Estimator) -> Option<LongCall> {
    let (estimate, call) = calls
        .into_iter()
        .map(|call| (estimator.estimate(&call), call))
        .max_by_key(|(estimate, _)| estimate.duration)?;
    Some(LongCall::new(&call, estimate))
}
