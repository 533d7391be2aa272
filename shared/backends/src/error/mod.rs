//! The error of an operation on an estate, and its causes.

mod edit;
mod open;
mod state_source;

pub use edit::{EDIT_ATTEMPTS, EditRefusal, NoSuchTransaction};
pub use open::OpenError;
pub use state_source::StateSourceError;

use engine_model::saved_plan::{SavedPlanError, SigningError};
use engine_model::state::existing_state::ExistingStateError;
use engine_model::state_file::StateFileError;
use engine_model::verdict::RejectCode;
use engine_transaction::editing::EditError;
use engine_transaction::estate::{
    AdoptionError, CopyError, EstateError, FirstContactError, PushError, TakeOverError,
};
use engine_transaction::transaction::TransactionError;
use language::Dialect;
use language::diagnostics::Diagnostic;
use records::contract::ContractError;
use values::remedy::PLUMB;

/// An operation failed. Problems with a configuration or a provider are returned in the diagnostics
/// of its outcome instead.
#[derive(Debug, thiserror::Error)]
pub enum RunError {
    /// The records cannot be read or written.
    #[error(transparent)]
    Estate(#[from] EstateError),
    /// The history of the records cannot be used as requested.
    #[error(transparent)]
    History(#[from] engine_transaction::estate::history::HistoryError),
    /// The store lacks a required setting.
    #[error(transparent)]
    Contract(#[from] ContractError),
    /// A create in doubt, or a provider's result that was stored outside its record, cannot be
    /// adopted or dismissed.
    #[error(transparent)]
    Adoption(#[from] AdoptionError),
    /// The requested edit is not valid for these records.
    #[error(transparent)]
    Edit(#[from] EditError),
    /// The edit was refused, usually because other runs are using the records.
    #[error(transparent)]
    EditRefused(#[from] EditRefusal),
    /// The given ID does not identify exactly one active transaction.
    #[error(transparent)]
    NoSuchTransaction(#[from] NoSuchTransaction),
    /// An estate cannot be copied to another store.
    #[error(transparent)]
    Copy(#[from] CopyError),
    /// A state file cannot be read.
    #[error("{file} cannot be imported, and nothing was copied: {source}")]
    StateFile { file: String, source: StateFileError },
    /// A state cannot be migrated into the records.
    #[error(transparent)]
    TakeOver(#[from] TakeOverError),
    /// A pushed state cannot replace the records.
    #[error(transparent)]
    Push(#[from] PushError),
    /// The records cannot be written as a state file.
    #[error("the records cannot be written as a state file: {0}")]
    StateUnwritable(#[source] values::json::JsonError),
    /// State may exist elsewhere.
    #[error(transparent)]
    ExistingState(#[from] ExistingStateError),
    /// Terraform's state has something that the records lack.
    #[error(transparent)]
    StateSource(#[from] StateSourceError),
    /// The configuration was not read in the estate's dialect, and no setting asks for that.
    #[error(
        "the estate's dialect is {}'s, but these files were read in {}'s, in which they can have another effect.\n\nTo keep the dialect, run `{PLUMB} init`. For a deployment, commit the lock file that it writes, or set {} under [language] in plumb.toml. To change the dialect, set {} there",
        .estate.program(), .read.program(), .estate.setting(), .read.setting()
    )]
    OtherDialect { estate: Dialect, read: Dialect },
    /// The estate's store cannot be opened.
    #[error(transparent)]
    Open(Box<OpenError>),
    /// The plan cannot be read or written.
    #[error(transparent)]
    SavedPlan(#[from] SavedPlanError),
    /// The key that authenticates plans cannot be used.
    #[error(transparent)]
    Signing(#[from] SigningError),
    /// The transaction cannot begin or continue.
    #[error(transparent)]
    Transaction(#[from] TransactionError),
    /// The checks of a plan were stopped, so they have no verdict.
    #[error(
        "the checks of the plan were interrupted, and none of its changes was made. Run the same command again"
    )]
    Interrupted,
}

impl From<OpenError> for RunError {
    fn from(error: OpenError) -> RunError {
        RunError::Open(Box::new(error))
    }
}

impl From<FirstContactError> for RunError {
    fn from(error: FirstContactError) -> RunError {
        match error {
            FirstContactError::Estate(error) => error.into(),
            FirstContactError::Refused(error) => error.into(),
        }
    }
}

impl RunError {
    /// The machine-readable code, if this error rejects a plan.
    pub fn code(&self) -> Option<RejectCode> {
        match self {
            RunError::Transaction(
                TransactionError::Busy { .. } | TransactionError::Unsettled { .. },
            ) => Some(RejectCode::Busy),
            RunError::Transaction(TransactionError::Used { .. }) => Some(RejectCode::Unauthentic),
            // A file that cannot be parsed cannot be authenticated.
            RunError::SavedPlan(
                SavedPlanError::NotAPlan
                | SavedPlanError::WrongLength { .. }
                | SavedPlanError::Damaged { .. }
                | SavedPlanError::UnknownFormat { .. }
                | SavedPlanError::TooLarge { .. },
            ) => Some(RejectCode::Unauthentic),
            _ => None,
        }
    }

    /// Converts the error so that it can be shown with the configuration's diagnostics.
    pub fn to_diagnostic(&self) -> Diagnostic {
        let summary = match self {
            RunError::Estate(EstateError::OtherBackend { .. }) => "Backend configuration changed",
            RunError::Estate(EstateError::Vanished { .. }) => "A record has vanished",
            RunError::Estate(EstateError::UnfinishedEdit { .. }) => "A state edit has not finished",
            RunError::Interrupted => "Interrupted",
            RunError::History(_) => "Failed to use the history",
            RunError::Estate(_) => "Failed to read or write the records",
            RunError::Adoption(AdoptionError::Estate(_)) => "Failed to read or write the records",
            RunError::Adoption(_) => "Failed to adopt or dismiss",
            RunError::NoSuchTransaction(_)
            | RunError::Transaction(
                TransactionError::NotAtWork { .. } | TransactionError::AliveHere { .. },
            ) => "Failed to release the run",
            RunError::Edit(error) => error.summary(),
            RunError::EditRefused(EditRefusal::Busy(_)) => "The records are in use by another run",
            RunError::EditRefused(_) => "The records were not changed",
            RunError::Contract(_) => "The record store does not meet the requirements",
            RunError::Copy(_) => "Failed to copy the records",
            RunError::StateFile { .. } | RunError::TakeOver(_) => "Failed to load the state file",
            RunError::Push(_) => "Failed to write state",
            RunError::StateUnwritable(_) => "Failed to export the state",
            RunError::StateSource(error) => error.summary(),
            RunError::Open(error) => match **error {
                OpenError::Workspace(_) => "Invalid workspace name",
                _ => "Failed to open the record store",
            },
            RunError::OtherDialect { .. } => "The estate has another dialect",
            RunError::ExistingState(_) => "State may exist elsewhere",
            RunError::SavedPlan(
                SavedPlanError::Unwritable { .. } | SavedPlanError::Ephemeral { .. },
            ) => "Failed to write plan file",
            RunError::SavedPlan(_) => "Failed to read plan file",
            RunError::Signing(_) => "Failed to authenticate the plan",
            RunError::Transaction(TransactionError::Busy { .. }) => {
                "The plan is already being applied"
            }
            RunError::Transaction(TransactionError::Used { .. }) => "The plan was already used",
            RunError::Transaction(TransactionError::Unsettled { .. }) => {
                "An earlier run left unresolved changes"
            }
            RunError::Transaction(TransactionError::Clocks { .. }) => {
                "This machine's clock is wrong"
            }
            RunError::Transaction(_) => "The transaction cannot continue",
        };
        Diagnostic::error(summary, sentence(&self.to_string()))
    }
}

/// Turns an error message into a sentence for a diagnostic's detail: capitalizes it and adds a full
/// stop. A leading file name or address keeps its case. An indented last line is a command to copy
/// or an item of a list, and stays as it is.
pub fn sentence(text: &str) -> String {
    let word = text.split_whitespace().next().unwrap_or_default();
    let word = word.trim_end_matches([',', ':', ';']);
    let is_plain = word.bytes().all(|byte| byte.is_ascii_alphabetic() || b"'-".contains(&byte));
    let mut chars = text.chars();
    let first = match chars.next() {
        Some(first) if is_plain => first.to_uppercase().to_string(),
        first => first.map(String::from).unwrap_or_default(),
    };
    let rest = chars.as_str();
    let is_indented = rest.rsplit_once('\n').is_some_and(|(_, last)| last.starts_with(' '));
    let end = if is_indented || rest.ends_with(['.', '!', '?']) { "" } else { "." };
    format!("{first}{rest}{end}")
}
