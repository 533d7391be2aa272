//! The errors of requests to repository hosts.

use crate::source::RevisionName;
use project_settings::secrets::SecretError;
use values::remedy::Remedy;

/// A request to a host failed.
#[derive(Debug, thiserror::Error)]
#[error("{host} {problem}")]
pub struct HostError {
    pub host: String,
    /// The failure and any remedy, worded to follow the host's name.
    pub problem: String,
    /// The kind of failure.
    pub kind: HostErrorKind,
}

/// The kinds of failure of a request to a host.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum HostErrorKind {
    /// A retry may succeed.
    Transient,
    /// The token lacks the permission.
    Forbidden,
    /// The object does not exist, or the token has no access to it.
    Absent,
    /// Anything else.
    Permanent,
}

impl HostError {
    /// Whether a retry may succeed.
    pub fn is_retryable(&self) -> bool {
        self.kind == HostErrorKind::Transient
    }
}

/// A repository cannot be reached, or lacks the requested revision.
#[derive(Debug, thiserror::Error)]
pub enum RepositoryError {
    /// It is not configured.
    #[error("repository {0} is not defined in deployment.toml; add it under [repositories]")]
    Unknown(String),
    /// Its token cannot be read.
    #[error(transparent)]
    Secret(#[from] SecretError),
    /// The GitHub App's private key is invalid.
    #[error(
        "secret {0} is not an RSA private key in PEM format; store the key file that GitHub \
         generated for the app"
    )]
    AppKey(String),
    /// The GitHub App cannot get an installation token.
    #[error("cannot get a token for the GitHub App: {0}{advice}", advice = app_advice(.0))]
    App(#[source] HostError),
    /// A request to the host failed.
    #[error(transparent)]
    Host(#[from] HostError),
    /// The estate's branch does not exist.
    #[error(
        "branch {0} does not exist, or the token has no access to it; push the branch, or \
         correct the estate's `branch` in deployment.toml"
    )]
    NoBranch(String),
    /// The requested branch or tag does not exist.
    #[error("the repository has no branch or tag {0}; push it, or use a full commit hash")]
    NoRef(String),
    /// The archive may lack files, and the host does not list them.
    #[error(
        "{0} uses export-ignore, so the commit's archive may lack files, and the host did not list \
         the commit's tree. Remove export-ignore, or allow requests for trees at the repository's \
         `api`"
    )]
    ExportIgnore(String),
    /// The requested revision has not been merged.
    #[error(
        "{name} is not on the estate's branch {branch}, so it may be unreviewed or come from a \
         fork; merge it first. To plan without applying, submit its branch: `{submit} BRANCH`", submit = Remedy::Submit
    )]
    OffBranch {
        /// The revision.
        name: RevisionName,
        /// The estate's branch.
        branch: String,
    },
}

fn app_advice(error: &HostError) -> &'static str {
    if error.is_retryable() {
        return "";
    }
    ". Check that the app is installed on the repository and that its id matches its key"
}

impl RepositoryError {
    /// Whether a retry may succeed.
    pub fn is_retryable(&self) -> bool {
        match self {
            RepositoryError::Secret(error) => error.is_retryable(),
            RepositoryError::App(error) | RepositoryError::Host(error) => error.is_retryable(),
            _ => false,
        }
    }
}
