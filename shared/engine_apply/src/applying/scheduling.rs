//! Starts a provider call only if it can finish before the deadline, and measures it.

use super::ApplyWalk;
use engine_evaluate::graph::vertex::Vertex;
use engine_model::durations::{Admission, CallEnd, CallKind, PlannedCall};
use engine_model::plan::changes::ResourceInstanceChange;
use std::sync::atomic::Ordering;
use std::time::Duration;

impl ApplyWalk {
    pub(super) fn planned_call(
        &self,
        change: &ResourceInstanceChange,
        kind: CallKind,
    ) -> PlannedCall {
        let configuration = &self.context.configuration;
        let provisioned = self.removed.any_run_with(configuration, change, kind);
        PlannedCall::for_change(change, kind, provisioned, configuration, &self.plan_facts)
    }

    /// Whether a call of this vertex may start now. If there is no time for it, it is left to
    /// another invocation.
    pub(super) fn admit(&self, vertex: &Vertex, call: &PlannedCall) -> bool {
        !self.lost.refuses(vertex) && self.has_time_for(vertex, Some(call))
    }

    /// Like [`ApplyWalk::admit`], for the read of a data source.
    pub(super) fn admit_read(&self, vertex: &Vertex) -> bool {
        !self.lost.without_file.contains(vertex) && self.has_time_for(vertex, None)
    }

    fn has_time_for(&self, vertex: &Vertex, call: Option<&PlannedCall>) -> bool {
        let Some(pausing) = &self.pausing else { return true };
        match pausing.admit(vertex, call, self.context.environment.clock.now()) {
            Admission::Now => return true,
            Admission::Later => self.leave(),
            Admission::TooLong => self.left.store(true, Ordering::SeqCst),
        }
        false
    }

    /// Starts measuring a call.
    pub(super) fn stopwatch<'a>(&'a self, call: &'a PlannedCall) -> Stopwatch<'a> {
        Stopwatch { walk: self, call, started: self.context.environment.clock.elapsed() }
    }
}

/// Measures one call.
pub(super) struct Stopwatch<'a> {
    walk: &'a ApplyWalk,
    call: &'a PlannedCall,
    started: Duration,
}

impl Stopwatch<'_> {
    /// Records the duration. A call that failed by itself, or was cancelled by a shutdown, says
    /// nothing about how long a successful one takes.
    pub(super) fn stop(self, succeeded: bool) {
        let is_late = self.walk.has_cut_short() && !self.walk.context.stop.is_handing_over();
        if !succeeded && !is_late {
            return;
        }
        let end = if succeeded { CallEnd::Finished } else { CallEnd::Interrupted };
        let took = self.walk.context.environment.clock.elapsed().saturating_sub(self.started);
        self.walk.schedule.observe(self.call, took, end);
    }
}
