//! Creates the board, keeps it from expiring, and restores it.

use super::error::BoardError;
use super::format::{FormatError, Unpacked};
use super::inbox;
use super::record::{Current, new_header, write};
use crate::json_record::{encode, read_if_intact};
use crate::keys;
use crate::states::RunStates;
use records::{StoreError, Version};
use run_model::board::{Board, News};
use serde::{Deserialize, Serialize};

/// The bucket deletes whatever has not been written for a year, and its rule cannot exempt a
/// folder.
const RENEWED_AFTER_SECONDS: i64 = 24 * 60 * 60;

/// Tells a lost board from one that never existed. It is written after the board, so that an
/// interrupted conversion does not look like a loss.
#[derive(Serialize, Deserialize)]
struct Marker {
    /// In seconds since the epoch.
    written: i64,
}

pub(super) async fn create(states: &RunStates, board: &Board) -> Result<(), BoardError> {
    match Current::read(states).await {
        Ok(current) => drop(current.board()?),
        Err(BoardError::NotCreated) => {
            unless_beaten(write(states, &new_header(states), board, &Version::absent()).await)?;
        }
        Err(error) => return Err(error),
    }
    mark(states, &Version::absent()).await
}

pub(super) async fn renew(states: &RunStates) -> Result<(), BoardError> {
    let (marker, version) = read_if_intact(states.store(), &keys::board_marker()?).await?;
    let due = marker.map(|Marker { written }| written.saturating_add(RENEWED_AFTER_SECONDS));
    if due.is_some_and(|due| states.clock().seconds() < due) {
        return Ok(());
    }
    let current = Current::read(states).await?;
    let mut header = new_header(states);
    header.inbox.clone_from(&current.header().inbox);
    header.starters.clone_from(&current.header().starters);
    unless_beaten(current.replace(&header, &current.board()?).await)?;
    mark(states, &version).await?;
    if let Err(error) = inbox::delete_old(states).await {
        tracing::warn!(%error, "cannot delete the old inboxes of the board");
    }
    Ok(())
}

pub(super) fn earlier_version(body: &[u8]) -> Result<Board, BoardError> {
    let refused = |error: FormatError| BoardError::NotRestorable { problem: error.to_string() };
    Unpacked::new(body).and_then(|record| record.board()).map_err(refused)
}

pub(super) async fn restore(states: &RunStates, mut board: Board) -> Result<Board, BoardError> {
    let microseconds = states.clock().now().as_microsecond().unsigned_abs();
    if u64::from(board.clock()) >= microseconds {
        // Such a board would ignore the news, and keep its approvals.
        return Err(BoardError::NotRestorable { problem: "it is from the future".to_owned() });
    }
    board.decide([&News::Restored { microseconds }]);
    let present = states.store().get(&keys::board()?).await?;
    let version = present.map(|record| record.version).unwrap_or_default();
    match write(states, &new_header(states), &board, &version).await {
        Err(BoardError::Store(StoreError::Conflict { .. })) => return Err(BoardError::Contended),
        result => drop(result?),
    }
    mark(states, &Version::absent()).await?;
    Ok(board)
}

async fn mark(states: &RunStates, expected: &Version) -> Result<(), BoardError> {
    let body = encode(&Marker { written: states.clock().seconds() });
    let result = states.store().put_if_version(&keys::board_marker()?, body, expected).await;
    unless_beaten(result.map(drop).map_err(BoardError::from))
}

/// For a write whose purpose another writer's serves as well.
fn unless_beaten<T>(result: Result<T, BoardError>) -> Result<(), BoardError> {
    match result {
        Err(BoardError::Store(StoreError::Conflict { .. })) => Ok(()),
        result => result.map(drop),
    }
}
