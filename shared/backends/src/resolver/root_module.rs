//! The settings that decide where a root module's records are.

use super::location::Location;
use crate::error::OpenError;
use crate::terraform::{BackendSettings, NEXT_TO_STATE};
use engine_model::record_format::key::EstateName;
use engine_transaction::estate::Owner;
use language::Dialect;
use project_settings::paths::normalize;
use project_settings::workspace::WorkspaceName;
use project_settings::{EstateTable, Project};
use std::path::{Component, Path, PathBuf};
use std::sync::Arc;

/// The directory next to a root module that holds its records if nothing else does.
pub const DEFAULT_STORE: &str = ".plumb";

/// One workspace of a root module.
#[derive(Clone)]
pub struct RootModule {
    /// `plumb.toml`, or a deployment's settings.
    pub project: Arc<Project>,
    /// The folder that the project's paths are relative to.
    pub root: PathBuf,
    /// Whether the project's store was chosen, rather than left to the backend.
    pub names_store: bool,
    /// The estate's name, without the workspace.
    pub estate: EstateName,
    /// The selected workspace.
    pub workspace: WorkspaceName,
    /// The complete settings of the backend.
    pub backend: BackendSettings,
    /// The working directory.
    pub directory: PathBuf,
    /// The directory in the repository: the unit under Terragrunt, and otherwise the working
    /// directory.
    pub checkout: PathBuf,
    /// The top of the repository, if it is known.
    pub repository: Option<PathBuf>,
    /// Terragrunt's cache, which must not hold records.
    pub cache: Option<PathBuf>,
}

impl RootModule {
    /// Another workspace of the same estate.
    #[must_use]
    pub fn in_workspace(&self, workspace: WorkspaceName) -> RootModule {
        RootModule { workspace, ..self.clone() }
    }

    /// The estate's name, including the workspace.
    ///
    /// # Errors
    /// If that name is invalid, or belongs to another estate.
    pub fn name(&self) -> Result<EstateName, OpenError> {
        Ok(self.workspace.estate(&self.estate, &self.project)?)
    }

    /// The estate's table in `plumb.toml`. An unlisted directory has none, even if an estate there
    /// has its name, `default`.
    pub fn table(&self) -> Option<&EstateTable> {
        let table = self.project.estates.get(self.estate.as_str())?;
        let directory = normalize(&self.root.join(&table.directory));
        let checkout = normalize(&self.checkout);
        // The table may name a link to the directory.
        (directory == checkout
            || directory.canonicalize().is_ok_and(|resolved| resolved == checkout))
        .then_some(table)
    }

    /// The environment in `plumb.toml` that the estate stands for.
    pub(super) fn environment(&self) -> Option<&str> {
        self.table()?.environment.as_deref()
    }

    /// This estate, as its records name it.
    ///
    /// # Errors
    /// As [`RootModule::name`].
    pub fn owner(&self) -> Result<Owner, OpenError> {
        let name = self.name()?;
        let checkout = normalize(&self.checkout);
        let directory = self.repository.as_ref().and_then(|top| checkout.strip_prefix(top).ok());
        Ok(Owner {
            name: self.table().map(|_| name.to_string()),
            directory: directory.map(|directory| format!("./{}", directory.display())),
        })
    }

    /// The path of [`DEFAULT_STORE`].
    pub fn default_store(&self) -> PathBuf {
        self.checkout.join(DEFAULT_STORE)
    }

    /// Where new records go.
    ///
    /// # Errors
    /// As [`RootModule::name`].
    pub fn configured(&self) -> Result<Location, OpenError> {
        match self.next_to_state()? {
            Some(location) if !self.names_store => Ok(location),
            _ => self.in_project(),
        }
    }

    /// The estate in the project's store.
    ///
    /// # Errors
    /// As [`RootModule::name`].
    pub fn in_project(&self) -> Result<Location, OpenError> {
        let project = self.project.clone();
        let root = self.root.clone();
        let location = Location::in_project(project, root, self.default_store(), self.name()?);
        let location = location.inheriting(self.backend.kms_key());
        Ok(location.standing_for(self.backend.location()).owned_by(self.owner()?))
    }

    /// The location for the estate's records next to Terraform's state: the state's path or key
    /// plus `.plumb`. `None` if the backend offers no such location.
    ///
    /// # Errors
    /// As [`RootModule::name`].
    pub fn next_to_state(&self) -> Result<Option<Location>, OpenError> {
        let is_local = self.backend.kind == BackendSettings::LOCAL;
        let path = if is_local { self.backend.string("path") } else { None };
        let table = &self.project.backend_store;
        let location = match path {
            Some(path) => Some(Location::next_to_file(self.next_to_file(path), &self.workspace)?),
            None => Location::next_to_object(&self.backend, &self.workspace, table)?,
        };
        location.map(|location| Ok(location.owned_by(self.owner()?))).transpose()
    }

    /// The store at `s3://BUCKET/KEY.plumb`, reached with the settings of this module's `s3`
    /// backend if it has one. `None` if `url` has another form.
    ///
    /// # Errors
    /// As [`Location::next_to_object`].
    pub fn next_to_object_at(&self, url: &str) -> Result<Option<Location>, OpenError> {
        let path = url.strip_prefix("s3://").unwrap_or_default().trim_end_matches('/');
        let state = path.strip_suffix(NEXT_TO_STATE).and_then(|state| state.split_once('/'));
        let Some((bucket, key)) = state else { return Ok(None) };
        let configured = Some(self.backend.clone()).filter(|backend| backend.kind == "s3");
        let mut backend = configured.unwrap_or_else(|| BackendSettings::empty("s3"));
        backend.set("bucket", bucket);
        backend.set("key", key);
        let table = &self.project.backend_store;
        Location::next_to_object(&backend, &WorkspaceName::default(), table)
    }

    /// The store next to a local state file. If that is inside Terragrunt's cache, the store goes
    /// in the unit's directory instead.
    fn next_to_file(&self, path: &str) -> PathBuf {
        let store = PathBuf::from(format!("{path}{NEXT_TO_STATE}"));
        let resolved = normalize(&self.directory.join(&store));
        if self.cache.as_ref().is_none_or(|cache| !resolved.starts_with(cache)) {
            return resolved;
        }
        let store = store.strip_prefix(&self.directory).unwrap_or(&store);
        let names =
            store.components().filter(|component| matches!(component, Component::Normal(_)));
        self.checkout.join(names.collect::<PathBuf>())
    }
}

pub(super) fn has_root_module(directory: &Path) -> bool {
    has_module(directory) || is_unit(directory)
}

pub(super) fn has_module(directory: &Path) -> bool {
    std::fs::read_dir(directory)
        .into_iter()
        .flatten()
        .flatten()
        .any(|entry| Dialect::OpenTofu.is_module_file(&entry.file_name().to_string_lossy()))
}

pub(super) fn is_unit(directory: &Path) -> bool {
    ["terragrunt.hcl", "terragrunt.hcl.json"].iter().any(|name| directory.join(name).is_file())
}
