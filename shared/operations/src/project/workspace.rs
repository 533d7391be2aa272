//! Workspaces: one root module with several estates.

pub use project_settings::workspace::WorkspaceError;

use super::Project;
use engine_model::record_format::key::EstateName;
use project_settings::workspace as working;
use std::fmt;

/// The name of a workspace.
#[derive(Clone, Default, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct WorkspaceName(pub(crate) working::WorkspaceName);

impl WorkspaceName {
    /// Validates a name. As in Terraform, it may contain only characters that need no escaping in a
    /// URL.
    ///
    /// # Errors
    /// If the name is invalid.
    pub fn new(name: &str) -> Result<WorkspaceName, WorkspaceError> {
        working::WorkspaceName::new(name).map(WorkspaceName)
    }

    /// The name as a string.
    pub fn as_str(&self) -> &str {
        self.0.as_str()
    }

    /// Whether this is the `default` workspace.
    pub fn is_default(&self) -> bool {
        self.0.is_default()
    }

    /// The name of the estate that holds this workspace of the estate `of`.
    ///
    /// # Errors
    /// If the combined name is invalid, or the project defines an estate with that name.
    pub fn estate(&self, of: &EstateName, project: &Project) -> Result<EstateName, WorkspaceError> {
        self.0.estate(of, &project.clone().into())
    }

    /// The path of this workspace's state in a `local` backend. `path` is the default workspace's
    /// file, and `workspaces` is the directory of the others.
    pub fn state_file(&self, path: &str, workspaces: &str) -> String {
        self.0.state_file(path, workspaces)
    }
}

impl From<working::WorkspaceName> for WorkspaceName {
    fn from(name: working::WorkspaceName) -> WorkspaceName {
        WorkspaceName(name)
    }
}

impl fmt::Display for WorkspaceName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(&self.0, f)
    }
}

impl fmt::Debug for WorkspaceName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Debug::fmt(&self.0, f)
    }
}
