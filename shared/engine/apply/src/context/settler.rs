//! Settles the calls of dead transactions with the providers of the run that takes over.

use crate::applying::drift_log::found_by_takeover;
use crate::applying::takeover::Takeover;
use crate::context::Context;
use async_trait::async_trait;
use engine_model::durations::Estimator;
use engine_model::environment::stop::Deadline;
use engine_model::plan::Plan;
use engine_transaction::transaction::{InFlight, Reservation, Settled, Settlement, Settler};
use language::module::Configuration;
use std::sync::Arc;

/// Settles calls through providers that are configured from the plan of the run that takes over.
pub struct ProviderSettler {
    context: Context,
    configuration: Arc<Configuration>,
    plan: Arc<Plan>,
    deadline: Option<Deadline>,
    estimator: Estimator,
}

impl ProviderSettler {
    /// `context` must not be used for anything else, because a provider is started and stopped for
    /// each call in flight. Its observers see waits but no reads. Calls that cannot be settled
    /// before the deadline stay in flight.
    pub fn new(
        context: Context,
        configuration: Arc<Configuration>,
        plan: Arc<Plan>,
        deadline: Option<Deadline>,
    ) -> ProviderSettler {
        ProviderSettler { context, configuration, plan, deadline, estimator: Estimator::default() }
    }

    /// Sets the estimates that decide whether the object of an unanswered create may be adopted.
    #[must_use]
    pub fn with_estimator(self, estimator: Estimator) -> ProviderSettler {
        ProviderSettler { estimator, ..self }
    }
}

#[async_trait]
impl Settler for ProviderSettler {
    async fn settle(&self, in_flight: &InFlight) -> Settled {
        self.take_over(in_flight, None).await.settled
    }

    async fn settle_and_finish(
        &self,
        in_flight: &InFlight,
        reservation: &dyn Reservation,
    ) -> Settlement {
        self.take_over(in_flight, Some(reservation)).await
    }
}

impl ProviderSettler {
    async fn take_over(
        &self,
        in_flight: &InFlight,
        reservation: Option<&dyn Reservation>,
    ) -> Settlement {
        let ty = &in_flight.address.resource.ty;
        let estimate = match in_flight.claim.intent().estimate {
            Some(claimed) => self.estimator.estimate_as_claimed(ty, claimed),
            None => self.estimator.estimate_any_create(ty),
        };
        let takeover = Takeover { in_flight, estimate, deadline: self.deadline, reservation };
        let settlement = self.context.settle(&self.configuration, &self.plan, &takeover).await;
        if let (Some(log), Settled::Known(found)) = (&self.context.drift_log, &settlement.settled)
            && let Some(change) = found_by_takeover(&self.plan, in_flight, found)
            && let Err(error) = log.changed_outside(&[change]).await
        {
            return Settled::NotNow(error.detail).into();
        }
        settlement
    }
}
