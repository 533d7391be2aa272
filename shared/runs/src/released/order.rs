//! The ordering of runs.

use super::deployment::Deployment;
use super::environment::FunctionEnvironment;
use run_control::order::{self as working, OrderAnswer, OrderInvocation};
use run_step::error::StepError;
use run_store::states::RunStates;
use state_machine::executions::Executions;

/// Makes runs wait for their upstream estates and earlier stages, and starts the runs that follow
/// from a finished run.
pub struct Coordinator<'a>(working::Coordinator<'a>);

impl<'a> Coordinator<'a> {
    /// Uses the deployment's current settings.
    pub async fn open(
        environment: &FunctionEnvironment,
        executions: &'a dyn Executions,
    ) -> Result<Coordinator<'a>, StepError> {
        working::Coordinator::open(&environment.working(), executions).await.map(Coordinator)
    }

    /// Creates a coordinator from a store of runs that is already open. Unlike
    /// [`Coordinator::open`], it does not enforce rollout stages, because a [`Deployment`] does not
    /// contain their settings.
    pub fn new(
        states: RunStates,
        deployment: Deployment,
        executions: &'a dyn Executions,
    ) -> Coordinator<'a> {
        Coordinator(working::Coordinator::new(states, deployment.working().into(), executions))
    }

    /// Carries out the action that the state machine requests for a run.
    pub async fn handle(&self, invocation: OrderInvocation) -> Result<OrderAnswer, StepError> {
        self.0.handle(invocation).await
    }
}
