//! Stores the [`Board`] as one compressed record. See `docs/internals/board.md`.
//!
//! Only `api`, `fetch` and `report` can read or write it.

mod error;
mod format;
mod inbox;
mod record;
mod submission;
mod upkeep;

pub use error::BoardError;
pub use submission::Settled;

use crate::states::RunStates;
use futures::future::BoxFuture;
use record::Current;
use run_model::board::{Board, News};
use submission::Submission;

/// The board of a deployment.
#[derive(Clone, Copy)]
pub struct BoardStore<'a> {
    states: &'a RunStates,
}

impl<'a> BoardStore<'a> {
    pub fn new(states: &'a RunStates) -> BoardStore<'a> {
        BoardStore { states }
    }

    /// The present board, with one request.
    pub async fn read(self) -> Result<Board, BoardError> {
        Current::read(self.states).await?.board()
    }

    /// For a reader that decides nothing about the order. It gets an empty board in the place of
    /// one that does not exist or cannot be used.
    pub async fn read_or_empty(self) -> Result<Board, records::StoreError> {
        match self.read().await {
            Ok(board) => Ok(board),
            Err(BoardError::Store(error)) => Err(error),
            Err(BoardError::NotCreated) => Ok(Board::default()),
            Err(error) => {
                tracing::warn!(%error, "going on without the board");
                Ok(Board::default())
            }
        }
    }

    /// Notes the news in one decision, and returns once a stored board has it. Without other
    /// writers, that takes a read and a write, or only the read if the news changes nothing.
    ///
    /// `sender` names the caller's step or request, and must be the same if that is retried. A
    /// retry then gets the jobs that its first attempt may not have started. The board ignores
    /// outdated news, so look at the result to learn whether a push or an approval has counted.
    ///
    /// It gives up after a minute, or earlier as [`RunStates::pausing_within`] says.
    pub fn submit(
        self,
        sender: &'a str,
        news: &'a [News],
    ) -> BoxFuture<'a, Result<Settled, BoardError>> {
        Box::pin(Submission::new(self.states, sender, news).run())
    }

    /// Like [`Self::submit`], for a caller that has just got `last` from it. Without other writers,
    /// this takes only the write.
    pub fn submit_after(
        self,
        last: Settled,
        sender: &'a str,
        news: &'a [News],
    ) -> BoxFuture<'a, Result<Settled, BoardError>> {
        Box::pin(Submission::new(self.states, sender, news).run_after(last))
    }

    /// Stores a deployment's first board, after [`BoardError::NotCreated`]. If another writer has
    /// done so, that board stays. The next submission gets all its jobs to start.
    pub async fn create(self, board: &Board) -> Result<(), BoardError> {
        upkeep::create(self.states, board).await
    }

    /// For the scheduled check. It costs one read, and once a day it writes the board and its
    /// marker again, so that neither expires.
    pub async fn renew(self) -> Result<(), BoardError> {
        upkeep::renew(self.states).await
    }

    /// Replaces whatever is stored by an earlier version of the record, in which it notes
    /// [`News::Restored`]. The next submission gets all its jobs to start.
    pub async fn restore(self, earlier: &[u8]) -> Result<Board, BoardError> {
        self.restore_from(upkeep::earlier_version(earlier)?).await
    }

    /// Like [`Self::restore`], with a board that was rebuilt from other records.
    pub async fn restore_from(self, rebuilt: Board) -> Result<Board, BoardError> {
        upkeep::restore(self.states, rebuilt).await
    }
}
