//! Runs estates in the order of their dependencies, and starts the runs that follow from another
//! run.
//!
//! The [`graph`] and the stages say which estates come [before](relations) which. The [`gate`] lets
//! a run plan, wait or end as blocked, by what their ledgers say, and [`objections`] hold its plan.
//! When a run ends, its [`follow_up`] writes to the ledgers of the later estates, and starts the
//! runs that they are [`owed`]. The [`previews`] of a pull request are ordered too.
//!
//! The `report` function does all this, because it runs no providers. Every action can be repeated
//! or interrupted.

mod catch_up;
pub(crate) mod downstream;
mod earlier;
mod estate_record;
mod follow_up;
mod following;
mod gate;
mod graph;
pub mod objections;
pub(crate) mod overtaken;
mod owed;
mod own_applies;
mod plan_command;
pub(crate) mod previews;
mod relations;
mod repair;
mod starting;
mod upkeep;
mod waiting;

pub use catch_up::{ReconcileInvocation, ReconcileRequest};
pub use graph::{Dependencies, Dependency, Graph};
pub(crate) use graph::{OtherDeclarations, record_declared};
pub use plan_command::{PlanCommand, PlanComment};
pub use previews::enlist;
pub use starting::{MAX_UNCOMPARED_RUNS, Received, RunsRequest, StartInvocation, Starter};

use crate::effects;
use crate::window::Windows;
use engine_model::environment::identifiers::RunId;
use futures::stream::{StreamExt, TryStreamExt, iter};
use run_model::deployment::Deployment;
use run_model::ledger::Ledger;
use run_model::protection::ProtectedEstates;
use run_model::reference::{EstateReference, RunReference};
use run_model::run::{StoredRun, lifecycle};
use run_step::environment::function::FunctionEnvironment;
use run_step::error::StepError;
use run_store::states::{RunStateError, RunStates};
use serde::{Deserialize, Serialize};
use state_machine::executions::{ExecutionError, Executions};
use std::sync::Arc;
use vcs::repository::Repositories;

/// How many estates are read or written at once.
const PARALLELISM: usize = 16;
/// If a run has not been updated for this many seconds, a run that waits for it assumes that a
/// Lambda invocation was interrupted, and starts it or does its follow-up itself.
const ABANDONED_AFTER: i64 = 60;

/// The payload with which the state machine asks the `report` Lambda function to coordinate a run
/// with the runs of other estates.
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
    /// Start and wake the runs that follow from a run that has ended.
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

/// Makes runs wait for their upstream estates and earlier stages, and starts the runs that follow
/// from a finished run.
pub struct Coordinator<'a> {
    states: RunStates,
    deployment: Arc<Deployment>,
    executions: &'a dyn Executions,
    repositories: Option<&'a dyn Repositories>,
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
        Coordinator {
            states,
            deployment,
            executions,
            repositories: None,
            protected: ProtectedEstates::default(),
        }
    }

    /// Carries out the action that the state machine requests for a run.
    ///
    /// # Errors
    /// If a service fails. Repeating the call finishes the work.
    pub async fn handle(&self, invocation: OrderInvocation) -> Result<OrderAnswer, StepError> {
        let RunReference { estate, run, .. } = &invocation.run;
        match (invocation.order, invocation.task_token) {
            (OrderAction::Check, _) => return self.check(estate, run).await,
            (OrderAction::Wait, Some(token)) => self.wait(estate, run, token).await?,
            (OrderAction::Wait, None) => {
                return Err(StepError::MissingReference { what: "task token" });
            }
            (OrderAction::FollowUp, _) => {
                self.follow_up(estate, run).await?;
                let windows = Windows::new(&self.states, &self.deployment, self.executions);
                windows.after_run(estate).await?;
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

    /// Finishes what an interrupted invocation has left undone for a run: starts it, or does its
    /// follow-up. Returns whether it did a follow-up.
    async fn recover(&self, state: &StoredRun) -> Result<bool, StepError> {
        if self.now() - state.progress.updated < ABANDONED_AFTER {
            return Ok(false);
        }
        if state.status().is_final() {
            Box::pin(self.follow_up(&state.estate, &state.id)).await?;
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

    /// Marks the runs that the estate's ledger shows to be obsolete as superseded, and cancels
    /// those under the estate's old name. Those that are waiting are woken, so that their
    /// executions end.
    async fn end_obsolete(
        &self,
        estate: &EstateReference,
        ledger: &Ledger,
    ) -> Result<(), StepError> {
        let mut effects = self.states.supersede_obsolete(estate, ledger).await?;
        if let Some(name) = ledger.predecessor().and_then(|predecessor| predecessor.name.clone()) {
            effects.extend(self.states.cancel_runs_of_removed(&self.deployment, vec![name]).await?);
        }
        for effect in effects {
            effects::perform(self.executions, Some(effect)).await?;
        }
        Ok(())
    }

    fn now(&self) -> i64 {
        self.states.clock().seconds()
    }
}
