//! Permits, which bound the work that a walk does at once.

use super::EvalContext;
use crate::graph::Width;
use crate::provider::concurrency::{LimitPermits, RefreshSlot};
use engine_model::environment::stop::StopLevel;
use std::sync::Arc;
use tokio::sync::OwnedSemaphorePermit;
use values::address::{ProviderAddress, ProviderConfigAddress};

/// Enough waiting visits to keep the permits in use. More would only cost memory.
const WAITING: usize = 64;
/// Visits that wait for a user's limit must not keep those of other types from starting.
const WAITING_WITH_LIMITS: usize = 4096;

/// The right to work on one instance, until this is dropped.
pub struct Permit {
    limits: LimitPermits,
    slot: Slot,
}

enum Slot {
    /// Counts against the parallelism.
    Shared {
        _permit: OwnedSemaphorePermit,
    },
    Adaptive(RefreshSlot),
}

impl Permit {
    /// Ends a refresh that found its object.
    pub fn found(self) {
        if let Slot::Adaptive(slot) = self.slot {
            slot.found();
        }
    }

    /// Ends work that made no call after all, which therefore does not count against a rate.
    pub fn return_unused(self) {
        self.limits.return_unused();
    }
}

impl EvalContext {
    /// How many vertices a walk visits at once.
    pub fn width(&self) -> Width {
        let waiting = if self.pool.limiter.has_limits() { WAITING_WITH_LIMITS } else { WAITING };
        Width { parallelism: self.environment.parallelism, waiting }
    }

    /// Waits until the parallelism allows work that makes no remote call.
    pub async fn permit(&self) -> Option<Permit> {
        Some(Permit { limits: LimitPermits::default(), slot: self.shared_slot().await? })
    }

    /// Waits until the parallelism and the user's limits allow a read or a change. A stop ends the
    /// wait for the limits, so check for one before the call.
    pub async fn permit_to_call(&self, provider: &ProviderAddress, ty: &str) -> Option<Permit> {
        self.within_limits(provider, ty, self.shared_slot()).await
    }

    /// Like [`EvalContext::permit_to_call`], for a cloud provider's refresh, whose concurrency may
    /// adapt.
    pub async fn permit_to_refresh(
        &self,
        provider: &ProviderConfigAddress,
        ty: &Arc<str>,
    ) -> Option<Permit> {
        let slot = async {
            match &self.pool.adaptive {
                Some(adaptive) => adaptive.slot(provider, ty).await.map(Slot::Adaptive),
                None => self.shared_slot().await,
            }
        };
        self.within_limits(&provider.provider, ty, slot).await
    }

    async fn within_limits(
        &self,
        provider: &ProviderAddress,
        ty: &str,
        slot: impl Future<Output = Option<Slot>>,
    ) -> Option<Permit> {
        let admitted = self.pool.limiter.admit(&*self.environment.clock, provider, ty, slot);
        tokio::select! {
            biased;
            (limits, slot) = admitted => return Some(Permit { limits, slot: slot? }),
            () = self.stop.reached(StopLevel::Draining) => {}
        }
        self.permit().await
    }

    async fn shared_slot(&self) -> Option<Slot> {
        Some(Slot::Shared { _permit: self.permits.clone().acquire_owned().await.ok()? })
    }
}
