//! Settles the calls of dead transactions with the providers of the run that takes over.

use crate::applying::drift_log::found_by_takeover;
use crate::applying::{self, Takeover};
use crate::context::Context;
use async_trait::async_trait;
use engine_evaluate::evaluation::Operation;
use engine_model::durations::{Estimator, has_remote_effects};
use engine_model::environment::clock::moment;
use engine_model::environment::in_flight::InFlightCalls;
use engine_model::environment::stop::{Deadline, StopLevel};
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
    async fn settle(&self, in_flight: &InFlight, reservation: &dyn Reservation) -> Settlement {
        let ty = &in_flight.address.resource.ty;
        let estimate = match in_flight.claim.intent().estimate {
            Some(claimed) => self.estimator.estimate_as_claimed(ty, claimed),
            None => self.estimator.estimate_any_create(ty),
        };
        let takeover = Takeover { in_flight, estimate, deadline: self.deadline, reservation };
        let settlement = self.context.settle(&self.configuration, &self.plan, &takeover).await;
        if let (Some(log), Settled::Known(remote_state)) =
            (&self.context.drift_log, &settlement.settled)
            && let Some(change) = found_by_takeover(&self.plan, in_flight, remote_state)
            && let Err(error) = log.changed_outside(&[change]).await
        {
            return Settled::NotNow(error.detail).into();
        }
        settlement
    }
}

impl Context {
    /// Settles a provider call of a dead transaction. It first waits until the call can no longer
    /// take effect, if the deadline allows. Providers are configured from our own `plan`. Hooks see
    /// only the wait.
    async fn settle(
        &self,
        configuration: &Arc<Configuration>,
        plan: &Plan,
        takeover: &Takeover<'_>,
    ) -> Settlement {
        let _busy = self.busy.lock().await;
        let in_flight = takeover.in_flight;
        let Some(provider) = applying::called_provider(configuration, in_flight) else {
            return Settled::InDoubt.into();
        };
        if let Some(settled) = applying::settle_without_provider(&provider, in_flight) {
            return settled.into();
        }
        if has_remote_effects(&provider.provider) {
            let environment = &self.environment;
            let quiet = takeover.not_before();
            let waiting = InFlightCalls::until(&in_flight.address, environment.clock.now(), quiet);
            let stopping = self.stop.reached(StopLevel::Draining);
            if !waiting.outlast(environment, takeover.deadline, stopping).await {
                let until = moment(quiet);
                return Settled::NotNow(format!("it may still take effect until {until}")).into();
            }
        }
        // Settling may send the update that finishes a create, so it needs a context for changes.
        let unobserved = Context { inputs: self.inputs.clone(), ..self.unobserved() };
        let unobserved = unobserved.for_changes().within_apply();
        let pool = self.pool();
        let work = async {
            let context = unobserved.planned(configuration, plan, Operation::Plan, &pool);
            applying::settle(context, plan, takeover, &provider).await
        };
        let settled = unobserved.supervise_until(&pool, takeover.deadline, work).await;
        settled.unwrap_or_else(|| Settled::NotNow("the operation was stopped".into()).into())
    }
}
