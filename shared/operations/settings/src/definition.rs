//! The parts of an estate's definition that the released [`EstateTable`](crate::EstateTable) has no fields for.

use crate::workspace::WorkspaceName;
use std::collections::BTreeMap;
use std::path::PathBuf;

/// An estate's workspace, backend settings and tools, as `plumb.toml` defines them.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct EstateDefinition {
    pub name: String,
    /// The name of the `[estates.NAME]` table that defines the estate, if that table covers several environments.
    pub pattern: Option<String>,
    /// The value of `{env}` in the entry that defines the estate.
    pub environment: Option<String>,
    /// The estate's only workspace. Without one, the CLI uses the selected workspace.
    pub workspace: Option<WorkspaceName>,
    /// Files with backend settings, relative to the estate's directory. Later ones take precedence.
    pub backend_files: Vec<PathBuf>,
    /// Backend settings, which take precedence over the files.
    pub backend_config: BTreeMap<String, String>,
    /// The name of the command in `deployment.toml` that prepares the checkout.
    pub prepare: Option<String>,
    /// Whether the directory is a Terragrunt unit.
    pub terragrunt: bool,
}

impl EstateDefinition {
    /// Whether programs change the estate's checkout before it is loaded, so that the committed files do not show what it uses.
    pub fn is_prepared(&self) -> bool {
        self.prepare.is_some() || self.terragrunt
    }

    /// Whether `plumb.toml` gives the estate backend settings.
    pub fn configures_backend(&self) -> bool {
        !self.backend_files.is_empty() || !self.backend_config.is_empty()
    }
}
