//! The intake of CloudTrail events, and the drift checks that follow.

use super::deployment::Deployment;
use super::environment::FunctionEnvironment;
use run_api::ApiError;
use run_api::intake::{self, Receipt};
use run_control::window::{self, WindowAnswer, WindowReference};
use run_step::error::StepError;
use run_store::states::RunStates;
use serde_json::Value;
use state_machine::executions::Executions;

/// Marks the instances that CloudTrail events concern, and arranges for a drift check of them.
pub async fn receive(
    environment: &FunctionEnvironment,
    executions: &dyn Executions,
    events: &[Value],
) -> Result<Receipt, ApiError> {
    receive_in(environment, &environment.run_states().await?, executions, events).await
}

/// Like [`receive`], with a store of runs that is already open.
pub async fn receive_in(
    environment: &FunctionEnvironment,
    states: &RunStates,
    executions: &dyn Executions,
    events: &[Value],
) -> Result<Receipt, ApiError> {
    intake::receive(&environment.working(), states, executions, events).await
}

/// Collects each estate's CloudTrail events for a short period (a window), and then starts one
/// drift check for them.
pub struct Windows<'a> {
    states: &'a RunStates,
    deployment: &'a Deployment,
    executions: &'a dyn Executions,
}

impl<'a> Windows<'a> {
    /// Creates the collector of CloudTrail events from a store of runs that is already open.
    pub fn new(
        states: &'a RunStates,
        deployment: &'a Deployment,
        executions: &'a dyn Executions,
    ) -> Windows<'a> {
        Windows { states, deployment, executions }
    }

    /// Starts the drift check for the collected CloudTrail events, or says how long to wait.
    pub async fn handle(&self, reference: &WindowReference) -> Result<WindowAnswer, StepError> {
        let deployment = self.deployment.working();
        window::Windows::new(self.states, &deployment, self.executions).handle(reference).await
    }
}
