//! Starts a provider call only if it can finish before the deadline, and measures it.

use super::members::{Part, Place};
use super::planned_calls::is_limited;
use super::{ApplyWalk, Pass};
use crate::durations::{Admission, CallEnd, CallKind, PlannedCall};
use crate::evaluation::Permit;
use crate::graph::vertex::Vertex;
use crate::plan::changes::ResourceInstanceChange;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

/// The permit of one visit. Unless the visit makes a call, it does not count against a rate: changes that are declined or that fail
/// early are visited again in every invocation, and could otherwise use up its time before the others start.
pub(super) struct VisitPermit {
    permit: Option<Permit>,
    is_used: AtomicBool,
}

impl VisitPermit {
    /// Call this before the object is read or changed.
    pub(super) fn mark_used(&self) {
        self.is_used.store(true, Ordering::SeqCst);
    }
}

impl Drop for VisitPermit {
    fn drop(&mut self) {
        if let Some(permit) = self.permit.take().filter(|_| !*self.is_used.get_mut()) {
            permit.return_unused();
        }
    }
}

impl ApplyWalk {
    /// Waits for a permit to create, update, delete or read an object. The user's limits are waited for here, before the call is
    /// recorded as started, so that a deadline during the wait leaves nothing in doubt.
    pub(super) async fn permit(
        &self,
        change: Option<&ResourceInstanceChange>,
        part: Part<'_>,
    ) -> Option<VisitPermit> {
        let may_call = |change: &&ResourceInstanceChange| {
            is_limited(change)
                && self.pass != Pass::Recovery
                && !matches!(self.place(change, part), Place::Done | Place::Failed)
        };
        let permit = match change.filter(may_call) {
            Some(change) => {
                let (provider, ty) = (&change.provider.provider, &change.address.resource.ty);
                self.context.permit_to_call(provider, ty).await?
            }
            None => self.context.permit().await?,
        };
        Some(VisitPermit { permit: Some(permit), is_used: AtomicBool::new(false) })
    }

    pub(super) fn planned_call(
        &self,
        change: &ResourceInstanceChange,
        kind: CallKind,
    ) -> PlannedCall {
        let configuration = &self.context.configuration;
        let provisioned = self.removed.any_run_with(configuration, change, kind);
        PlannedCall::of_change(change, kind, provisioned, configuration, &self.plan_facts)
    }

    /// Whether a call of this vertex may start now. If there is no time for it, it is left to another invocation.
    pub(super) fn admit(&self, vertex: &Vertex, call: &PlannedCall) -> bool {
        !self.lost.refuses(vertex) && self.has_time_for(vertex, Some(call))
    }

    /// Like [`ApplyWalk::admit`], for the read of a data source.
    pub(super) fn admit_read(&self, vertex: &Vertex) -> bool {
        self.has_time_for(vertex, None)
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
    /// Records the duration. A call that failed by itself says nothing about how long a successful one takes.
    pub(super) fn stop(self, succeeded: bool) {
        let end = match (succeeded, self.walk.has_cut_short()) {
            (true, _) => CallEnd::Finished,
            (false, true) => CallEnd::Interrupted,
            (false, false) => return,
        };
        let took = self.walk.context.environment.clock.elapsed().saturating_sub(self.started);
        self.walk.schedule.observe(self.call, took, end);
    }
}
