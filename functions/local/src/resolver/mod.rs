//! Uses [`backends::resolver`] to find this working directory's estate, workspace, backend and
//! store. Together these are called the *answer*.
//!
//! This module adds what only a working directory knows: the backend's settings from `init`, and
//! the answer that `init` saved.

mod answer;
pub(crate) mod backend;
mod computed_backend;
mod definition;
mod facts;
mod first_store;
pub(crate) mod former_name;
mod owner;
pub(crate) mod rivals;
pub(crate) mod saved_answer;
mod selection;
mod upgrade;

pub(crate) use facts::CommandFacts;
pub(crate) use selection::{PreparedEstate, Purpose, report_read_only};

use crate::failure::Failure;
use crate::fault_injection::with_kill_point;
use crate::session::Session;
use crate::working_directory;
use backends::RunError;
use backends::error::OpenError;
use backends::resolver::{
    Claim, Location, OpenedEstate, Ownership, Resolution, Resolver, RootModule,
};
use backends::state_source::TerraformState;
use backends::terraform::BackendSettings;
use engine_model::state::existing_state::DEFAULT_WORKSPACE;
use language::source::Sources;
use project_settings::workspace::WorkspaceName;
use records::Opening;
use std::path::Path;
use std::sync::Arc;

impl From<OpenError> for Failure {
    fn from(error: OpenError) -> Failure {
        RunError::from(error).into()
    }
}

impl Session {
    pub(crate) fn resolver(&self) -> &Resolver {
        self.resolving.resolver.get_or_init(|| {
            let environment = self.environment.clone();
            Resolver::new(self.store_environment(), self.clock.clone(), self.random.clone())
                .wrapping_stores(Box::new(move |store| with_kill_point(store, &environment)))
        })
    }

    /// `terraform init` or `TF_WORKSPACE` selects the workspace that a `cloud` block names, whereas
    /// a fresh checkout and a deployment select none. This gives them all the same estate, unless
    /// that workspace already exists as an estate of its own.
    pub(crate) async fn undo_selection_by_cloud_block(&mut self) {
        if self.workspace.is_default() {
            return;
        }
        if self.default_project().is_ok_and(|located| located.table().workspace.is_some()) {
            return;
        }
        let (module, _) = self.read_root(&Sources::new());
        let block = BackendSettings::of_storage(module.settings.storage.as_ref());
        if block.kind != "cloud"
            || block.workspace_value(DEFAULT_WORKSPACE) != self.workspace.as_str()
        {
            return;
        }
        // The command reports any error.
        let Ok(resolution) = self.locate(&self.workspace).await else { return };
        if matches!(self.resolver().origin(&resolution.location).await, Ok(None)) {
            self.workspace = WorkspaceName::default();
        }
    }

    /// The settings that decide where the selected workspace's records are.
    ///
    /// # Errors
    /// If `plumb.toml` or the backend's settings cannot be used, or Terragrunt's unit is not known.
    pub(crate) fn root_module(&self) -> Result<RootModule, Failure> {
        if let Some(copy) = &self.directory.terragrunt {
            copy.keep_records_out_of_cache(&self.directory.path)?;
        }
        self.unchecked_root_module()
    }

    fn unchecked_root_module(&self) -> Result<RootModule, Failure> {
        let located = self.default_project()?;
        self.require_defined_workspace(&located.table())?;
        let checkout = self.directory.origin().to_owned();
        let clone = checkout.ancestors().find(|folder| folder.join(".git").exists());
        // Outside a clone, only a `plumb.toml` further up shows that two directories belong
        // together.
        let project = Some(located.root.as_path()).filter(|root| *root != checkout);
        let repository = clone.or(project).map(Path::to_owned);
        Ok(RootModule {
            project: Arc::new(located.project),
            root: located.root,
            names_store: located.names_store,
            estate: located.estate.name,
            workspace: self.workspace.clone(),
            backend: self.estate_backend()?,
            directory: self.directory.path.clone(),
            checkout,
            repository,
            cache: self.directory.terragrunt.as_ref().map(|copy| copy.cache.clone()),
        })
    }

    /// Where a workspace's records are, whatever this directory was used with before.
    ///
    /// # Errors
    /// As [`Session::root_module`], or if `.plumb/` cannot be read.
    pub(crate) async fn locate(&self, workspace: &WorkspaceName) -> Result<Resolution, Failure> {
        // Terragrunt does not set `PLUMB_UNIT_DIR` when it reads a dependency's outputs. Records
        // next to the state can be found without knowing the unit.
        let lacks_unit = self.directory.terragrunt.as_ref().is_some_and(|copy| copy.unit.is_none());
        if lacks_unit && self.serves_dependency {
            let module = self.unchecked_root_module()?.in_workspace(workspace.clone());
            if let Some(location) = module.next_to_state()?
                && self.resolver().records(&location).await?.is_some()
            {
                return Ok(Resolution { module, location });
            }
        }
        let module = self.root_module()?.in_workspace(workspace.clone());
        Ok(Box::pin(self.resolver().resolve(module)).await?)
    }

    /// Where the selected workspace's records are.
    ///
    /// # Errors
    /// As [`Session::locate`], or if the records are another estate's, or not what this directory
    /// was initialized for or last used with.
    pub(crate) async fn resolve(&self) -> Result<Resolution, Failure> {
        let resolution = self.locate(&self.workspace).await?;
        if saved_answer::is_accepted(self) {
            return Ok(resolution);
        }
        let ownership = Box::pin(self.require_owner(&resolution, Claim::BySettings)).await?;
        Box::pin(saved_answer::check(self, &resolution)).await?;
        // An identity that may only read leaves this to the next command.
        if ownership == Ownership::Unrecorded
            && Box::pin(self.name_owner(&resolution)).await.is_err()
        {
            tracing::debug!("the owner of the records in {} was not recorded", resolution.store());
        }
        Ok(resolution)
    }

    /// The selected estate, or `None` if its store does not exist and is not to be created.
    ///
    /// # Errors
    /// As [`Session::resolve`], or if the store cannot be opened.
    pub(crate) async fn estate(&self, opening: Opening) -> Result<Option<OpenedEstate>, Failure> {
        self.open(&self.resolve().await?.location, opening).await
    }

    /// Any workspace of the selected estate.
    ///
    /// # Errors
    /// As [`Session::locate`], or if the store cannot be opened.
    pub(crate) async fn workspace_estate(
        &self,
        workspace: &WorkspaceName,
        opening: Opening,
    ) -> Result<Option<OpenedEstate>, Failure> {
        self.open(&self.locate(workspace).await?.location, opening).await
    }

    /// Opens an estate in a store that is created if needed.
    ///
    /// # Errors
    /// If the store cannot be opened.
    pub(crate) async fn create(&self, location: &Location) -> Result<OpenedEstate, Failure> {
        self.open(location, Opening::Create).await?.ok_or_else(|| {
            let detail =
                "The store was removed while this command was running. Run the command again.";
            Failure::error("Record store not found", detail)
        })
    }

    /// Opens an estate, and keeps a store that may have been created out of version control.
    ///
    /// # Errors
    /// If the store cannot be opened.
    pub(crate) async fn open(
        &self,
        location: &Location,
        opening: Opening,
    ) -> Result<Option<OpenedEstate>, Failure> {
        let opened = self.resolver().open(location, opening).await?;
        if matches!(opening, Opening::Create) {
            let next_to_file =
                if location.is_next_to_state() { location.directory() } else { None };
            working_directory::ignore(&next_to_file.unwrap_or_else(|| self.directory.store()));
        }
        Ok(opened)
    }

    /// The state that Terraform keeps for the selected workspace.
    ///
    /// # Errors
    /// If `plumb.toml` or the backend's settings cannot be used.
    pub(crate) fn terraform_state(&self) -> Result<TerraformState, Failure> {
        let module = self.unchecked_root_module()?;
        let files = self.directory.files.clone();
        Ok(self.resolver().terraform_state(&module, self.backends(), files)?)
    }
}
