//! Notes news on the board, and then starts the jobs that are new.

use super::{PARALLELISM, conversion, settings};
use futures::stream::{StreamExt, TryStreamExt, iter};
use run_model::board::{Board, Job, News};
use run_model::deployment::Deployment;
use run_model::reference::{EstateReference, JobReference, Mode, RunReference};
use run_step::environment::function::{FunctionEnvironment, FunctionEnvironmentError};
use run_step::error::StepError;
use run_store::board::{BoardError, BoardStore, Settled};
use run_store::states::{RunStateError, RunStates};
use serde_json::json;
use state_machine::executions::{ExecutionError, Executions};
use std::collections::BTreeSet;
use std::sync::{Mutex, PoisonError};

/// Repeating the request or step finishes the work, unless the board needs a person.
#[derive(Debug, thiserror::Error)]
pub enum OrderError {
    #[error(transparent)]
    State(#[from] RunStateError),
    #[error(transparent)]
    Execution(#[from] ExecutionError),
    #[error(transparent)]
    Environment(#[from] FunctionEnvironmentError),
}

impl From<BoardError> for OrderError {
    fn from(error: BoardError) -> OrderError {
        OrderError::State(error.into())
    }
}

impl From<OrderError> for StepError {
    fn from(error: OrderError) -> StepError {
        match error {
            OrderError::State(error) => error.into(),
            OrderError::Execution(error) => error.into(),
            OrderError::Environment(error) => error.into(),
        }
    }
}

/// The board, for one request or step.
pub struct BoardClient<'a> {
    pub(crate) environment: &'a FunctionEnvironment,
    pub(crate) states: &'a RunStates,
    pub(crate) deployment: &'a Deployment,
    pub(crate) executions: &'a dyn Executions,
    sender: String,
    /// The executions that it need not start.
    started: Mutex<BTreeSet<String>>,
    /// The board that it has last read or written.
    last: Mutex<Option<Settled>>,
}

/// The present board. The first reader after an upgrade converts the ledgers.
pub async fn read_board(
    environment: &FunctionEnvironment,
    states: &RunStates,
) -> Result<Board, OrderError> {
    let store = BoardStore::new(states);
    match store.read().await {
        Err(BoardError::NotCreated) => {
            let deployment = environment.deployment().await?;
            let first = Box::pin(conversion::first_board(environment, states, &deployment)).await?;
            store.create(&first).await?;
            Ok(store.read().await?)
        }
        board => Ok(board?),
    }
}

impl<'a> BoardClient<'a> {
    /// `sender` names the request or step. If that is repeated, it gets the jobs that its first
    /// attempt may not have started.
    pub fn new(
        environment: &'a FunctionEnvironment,
        states: &'a RunStates,
        deployment: &'a Deployment,
        executions: &'a dyn Executions,
        sender: String,
    ) -> BoardClient<'a> {
        let started = Mutex::default();
        BoardClient {
            environment,
            states,
            deployment,
            executions,
            sender,
            started,
            last: Mutex::default(),
        }
    }

    /// For a caller that is this execution, or that starts it itself.
    #[must_use]
    pub fn as_execution(self, name: &str) -> BoardClient<'a> {
        self.is_new(name);
        self
    }

    /// The board, with the deployment's present settings.
    pub async fn open(&self) -> Result<Board, OrderError> {
        self.open_for(None).await
    }

    /// Like [`Self::open`]. If `estate` is `read_only`, this also looks for its records.
    pub(crate) async fn open_for(
        &self,
        estate: Option<&EstateReference>,
    ) -> Result<Board, OrderError> {
        let board = self.submit(&[]).await?;
        match Box::pin(settings::news(self.environment, self.deployment, &board, estate)).await? {
            Some(news) => self.submit(&[news]).await,
            None => Ok(board),
        }
    }

    /// Returns a board that has the news.
    pub async fn submit(&self, news: &[News]) -> Result<Board, OrderError> {
        let store = BoardStore::new(self.states);
        let last = self.last.lock().unwrap_or_else(PoisonError::into_inner).take();
        let submission = match last {
            Some(last) if !news.is_empty() => store.submit_after(last, &self.sender, news),
            _ => store.submit(&self.sender, news),
        };
        let settled = match submission.await {
            Err(BoardError::NotCreated) => {
                read_board(self.environment, self.states).await?;
                store.submit(&self.sender, news).await?
            }
            settled => settled?,
        };
        self.start(&settled.to_start).await?;
        let board = settled.board.clone();
        *self.last.lock().unwrap_or_else(PoisonError::into_inner) = Some(settled);
        Ok(board)
    }

    pub(crate) async fn start(&self, jobs: &[Job]) -> Result<(), ExecutionError> {
        let new = jobs.iter().filter(|job| self.is_new(&job.execution));
        let starts: Vec<_> = new
            .map(|job| {
                let run = RunReference {
                    run: job.id.run.clone(),
                    estate: job.id.estate.clone(),
                    mode: Mode::Deploy,
                    bundle: None,
                    plan: None,
                    job: Some(job_reference(job)),
                };
                self.start_execution(run)
            })
            .collect();
        iter(starts).buffer_unordered(PARALLELISM).try_collect().await
    }

    pub(crate) async fn start_execution(&self, run: RunReference) -> Result<(), ExecutionError> {
        self.executions.start(run.execution(), &json!({"run": run})).await
    }

    fn is_new(&self, execution: &str) -> bool {
        self.started.lock().unwrap_or_else(PoisonError::into_inner).insert(execution.to_owned())
    }
}

pub(crate) fn job_reference(job: &Job) -> JobReference {
    JobReference { execution: job.execution.clone(), number: job.id.number.into(), is_early: false }
}

/// The sender for the steps of one plan job.
pub(crate) fn planning_sender(run: &RunReference) -> String {
    format!("{} plan {}", run.execution(), run.job.as_ref().map_or(0, |job| job.number))
}
