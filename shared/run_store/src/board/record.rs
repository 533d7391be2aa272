//! Reads and writes one version of the board.

use super::error::BoardError;
use super::format::{FormatError, Header, Unpacked, pack};
use crate::keys;
use crate::states::RunStates;
use engine_model::environment::identifiers::WriteId;
use records::Version;
use run_model::board::Board;

/// The version of the board that a writer has read.
pub(super) struct Current<'a> {
    states: &'a RunStates,
    content: Unpacked,
    pub(super) version: Version,
}

impl<'a> Current<'a> {
    pub(super) async fn read(states: &'a RunStates) -> Result<Current<'a>, BoardError> {
        let store = states.store();
        let key = keys::board()?;
        let mut record = store.get(&key).await?;
        if record.is_none() {
            if store.get(&keys::board_marker()?).await?.is_none() {
                return Err(BoardError::NotCreated);
            }
            // The board and then its marker may have been created between the two reads.
            record = store.get(&key).await?;
        }
        let Some(record) = record else {
            return Err(BoardError::Missing { location: states.store().location() });
        };
        let content = Unpacked::new(&record.body).map_err(|error| unreadable(states, error))?;
        Ok(Current { states, content, version: record.version })
    }

    pub(super) fn header(&self) -> &Header {
        &self.content.header
    }

    pub(super) fn board(&self) -> Result<Board, BoardError> {
        self.content.board().map_err(|error| unreadable(self.states, error))
    }

    /// Writes the next version, unless another writer has.
    pub(super) async fn replace(&self, header: &Header, board: &Board) -> Result<(), BoardError> {
        write(self.states, header, board, &self.version).await.map(drop)
    }
}

/// The header of a write that is made now, without an inbox or starters.
pub(super) fn new_header(states: &RunStates) -> Header {
    Header::new(WriteId::new(states.random()), states.clock().now().as_millisecond())
}

pub(super) async fn write(
    states: &RunStates,
    header: &Header,
    board: &Board,
    expected: &Version,
) -> Result<Version, BoardError> {
    let body = pack(header, board)?;
    Ok(states.store().put_if_version(&keys::board()?, body, expected).await?)
}

fn unreadable(states: &RunStates, error: FormatError) -> BoardError {
    let location = states.store().location();
    match error {
        FormatError::Unknown(format) => BoardError::UnknownFormat { location, format },
        FormatError::Gzip(_) | FormatError::Json(_) => {
            BoardError::Damaged { location, problem: error.to_string() }
        }
    }
}
