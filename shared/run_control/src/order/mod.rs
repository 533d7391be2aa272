//! Connects runs to the [board](run_model::board), which decides their order. The [`previews`] of a
//! pull request are not on it, and are ordered here.
//!
//! Every action can be repeated or interrupted.

pub(crate) mod admitting;
mod check;
pub(crate) mod client;
mod conversion;
pub(crate) mod describing;
mod graph;
mod new_runs;
mod plan_command;
pub(crate) mod previews;
mod pushes;
mod repair;
mod restoring;
pub(crate) mod settings;
mod starting;

pub use admitting::{place, request, why_outdated};
pub use check::{ReconcileInvocation, ReconcileRequest};
pub use client::{BoardClient, OrderError, read_board};
pub(crate) use graph::declarations;
pub use graph::{Dependencies, Dependency, Graph};
pub use plan_command::{PlanCommand, PlanComment};
pub use previews::enlist;
pub use restoring::{RestoreError, restore_board};
pub use starting::{MAX_UNCOMPARED_RUNS, Received, RunsRequest, StartInvocation, Starter};

use crate::effects;
use engine_model::environment::identifiers::RunId;
use futures::stream::{StreamExt, TryStreamExt, iter};
use run_model::codes::SUPERSEDED;
use run_model::deployment::Deployment;
use run_model::protection::ProtectedEstates;
use run_model::reference::{EstateReference, RunReference};
use run_model::run::{StoredRun, lifecycle};
use run_step::environment::function::FunctionEnvironment;
use run_step::error::StepError;
use run_store::states::{RunStateError, RunStates};
use serde::{Deserialize, Serialize};
use state_machine::executions::{ExecutionError, Executions};
use std::sync::Arc;

/// How many estates are read or written at once.
const PARALLELISM: usize = 16;
/// If a preview has not been updated for this many seconds, one that waits for it assumes that a
/// Lambda invocation was interrupted, and starts it or hands over its outputs itself.
const ABANDONED_AFTER: i64 = 60;

/// The payload with which the state machine asks the `report` Lambda function to coordinate a
/// preview with those of other estates.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct OrderInvocation {
    /// The action.
    pub order: OrderAction,
    pub run: RunReference,
    /// The ARN of the state machine. It cannot be an environment variable of the Lambda function:
    /// the state machine's definition refers to the function, so that would be a circular
    /// dependency.
    pub machine: String,
    /// The token that wakes the execution, for [`OrderAction::Wait`].
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub task_token: Option<String>,
}

/// The ordering step that the state machine requests.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum OrderAction {
    /// Decide whether the run may plan.
    Check,
    /// Arrange for the run to be woken when the upstream run ends.
    Wait,
    /// Only an execution from before the board asks this, after its report. Nothing is left to do.
    FollowUp,
}

/// The response that the state machine branches on.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "answer", rename_all = "snake_case")]
pub enum OrderAnswer {
    /// The run continues.
    Success,
    /// An upstream run has not ended.
    Waiting,
    /// The run ends without a plan.
    Failed {
        /// The machine-readable reason, which becomes the run's error code.
        code: String,
    },
}

/// Makes previews wait for their upstream estates, and starts the runs that deal with drift.
pub struct Coordinator<'a> {
    states: RunStates,
    deployment: Arc<Deployment>,
    executions: &'a dyn Executions,
    protected: ProtectedEstates,
}

impl<'a> Coordinator<'a> {
    /// Uses the deployment's current settings.
    ///
    /// # Errors
    /// If the settings or the store of runs cannot be opened.
    pub async fn open(
        environment: &FunctionEnvironment,
        executions: &'a dyn Executions,
    ) -> Result<Coordinator<'a>, StepError> {
        let states = environment.run_states().await?;
        let coordinator = Coordinator::new(states, environment.deployment().await?, executions);
        Ok(Coordinator { protected: environment.protected_estates(), ..coordinator })
    }

    /// Creates a coordinator from a store of runs that is already open. It knows no protected
    /// estates.
    pub fn new(
        states: RunStates,
        deployment: Arc<Deployment>,
        executions: &'a dyn Executions,
    ) -> Coordinator<'a> {
        Coordinator { states, deployment, executions, protected: ProtectedEstates::default() }
    }

    /// Carries out the action that the state machine requests for a run.
    ///
    /// # Errors
    /// If a service fails. Repeating the call finishes the work.
    pub async fn handle(&self, invocation: OrderInvocation) -> Result<OrderAnswer, StepError> {
        let RunReference { estate, run, .. } = &invocation.run;
        match (invocation.order, invocation.task_token) {
            (OrderAction::Check, _) => {
                let state = self.states.read_run(estate, run).await?;
                if !state.kind().is_preview() {
                    // Only an execution from before the board asks this.
                    return Ok(OrderAnswer::Failed { code: SUPERSEDED.to_owned() });
                }
                return Box::pin(self.check_preview(&state)).await;
            }
            (OrderAction::FollowUp, _) => {}
            (OrderAction::Wait, Some(token)) => self.wait(estate, run, token).await?,
            (OrderAction::Wait, None) => {
                return Err(StepError::MissingReference { what: "task token" });
            }
        }
        Ok(OrderAnswer::Success)
    }

    /// Reads a run's state. `None` if its record has expired or has not been written yet.
    async fn find(
        &self,
        estate: &EstateReference,
        run: &RunId,
    ) -> Result<Option<StoredRun>, RunStateError> {
        match self.states.stored_run(estate, run).await {
            Err(RunStateError::Absent { .. }) => Ok(None),
            read => read.map(Some),
        }
    }

    /// Finishes what an interrupted invocation has left undone for a preview: starts it, or ends
    /// it. Returns whether it has ended.
    async fn recover(&self, state: &StoredRun) -> Result<bool, StepError> {
        if self.now() - state.progress.updated < ABANDONED_AFTER {
            return Ok(false);
        }
        if state.status().is_final() {
            let run = self.states.verify(state.clone()).await?;
            Box::pin(self.end_preview(&run, run.status())).await?;
        } else {
            self.execute(state).await?;
        }
        Ok(state.status().is_final())
    }

    async fn execute_all(&self, runs: &[StoredRun]) -> Result<(), StepError> {
        let starts: Vec<_> = runs.iter().map(|state| self.execute(state)).collect();
        Ok(iter(starts).buffer_unordered(PARALLELISM).try_collect::<()>().await?)
    }

    /// Starts a run's execution, unless it has started.
    async fn execute(&self, state: &StoredRun) -> Result<(), ExecutionError> {
        effects::perform(self.executions, lifecycle::start(state)).await
    }

    fn now(&self) -> i64 {
        self.states.clock().seconds()
    }
}
