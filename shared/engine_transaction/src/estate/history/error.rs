//! Errors from reading or changing the history.

use super::Subject;
use crate::estate::EstateError;
use engine_model::environment::identifiers::PlanId;
use engine_model::record_format::body::BodyError;
use records::StoreError;
use values::remedy::PLUMB;

/// The history cannot be used as requested.
#[derive(Debug, thiserror::Error)]
pub enum HistoryError {
    /// No entry has this name.
    #[error(
        "the history has no state for {0:?}. A run has none if it did not finish, if it ran before \
         the history began or with an earlier release, or if its state has expired or was purged. \
         Run `{PLUMB} state history` to list the states that are kept"
    )]
    NoSuchPoint(String),
    /// Several runs start with this text.
    #[error("{name:?} matches several runs: {}. Give a longer prefix", .runs.join(", "))]
    Ambiguous {
        name: String,
        /// The runs that match.
        runs: Vec<String>,
    },
    /// The entries do not add up to the checksum.
    #[error(
        "the state at {0} cannot be rebuilt exactly, because history entries are damaged or \
         missing. Run `{PLUMB} state history` to see which states are intact"
    )]
    Incomplete(String),
    /// Needed content was purged.
    #[error(
        "the state at {point} is incomplete, because the values of {subject} were purged from the \
         history. Choose a later run, or restore other addresses with `{PLUMB} state restore \
         -to={point} ADDRESS`"
    )]
    Purged {
        /// The name of the state.
        point: String,
        /// One of the purged records.
        subject: Box<Subject>,
    },
    /// A transaction could copy what is being purged.
    #[error(
        "plan {0} is being applied to this estate. Nothing was purged. Wait for it to finish; if \
         it crashed, apply it again or run `{PLUMB} force-release {0}`"
    )]
    UnderWay(PlanId),
    /// The store failed.
    #[error(transparent)]
    Estate(#[from] EstateError),
}

impl From<StoreError> for HistoryError {
    fn from(error: StoreError) -> HistoryError {
        HistoryError::Estate(error.into())
    }
}

impl From<BodyError> for HistoryError {
    fn from(error: BodyError) -> HistoryError {
        HistoryError::Estate(error.into())
    }
}
