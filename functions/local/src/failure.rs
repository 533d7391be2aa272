//! The error type of commands.

use crate::flags::UsageError;
use backends::RunError;
use backends::error::sentence;
use engine_model::verdict::RejectCode;
use language::diagnostics::{Diagnostic, Diagnostics};
use language::source::Sources;
use std::sync::Arc;

/// The reason why a command failed.
#[derive(Debug)]
pub(crate) enum Failure {
    /// The command line is invalid.
    Usage(UsageError),
    /// Errors in the configuration, the records or real infrastructure.
    Diagnostics(Diagnostics, Arc<Sources>),
    /// A plan was rejected. The code is the machine-readable reason.
    Refused(RejectCode, Diagnostics),
    /// The error has already been reported.
    Reported,
}

impl Failure {
    /// A single error without a source location.
    pub(crate) fn error(summary: impl Into<String>, detail: impl Into<String>) -> Failure {
        Diagnostic::error(summary, detail).into()
    }

    /// Like [`Failure::error`], with `error` turned into a sentence as the detail.
    pub(crate) fn from_error(summary: impl Into<String>, error: &dyn std::error::Error) -> Failure {
        Failure::error(summary, sentence(&error.to_string()))
    }

    /// The diagnostics, for a command that puts them in its JSON document.
    pub(crate) fn into_diagnostics(self) -> (Diagnostics, Arc<Sources>) {
        match self {
            Failure::Usage(error) => {
                let (summary, detail) = error.parts();
                (Diagnostic::error(summary, detail).into(), Arc::default())
            }
            Failure::Diagnostics(diagnostics, sources) => (diagnostics, sources),
            Failure::Refused(_, diagnostics) => (diagnostics, Arc::default()),
            Failure::Reported => (Diagnostics::new(), Arc::default()),
        }
    }
}

impl From<UsageError> for Failure {
    fn from(error: UsageError) -> Failure {
        Failure::Usage(error)
    }
}
impl From<Diagnostic> for Failure {
    fn from(diagnostic: Diagnostic) -> Failure {
        Failure::Diagnostics(diagnostic.into(), Arc::default())
    }
}
impl From<RunError> for Failure {
    fn from(error: RunError) -> Failure {
        match error.code() {
            Some(code) => Failure::Refused(code, error.to_diagnostic().into()),
            None => error.to_diagnostic().into(),
        }
    }
}
