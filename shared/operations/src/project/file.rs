//! The parts of `plumb.toml` that [`Project`] has no fields for.

use super::workspace::WorkspaceName;
use super::{Project, ProjectError};
use backends::terraform::{BackendSettings, estate_backend};
use language::files::FileSystem;
use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;

/// A [`Project`] with an estate for each environment, and the settings that it has no fields for.
#[derive(Clone, Debug, Default, PartialEq)]
#[non_exhaustive]
pub struct ProjectFile {
    /// The stores and estates.
    pub project: Project,
    /// The definition of each estate of the project.
    pub definitions: BTreeMap<String, EstateDefinition>,
    /// The files and directories whose names gave the values of `{env}`, relative to `plumb.toml`.
    /// A copy of the repository needs all of them to define the same estates.
    pub matched_paths: BTreeSet<PathBuf>,
}

impl ProjectFile {
    /// Parses a `plumb.toml`, and applies the overrides among the environment `variables`. Paths in
    /// `files` are relative to its folder.
    ///
    /// # Errors
    /// If a setting is invalid, or two entries define the same estate.
    pub fn parse<'v>(
        text: &str,
        variables: impl IntoIterator<Item = (&'v str, &'v str)>,
        files: &dyn FileSystem,
    ) -> Result<ProjectFile, ProjectError> {
        let project = project_settings::Project::parse(text, variables, Some(files))?;
        let definitions = project
            .estates
            .iter()
            .map(|(name, table)| (name.clone(), EstateDefinition::from_table(table.clone())));
        Ok(ProjectFile {
            definitions: definitions.collect(),
            matched_paths: project.matched_paths.clone(),
            project: project.try_into()?,
        })
    }
}

/// An estate's workspace, backend settings and tools, as `plumb.toml` defines them.
#[derive(Clone, Debug, Default, PartialEq)]
#[non_exhaustive]
#[allow(missing_docs, reason = "a comment would only repeat the name")]
pub struct EstateDefinition {
    pub name: String,
    /// The name of the `[estates.NAME]` table that defines the estate, if that table covers several
    /// environments.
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
    fn from_table(estate: project_settings::EstateTable) -> EstateDefinition {
        EstateDefinition {
            name: estate.name,
            pattern: estate.pattern,
            environment: estate.environment,
            workspace: estate.workspace.map(WorkspaceName),
            backend_files: estate.backend_files,
            backend_config: estate.backend_config,
            prepare: estate.prepare,
            terragrunt: estate.terragrunt,
        }
    }

    /// Whether programs change the estate's checkout before it is loaded, so that the committed
    /// files do not show what it uses.
    pub fn is_prepared(&self) -> bool {
        self.prepare.is_some() || self.terragrunt
    }

    /// Whether `plumb.toml` gives the estate backend settings.
    pub fn configures_backend(&self) -> bool {
        !self.backend_files.is_empty() || !self.backend_config.is_empty()
    }

    /// The settings that complete a backend block. `kind` is the block's type, or `None` if the
    /// root module has no block. Paths in `files` are relative to the estate's directory.
    ///
    /// # Errors
    /// If a file is unreadable or invalid, or there are settings and no block.
    pub fn backend(
        &self,
        kind: Option<&str>,
        files: &dyn FileSystem,
    ) -> Result<BackendSettings, ProjectError> {
        let estate = project_settings::EstateTable {
            name: self.name.clone(),
            backend_files: self.backend_files.clone(),
            backend_config: self.backend_config.clone(),
            ..Default::default()
        };
        estate_backend(&estate, kind, files)
    }
}
