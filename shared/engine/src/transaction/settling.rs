//! What became of the provider calls that a dead transaction had in flight.

use crate::record::body::{Candidate, Claim};
use crate::state::{InstanceState, State};
use async_trait::async_trait;
use std::time::Duration;
use values::address::ResourceInstance;

/// A provider call whose answer is not recorded.
#[derive(Clone, Debug, PartialEq)]
pub struct InFlight {
    /// The instance.
    pub address: ResourceInstance,
    /// Which object, what was to be done with it, and how it may be found.
    pub claim: Claim,
    /// What is recorded.
    pub recorded: InstanceState,
    /// Until then, seconds since the epoch, it may still come to pass.
    pub quiet: i64,
}

/// What became of a call in flight.
#[derive(Clone, Debug, PartialEq)]
pub enum Settled {
    /// The instance consists of this: read, adopted, or proven never to have been made.
    Known(Box<InstanceState>),
    /// It may have been made, and nothing can tell.
    InDoubt,
    /// The provider could not be asked now. Nothing is decided, and it is asked again later.
    NotNow(String),
}

/// The outcome of a call, with the candidates if it is in doubt.
#[doc(hidden)]
#[derive(Debug)]
pub struct Settlement {
    pub(crate) settled: Settled,
    pub(crate) candidates: Vec<Candidate>,
}

impl Settlement {
    pub(crate) fn doubt(candidates: Vec<Candidate>) -> Settlement {
        Settlement { settled: Settled::InDoubt, candidates }
    }
}

impl From<Settled> for Settlement {
    fn from(settled: Settled) -> Settlement {
        Settlement { settled, candidates: Vec::new() }
    }
}

/// Grants the right to update the object that an unanswered create left.
#[doc(hidden)]
#[async_trait]
pub trait Reservation: Send + Sync {
    /// Returns whether an update that takes at most `needs` may be sent now. Until its result is recorded, the create is in doubt
    /// with this candidate.
    async fn reserve(&self, candidate: Candidate, needs: Duration) -> bool;

    /// All records as the takeover read them, which is later than the taker's plan did.
    fn records(&self) -> &State;
}

/// Finds out from providers what became of calls in flight.
#[async_trait]
pub trait Settler: Send + Sync {
    /// Waits until the call can come to pass no more. Reads the object of an update or a delete; adopts what a create made,
    /// where the provider can prove which object that is; [`Settled::InDoubt`] otherwise.
    async fn settle(&self, in_flight: &InFlight) -> Settled;

    /// Like [`Settler::settle`], but may update a found object with what its create had left.
    #[doc(hidden)]
    async fn settle_and_finish(
        &self,
        in_flight: &InFlight,
        reservation: &dyn Reservation,
    ) -> Settlement {
        let _ = reservation;
        self.settle(in_flight).await.into()
    }
}
