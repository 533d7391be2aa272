//! The errors of function calls.

use values::convert::ConversionError;
use values::json::JsonError;

/// Why a call failed. The message uses Terraform's wording and has no full stop, because the caller
/// puts it into a diagnostic.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum CallError {
    /// One argument is at fault: "Invalid value for NAME parameter: MESSAGE."
    #[error("{message}")]
    Argument {
        /// Position of the argument in the call.
        index: usize,
        message: String,
    },
    /// The call as a whole failed: "Call to function NAME failed: MESSAGE."
    #[error("{message}")]
    Other { message: String },
}

/// Decides whether `try` and `can` catch an error.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum FailureKind {
    /// Terraform fails too, so a configuration may rely on catching the error.
    Invalid,
    /// The dialect's tool fails too, but the other tool does not. Catching it gives a warning.
    OtherDialect,
    /// Terraform may return a value, so catching the error could plan something else than it does.
    Limit,
}

impl FailureKind {
    pub(crate) fn from_conversion(error: &ConversionError) -> FailureKind {
        if error.is_limit { FailureKind::Limit } else { FailureKind::Invalid }
    }
}

/// A failed call. It does not implement `Display`, so that wrapping its message cannot lose its
/// kind: use [`Failure::reworded`].
#[derive(Debug)]
pub(crate) struct Failure {
    pub(crate) kind: FailureKind,
    /// The position of the argument that is at fault, if one is.
    pub(crate) argument: Option<usize>,
    pub(crate) message: String,
}

impl Failure {
    pub(crate) fn argument(index: usize, message: impl Into<String>) -> Failure {
        Failure::other(message).at(index)
    }

    pub(crate) fn other(message: impl Into<String>) -> Failure {
        Failure { kind: FailureKind::Invalid, argument: None, message: message.into() }
    }

    pub(crate) fn limit(message: impl Into<String>) -> Failure {
        Failure { kind: FailureKind::Limit, ..Failure::other(message) }
    }

    /// Notes that the other dialect accepts the call. A limit stays a limit.
    pub(crate) fn accepted_by_other_dialect(self) -> Failure {
        match self.kind {
            FailureKind::Invalid => Failure { kind: FailureKind::OtherDialect, ..self },
            FailureKind::OtherDialect | FailureKind::Limit => self,
        }
    }

    /// Attributes an error about the whole call to the argument at `index`.
    pub(crate) fn at(self, index: usize) -> Failure {
        Failure { argument: self.argument.or(Some(index)), ..self }
    }

    /// An error of the same kind about the whole call, with a message made from this one's.
    pub(crate) fn reworded(self, message: impl FnOnce(String) -> String) -> Failure {
        Failure { kind: self.kind, argument: None, message: message(self.message) }
    }
}

impl From<ConversionError> for Failure {
    fn from(error: ConversionError) -> Failure {
        Failure {
            kind: FailureKind::from_conversion(&error),
            argument: None,
            message: error.message,
        }
    }
}

impl From<JsonError> for Failure {
    fn from(JsonError(message): JsonError) -> Failure {
        Failure::other(message)
    }
}

impl From<CallError> for Failure {
    fn from(error: CallError) -> Failure {
        match error {
            CallError::Argument { index, message } => Failure::argument(index, message),
            CallError::Other { message } => Failure::other(message),
        }
    }
}

impl From<Failure> for CallError {
    fn from(Failure { argument, message, .. }: Failure) -> CallError {
        match argument {
            Some(index) => CallError::Argument { index, message },
            None => CallError::Other { message },
        }
    }
}
