//! Makes a change wait for the parallelism and the user's limits.

use super::members::{Part, StepProgress};
use super::planned_calls::is_limited;
use super::{ApplyWalk, Pass};
use engine_evaluate::evaluation::Permit;
use engine_model::plan::changes::ResourceInstanceChange;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Mutex, PoisonError};

/// The permit of one visit. Unless the visit makes a call, it does not count against a rate:
/// changes that are declined or that fail early are visited again in every invocation, and could
/// otherwise use up its time before the others start.
pub(super) struct VisitPermit {
    permit: Mutex<Option<Permit>>,
    is_used: AtomicBool,
}

impl VisitPermit {
    /// Call this before the object is read or changed.
    pub(super) fn mark_used(&self) {
        self.is_used.store(true, Ordering::SeqCst);
    }

    /// Returns the current permit, and keeps `next` instead.
    fn replace(&self, next: Option<Permit>) {
        let mut permit = self.permit.lock().unwrap_or_else(PoisonError::into_inner);
        let returned = std::mem::replace(&mut *permit, next);
        if let Some(returned) = returned
            && !self.is_used.load(Ordering::SeqCst)
        {
            returned.return_unused();
        }
    }
}

impl Drop for VisitPermit {
    fn drop(&mut self) {
        self.replace(None);
    }
}

impl ApplyWalk {
    /// Waits for a permit to create, update, delete or read an object. The user's limits are waited
    /// for here, before the call is recorded as started, so that a deadline during the wait leaves
    /// nothing in doubt.
    pub(super) async fn permit(
        &self,
        change: Option<&ResourceInstanceChange>,
        part: Part<'_>,
    ) -> Option<VisitPermit> {
        let may_call = |change: &&ResourceInstanceChange| {
            is_limited(change)
                && self.pass != Pass::Recovery
                && !matches!(self.progress(change, part), StepProgress::Done | StepProgress::Failed)
        };
        let permit = match change.filter(may_call) {
            Some(change) => {
                let provider = &change.provider.provider;
                let ty = &change.address.resource.ty;
                self.context.permit_to_call(provider, ty).await?
            }
            None => self.context.permit().await?,
        };
        Some(VisitPermit { permit: Mutex::new(Some(permit)), is_used: AtomicBool::new(false) })
    }

    /// Lets other visits use a change's permit during `wait`. Returns whether the wait succeeded
    /// and the visit has a permit again.
    pub(super) async fn without_permit(
        &self,
        change: &ResourceInstanceChange,
        permit: &VisitPermit,
        wait: impl Future<Output = bool>,
    ) -> bool {
        permit.replace(None);
        if !wait.await {
            return false;
        }
        let provider = &change.provider.provider;
        let ty = &change.address.resource.ty;
        let Some(next) = self.context.permit_to_call(provider, ty).await else { return false };
        permit.replace(Some(next));
        true
    }
}
