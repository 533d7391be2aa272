//! Determines the outcome of the provider calls that a dead transaction had in flight.

use super::turns::Turns;
use async_trait::async_trait;
use engine_model::record_format::body::{Candidate, Claim};
use engine_model::state::{InstanceState, State};
use values::address::ResourceInstance;

/// A provider call whose response is not recorded.
#[derive(Clone, Debug, PartialEq)]
pub struct InFlight {
    pub address: ResourceInstance,
    /// The claim, which names the object and the action, and how the object can be found.
    pub claim: Claim,
    /// The instance's recorded objects.
    pub recorded: InstanceState,
    /// The call may take effect until this time, in seconds since the epoch.
    pub quiet: i64,
}

/// The outcome of a call in flight.
#[derive(Clone, Debug, PartialEq)]
pub enum Settled {
    /// The instance's objects are known: they were read, adopted, or proven not to exist.
    Known(Box<InstanceState>),
    /// There is no way to find out. A create is then in doubt, and the object of any other call
    /// stays recorded.
    InDoubt,
    /// The provider cannot be asked now. The call is settled later.
    NotNow(String),
}

/// The outcome of a call. For a create in doubt, it includes the objects that the create may have
/// made.
#[derive(Debug)]
pub struct Settlement {
    pub settled: Settled,
    pub(crate) candidates: Vec<Candidate>,
}

impl Settlement {
    pub fn doubt(candidates: Vec<Candidate>) -> Settlement {
        Settlement { settled: Settled::InDoubt, candidates }
    }
}

impl From<Settled> for Settlement {
    fn from(settled: Settled) -> Settlement {
        Settlement { settled, candidates: Vec::new() }
    }
}

/// Grants the right to update the object that an unanswered create left.
#[async_trait]
pub trait Reservation: Send + Sync {
    /// Returns whether the update may be sent now. The caller holds the instance's
    /// [turn](engine_model::turns::Turn::finishing) from before this call until the update ends.
    async fn reserve(&self) -> bool;

    /// All records as the takeover read them, which is more recently than its own plan did.
    fn records(&self) -> &State;

    /// The turns of the invocation that takes over.
    fn turns(&self) -> &Turns;
}

/// Asks providers for the outcome of calls in flight.
#[async_trait]
pub trait Settler: Send + Sync {
    /// Waits until the call can no longer take effect. After an update or delete, reads the object.
    /// After a create, adopts the object if the provider can prove which one it is, and otherwise
    /// returns [`Settled::InDoubt`]. With the reservation, it may update a found object to finish
    /// its create.
    async fn settle(&self, in_flight: &InFlight, reservation: &dyn Reservation) -> Settlement;
}
