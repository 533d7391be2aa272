//! Ends the runs of estates that were removed from the deployment. No one could approve or cancel
//! them.

use crate::states::{RunStateError, RunStates};
use engine_model::environment::identifiers::Principal;
use run_model::deployment::Deployment;
use run_model::reference::EstateReference;
use run_model::run::lifecycle::{Effect, Event};
use run_model::trial::is_trial;

/// Who such a run shows as having cancelled it.
const CANCELLED_BY: &str = "the removal of its estate";

impl RunStates {
    /// Cancels the runs of those of `estates` that the deployment no longer has, except an apply
    /// that has begun. Returns the effects that wake those that wait.
    pub async fn cancel_runs_of_removed(
        &self,
        deployment: &Deployment,
        mut estates: Vec<EstateReference>,
    ) -> Result<Vec<Effect>, RunStateError> {
        estates.retain(|estate| {
            !deployment.estates.contains_key(estate.0.as_str()) && !is_trial(&estate.0)
        });
        let event = Event::CancelledBy(Principal::from_stored(CANCELLED_BY));
        let mut effects = Vec::new();
        if estates.is_empty() {
            return Ok(effects);
        }
        for (estate, ledger) in &self.ledgers(&estates).await? {
            for state in self.runs_in_flight(estate, ledger.runs().iter()).await? {
                effects.extend(self.stop_unless_ended(&state, &event).await?);
            }
        }
        Ok(effects)
    }
}
