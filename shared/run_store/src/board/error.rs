//! Why the board cannot be read or changed.

use records::StoreError;
use values::remedy::PLUMB;

impl From<BoardError> for crate::states::RunStateError {
    fn from(error: BoardError) -> Self {
        match error {
            BoardError::Store(error) => Self::Store(error),
            BoardError::Contended => Self::BoardContended,
            other => Self::Board(other.to_string()),
        }
    }
}

/// Nothing may be applied after one of these, because only the board admits an apply.
#[derive(Debug, thiserror::Error)]
pub enum BoardError {
    /// The store failed. News may still reach the board, and can be submitted again.
    #[error(transparent)]
    Store(#[from] StoreError),
    /// Other writers came first for too long. The same holds as for a failure of the store.
    #[error("cannot update the order of runs because of concurrent updates; try again")]
    Contended,
    /// The deployment has never had a board, so the caller must create one.
    #[error("the deployment has no board yet; its next run creates one")]
    NotCreated,
    /// The deployment has had a board, which is gone.
    #[error(
        "the board in {location} is missing, so no apply starts; restore it with \
         `{PLUMB} restore-board`"
    )]
    Missing { location: String },
    #[error(
        "the board in {location} is damaged ({problem}), so no apply starts; restore it with \
         `{PLUMB} restore-board`"
    )]
    Damaged { location: String, problem: String },
    #[error(
        "the board in {location} has format {format}, so no apply starts; deploy the release that \
         wrote it, or a newer one"
    )]
    UnknownFormat { location: String, format: u32 },
    /// The file to restore is not a version of the board.
    #[error("cannot restore this version of the board: {problem}; choose another version")]
    NotRestorable { problem: String },
    #[error("cannot encode the board: {0}")]
    Unencodable(#[from] std::io::Error),
}
