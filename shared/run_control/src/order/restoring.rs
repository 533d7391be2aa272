//! Replaces a board that is missing or damaged.

use super::check::SILENT_WORK;
use super::client::{BoardClient, OrderError};
use super::conversion::{first_settings, open_runs};
use run_model::board::{Board, Concern};
use run_model::reference::Outcome;
use run_model::run::lifecycle::Event;
use run_model::status::Status;
use run_store::board::{BoardError, BoardStore};
use run_store::history::ledgers::records_from_runs;
use run_store::states::RunStateError;
use values::remedy::PLUMB;

/// Nothing is changed after one of the first three.
#[derive(Debug, thiserror::Error)]
pub enum RestoreError {
    #[error("the board is neither missing nor damaged, so it was not replaced")]
    NotNeeded,
    #[error(
        "run {run} of estate {estate} is still applying, so the board was not restored; wait for \
         it to finish, or stop it with `{PLUMB} stop {run}`"
    )]
    Applying { estate: String, run: String },
    #[error("this is no version of the board ({problem}); choose another one, or give none")]
    UnusableVersion { problem: String },
    #[error(transparent)]
    Order(#[from] OrderError),
}

impl From<BoardError> for RestoreError {
    fn from(error: BoardError) -> RestoreError {
        match error {
            BoardError::NotRestorable { problem } => RestoreError::UnusableVersion { problem },
            other => RestoreError::Order(other.into()),
        }
    }
}

impl From<RunStateError> for RestoreError {
    fn from(error: RunStateError) -> RestoreError {
        RestoreError::Order(error.into())
    }
}

/// Without an `earlier` version, the board is rebuilt from the runs and the branches' logs.
pub async fn restore_board(
    client: &BoardClient<'_>,
    earlier: Option<&[u8]>,
) -> Result<Board, RestoreError> {
    let BoardClient { environment, states, deployment, .. } = *client;
    let store = BoardStore::new(states);
    match store.read().await {
        Err(BoardError::Missing { .. } | BoardError::Damaged { .. }) => {}
        Ok(_) | Err(BoardError::NotCreated) => return Err(RestoreError::NotNeeded),
        Err(error) => return Err(error.into()),
    }
    let records = Box::pin(records_from_runs(states, deployment)).await?;
    let runs = open_runs(states, &records).await?;
    let now = states.clock().seconds();
    for run in &runs {
        if run.status() == Status::Applying && now - run.progress.updated < SILENT_WORK {
            let estate = run.estate.0.to_string();
            return Err(RestoreError::Applying { estate, run: run.id.to_string() });
        }
    }
    let board = match earlier {
        Some(earlier) => store.restore(earlier).await?,
        None => {
            let settings = first_settings(environment, deployment).await;
            let rebuilt = Board::from_ledgers(&settings, &records, &|_, _| Concern::Possible);
            store.restore_from(rebuilt).await?
        }
    };
    // No job will report the runs that are newer than the version.
    let superseded = Event::Reported { outcome: Outcome::Superseded, code: None };
    for run in &runs {
        if board.has_run(&run.estate, &run.id) {
            continue;
        }
        match states.handle(&run.estate, &run.id, &superseded).await {
            Ok(_) | Err(RunStateError::Ended { .. }) => {}
            Err(error) => return Err(error.into()),
        }
    }
    Ok(client.open().await?)
}
