//! Makes a change wait for the parallelism and the user's limits.

use super::members::{Part, Place};
use super::planned_calls::is_limited;
use super::{ApplyWalk, Pass};
use engine_evaluate::evaluation::Permit;
use engine_model::plan::changes::ResourceInstanceChange;
use std::sync::atomic::{AtomicBool, Ordering};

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
}
