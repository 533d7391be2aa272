//! Workspaces: one root module with several estates.
//!
//! The default workspace is the estate itself. The workspace `dev` of the estate `service` is the
//! estate `service..dev`, in the same store. The list of workspaces is stored with the records of
//! the default one.

use engine_model::record_format::key::EstateNameError;
use engine_model::state::existing_state::DEFAULT_WORKSPACE;
use std::fmt;
use std::sync::Arc;

/// Separates the estate's name from the workspace's. Workspace names cannot contain it, so two
/// workspaces never map to the same estate.
pub const SEPARATOR: &str = "..";

/// The estate in a name of the form `ESTATE` or `ESTATE..WORKSPACE`.
pub fn estate_of(name: &str) -> &str {
    name.split_once(SEPARATOR).map_or(name, |(estate, _)| estate)
}

/// The workspace in a name of the form `ESTATE` or `ESTATE..WORKSPACE`.
pub fn workspace_of(name: &str) -> &str {
    name.split_once(SEPARATOR).map_or(DEFAULT_WORKSPACE, |(_, workspace)| workspace)
}

/// The name of a workspace.
#[derive(Clone, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct WorkspaceName(Arc<str>);

/// A workspace name cannot be used.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum WorkspaceError {
    /// The name is empty or has a character that is not allowed.
    #[error(
        "the workspace name {0:?} is not allowed. The name must contain only URL safe characters, and no path separators"
    )]
    InvalidName(String),
    /// The name could be confused with another workspace's.
    #[error(
        "the workspace name {0:?} is not allowed. The name must not start with a dot or contain \"..\", which separates the estate name from the workspace name"
    )]
    Dots(String),
    /// The workspace's estate name is already defined in `plumb.toml`.
    #[error(
        "the workspace {workspace:?} of the estate {estate:?} would conflict with the estate {taken:?} in plumb.toml; choose another name"
    )]
    Taken {
        workspace: String,
        /// The estate that the workspace belongs to.
        estate: String,
        /// The combined name, which is already in use.
        taken: String,
    },
    /// The workspace's estate name belongs to another estate of the deployment.
    #[error(
        "plumb.toml gives the estate {estate:?} the workspace {workspace:?}, whose records belong to the estate {owner:?} of deployment.toml; choose another workspace"
    )]
    Deployed {
        workspace: String,
        /// The estate that the workspace belongs to.
        estate: String,
        /// The estate that has the combined name.
        owner: String,
    },
    /// The combined name is not a valid estate name.
    #[error("{0}. This name is formed from the estate name and the workspace name")]
    Estate(#[from] EstateNameError),
}

impl WorkspaceName {
    /// Validates a name. As in Terraform, it may contain only characters that need no escaping in a
    /// URL.
    ///
    /// # Errors
    /// If the name is invalid.
    pub fn new(name: &str) -> Result<WorkspaceName, WorkspaceError> {
        let is_safe = |c: char| c.is_ascii_alphanumeric() || "-_.~$&+=:@".contains(c);
        if name.is_empty() || !name.chars().all(is_safe) {
            return Err(WorkspaceError::InvalidName(name.to_owned()));
        }
        if name.starts_with('.') || name.contains(SEPARATOR) {
            return Err(WorkspaceError::Dots(name.to_owned()));
        }
        Ok(WorkspaceName(name.into()))
    }

    /// The name as a string.
    pub fn as_str(&self) -> &str {
        &self.0
    }

    /// Whether this is the `default` workspace.
    pub fn is_default(&self) -> bool {
        &*self.0 == DEFAULT_WORKSPACE
    }

    /// The path of this workspace's state in a `local` backend. `path` is the default workspace's
    /// file, and `workspaces` is the directory of the others.
    pub fn state_file(&self, path: &str, workspaces: &str) -> String {
        if self.is_default() {
            path.to_owned()
        } else {
            format!("{workspaces}/{self}/terraform.tfstate")
        }
    }
}

impl Default for WorkspaceName {
    fn default() -> WorkspaceName {
        WorkspaceName(DEFAULT_WORKSPACE.into())
    }
}
impl fmt::Display for WorkspaceName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}
impl fmt::Debug for WorkspaceName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Debug::fmt(&self.0, f)
    }
}
