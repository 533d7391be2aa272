//! Collects what a walk has to leave to a later plan.

use crate::graph::vertex::Vertex;
use crate::provider::diagnostics::CallFailure;
use engine_model::locking::write;
use engine_model::plan::deferral::{Deferral, DeferralReason};
use engine_model::planned_upstream::PlannedUpstream;
use engine_model::record_format::key::EstateName;
use std::collections::BTreeSet;
use std::sync::{Arc, RwLock};
use values::address::ResourceInstance;

/// A vertex or instance that a walk had to defer.
pub enum Obstacle {
    Vertex(Vertex),
    Instance(ResourceInstance),
}

/// Everything that one walk has deferred. A deferring vertex ends as failed but reports no error,
/// so that its dependents are not planned.
#[derive(Default)]
pub struct Deferrals {
    pub permission: Deferral,
    /// Set in a preview that is given the planned outputs of other estates.
    pub upstream: Option<Arc<PlannedUpstream>>,
    obstacles: RwLock<Vec<(Obstacle, DeferralReason)>>,
}

impl Deferrals {
    pub fn are_allowed(&self) -> bool {
        self.permission == Deferral::Allowed
    }

    /// Defers a vertex or instance. Returns `false` if deferral is not allowed, and the caller must
    /// then report an error.
    pub fn put_off(&self, obstacle: Obstacle, reason: impl Into<DeferralReason>) -> bool {
        if self.are_allowed() {
            write(&self.obstacles).push((obstacle, reason.into()));
        }
        self.are_allowed()
    }

    /// Defers an instance if the failure is its provider's request to defer, and that is allowed.
    pub fn grant(&self, address: &ResourceInstance, failure: &CallFailure) -> bool {
        let CallFailure::Deferred(reason) = failure else { return false };
        self.put_off(Obstacle::Instance(address.clone()), *reason)
    }

    /// Defers a vertex or instance until other estates are applied. That needs no permission,
    /// because a plan with planned outputs is only shown.
    pub fn wait_for(
        &self,
        estates: BTreeSet<EstateName>,
        obstacle: Obstacle,
        reason: DeferralReason,
    ) {
        if let Some(upstream) = &self.upstream {
            upstream.record_awaited(estates);
            write(&self.obstacles).push((obstacle, reason));
        }
    }

    pub fn take(&self) -> Vec<(Obstacle, DeferralReason)> {
        std::mem::take(&mut *write(&self.obstacles))
    }
}
