//! Finds and opens the store of an estate: the one in `plumb.toml`, an existing `.plumb/`, or the one next to Terraform's state.

use crate::failure::Failure;
use crate::fault_injection::mortal;
use crate::project::LocatedProject;
use crate::reporter::to_stderr;
use crate::session::{Session, invalid_workspace};
use crate::{store_note, terragrunt, working_directory};
use engine::estate::{Estate, EstateOrigin};
use engine::record::key::EstateName;
use operations::RunError;
use operations::backends::remote_state::normal;
use operations::backends::stores::{NEXT_TO_STATE, Places, Stores, StoresError};
use operations::backends::terraform::{BackendError, BackendSettings, S3Backend, StateObjects};
use operations::contract::ContractTerms;
use operations::project::workspace::WorkspaceName;
use operations::project::{Project, StoreTable, unnamed_estate};
use records::{Opening, StoreError};
use std::collections::BTreeSet;
use std::path::{Component, Path, PathBuf};
use std::sync::atomic::AtomicBool;

/// An estate, and the contract of its store.
pub(crate) type OpenedEstate = (Estate, Option<ContractTerms>);

const OPEN_FAILED: &str = "Failed to open the record store";

/// Where an estate's records are.
pub(crate) enum StoreLocation {
    /// The store in `plumb.toml`, which is `.plumb/` by default.
    Project,
    /// A directory next to the state file of a `local` backend. It holds all workspaces.
    NextToFile(PathBuf),
    /// A prefix next to one workspace's state in the bucket of an `s3` backend.
    NextToObject { backend: BackendSettings, workspace: WorkspaceName, url: String },
}

/// What a command remembers of the stores that it has opened.
#[derive(Default)]
pub(crate) struct OpenedStores {
    /// The last bucket, so that its role is assumed only once.
    bucket: tokio::sync::Mutex<Option<(BackendSettings, S3Backend)>>,
    /// Whether the estate's store was found to be the right one for this directory.
    pub(crate) accepted: AtomicBool,
}

impl StoreLocation {
    /// `None` unless the backend is `s3` and has a bucket and a key.
    pub(crate) fn next_to_object(
        backend: BackendSettings,
        workspace: WorkspaceName,
    ) -> Option<StoreLocation> {
        let url = StateObjects::of(&backend)?.url(workspace.as_str()) + NEXT_TO_STATE;
        Some(StoreLocation::NextToObject { backend, workspace, url })
    }

    pub(crate) fn is_next_to_state(&self) -> bool {
        !matches!(self, StoreLocation::Project)
    }

    /// The store's directory, if it is one.
    pub(crate) fn directory(&self, session: &Session, project: &LocatedProject) -> Option<PathBuf> {
        match self {
            StoreLocation::Project => project.store_directory(session.directory.store()),
            StoreLocation::NextToFile(path) => Some(path.clone()),
            StoreLocation::NextToObject { .. } => None,
        }
    }

    /// The estate's name in the store. Next to a state it does not depend on `plumb.toml`, which readers of its outputs may lack.
    pub(crate) fn estate_name(&self, project: &LocatedProject) -> Result<EstateName, Failure> {
        let unnamed = || unnamed_estate().map_err(|error| Failure::of(OPEN_FAILED, &error));
        match self {
            StoreLocation::Project => Ok(project.estate.name.clone()),
            StoreLocation::NextToObject { .. } => unnamed(),
            StoreLocation::NextToFile(_) => {
                let name = project.workspace.estate(&unnamed()?, &Project::default());
                name.map_err(invalid_workspace)
            }
        }
    }

    /// Identifies the store, for messages and to notice a change. A directory is relative to the root module if it is inside it.
    pub(crate) fn describe(&self, session: &Session, project: &LocatedProject) -> String {
        if let Some(path) = self.directory(session, project).map(|path| normal(&path)) {
            let relative = path.strip_prefix(session.directory.origin()).unwrap_or(&path);
            return relative.display().to_string();
        }
        match (self, &project.project.store) {
            (StoreLocation::NextToObject { url, .. }, _) => url.clone(),
            (_, StoreTable::S3(table)) => {
                let url = format!("s3://{}/{}", table.bucket, table.prefix);
                let server = table.endpoint.as_ref().map(|server| format!(" on {server}"));
                url.trim_end_matches('/').to_owned() + &server.unwrap_or_default()
            }
            (_, StoreTable::Kubernetes(table)) => {
                let context = table.context.as_ref().map(|context| format!(" in {context}"));
                format!("the namespace {}{}", table.namespace, context.unwrap_or_default())
            }
            (_, StoreTable::Dir(_)) => String::new(),
        }
    }
}

/// The error for a store that was created and is gone.
pub(crate) fn removed() -> Failure {
    Failure::error(
        "Record store not found",
        "The store was removed while this command was running. Run the command again.",
    )
}

impl Session {
    /// The selected estate, or `None` if its store does not exist and is not to be created.
    ///
    /// # Errors
    /// If the store cannot be opened, or is not the one that this directory was last used with.
    pub(crate) async fn estate(&self, opening: Opening) -> Result<Option<OpenedEstate>, Failure> {
        let project = self.project()?;
        let location = self.store_location(&project).await?;
        Box::pin(store_note::check(self, &location, &project)).await?;
        self.open(&location, &project, opening).await
    }

    /// The selected estate, in a store that is created if needed.
    ///
    /// # Errors
    /// As [`Session::estate`].
    pub(crate) async fn created_estate(&self) -> Result<OpenedEstate, Failure> {
        self.estate(Opening::Create).await?.ok_or_else(removed)
    }

    /// Another workspace of the selected estate.
    ///
    /// # Errors
    /// If the store cannot be opened.
    pub(crate) async fn estate_of(
        &self,
        project: &LocatedProject,
        opening: Opening,
    ) -> Result<Option<OpenedEstate>, Failure> {
        self.open(&self.store_location(project).await?, project, opening).await
    }

    /// Where the records are. An estate that already has records in `.plumb/` keeps them there.
    ///
    /// # Errors
    /// If the backend's settings or `.plumb/` cannot be read.
    pub(crate) async fn store_location(
        &self,
        project: &LocatedProject,
    ) -> Result<StoreLocation, Failure> {
        // Terragrunt passes no PLUMB_UNIT_DIR to read a dependency. Records next to the state need no unit to be found.
        if self.serves_dependency
            && self.directory.terragrunt.as_ref().is_some_and(|copy| copy.unit.is_none())
            && let Some(next) = self.next_to_state(project)?
            && self.origin(&next, project).await?.is_some_and(|it| it.has_history && !it.moved)
        {
            return Ok(next);
        }
        let configured = self.configured_location(project)?;
        if !configured.is_next_to_state() || !self.directory.store().is_dir() {
            return Ok(configured);
        }
        let stays = match self.origin(&StoreLocation::Project, project).await? {
            // If they went to some other store, the sealed estate's error says which.
            Some(own) => !own.moved || self.origin(&configured, project).await?.is_none(),
            None => self.has_other_workspaces_in_default_store().await?,
        };
        Ok(if stays { StoreLocation::Project } else { configured })
    }

    /// Where `plumb.toml` and the backend put new records.
    ///
    /// # Errors
    /// If the backend's settings cannot be read, or the records would be in Terragrunt's cache.
    pub(crate) fn configured_location(
        &self,
        project: &LocatedProject,
    ) -> Result<StoreLocation, Failure> {
        terragrunt::keep_records_out_of_cache(&self.directory)?;
        if project.names_store {
            return Ok(StoreLocation::Project);
        }
        Ok(self.next_to_state(project)?.unwrap_or(StoreLocation::Project))
    }

    /// The location next to Terraform's state, if the backend has one.
    ///
    /// # Errors
    /// If the backend's settings cannot be read.
    pub(crate) fn next_to_state(
        &self,
        project: &LocatedProject,
    ) -> Result<Option<StoreLocation>, Failure> {
        let backend = self.estate_backend()?;
        if backend.kind == BackendSettings::LOCAL
            && let Some(path) = backend.string("path")
        {
            return Ok(Some(StoreLocation::NextToFile(self.next_to_file(path))));
        }
        Ok(StoreLocation::next_to_object(backend, project.workspace.clone()))
    }

    /// Opens an estate at a location. Returns `None` if that is a directory that does not exist and is not to be created.
    ///
    /// # Errors
    /// If the store cannot be opened.
    pub(crate) async fn open(
        &self,
        location: &StoreLocation,
        project: &LocatedProject,
        opening: Opening,
    ) -> Result<Option<OpenedEstate>, Failure> {
        let name = location.estate_name(project)?;
        let surroundings = self.surroundings();
        let in_project = async |table: &Project, beside: &Path| {
            let places = Places { root: &project.root, beside };
            Box::pin(Stores::open(table, &name, places, opening, &*surroundings)).await
        };
        let stores = match location {
            StoreLocation::Project => in_project(&project.project, &self.directory.store()).await,
            StoreLocation::NextToFile(path) => in_project(&Project::default(), path).await,
            StoreLocation::NextToObject { backend, workspace, .. } => {
                let waived = &project.project.backend_store.allow_insecure;
                Stores::next_to_state(&self.bucket(backend).await?, workspace.as_str(), waived)
            }
        };
        let stores = match stores {
            Ok(stores) => stores,
            Err(StoresError::Store(StoreError::RootMissing { .. })) => return Ok(None),
            Err(error) => return Err(Failure::error(OPEN_FAILED, format!("{error}."))),
        };
        match (location, opening) {
            (_, Opening::Existing) => {}
            (StoreLocation::NextToFile(path), _) => working_directory::ignore(path),
            _ => self.directory.ignore_store(),
        }
        let records = mortal(stores.records, &self.environment);
        let estate = Estate::open(records, "", name, self.clock.clone(), self.random.clone());
        let estate = estate.map_err(|error| Failure::error(OPEN_FAILED, format!("{error}.")))?;
        let estate = estate.with_artifacts(stores.artifacts).with_journals(stores.journals);
        // Next to a state, the location itself says which state the records stand for.
        let estate = match location.is_next_to_state() {
            true => estate,
            false => estate.for_backend(self.estate_backend()?.location()),
        };
        Ok(Some((estate, stores.contract)))
    }

    /// The origin of the estate at a location, if it exists there.
    ///
    /// # Errors
    /// If the store cannot be read.
    pub(crate) async fn origin(
        &self,
        location: &StoreLocation,
        project: &LocatedProject,
    ) -> Result<Option<EstateOrigin>, Failure> {
        match self.open(location, project, Opening::Existing).await? {
            Some((estate, _)) => Ok(estate.origin().await.map_err(RunError::from)?),
            None => Ok(None),
        }
    }

    /// The workspaces that have a Terraform state in an `s3` backend. If those cannot be listed, it says so on standard error.
    ///
    /// # Errors
    /// If the backend's settings cannot be read.
    pub(crate) async fn workspaces_in_bucket(&self) -> Result<BTreeSet<String>, Failure> {
        let backend = self.estate_backend()?;
        if StateObjects::of(&backend).is_none() {
            return Ok(BTreeSet::new());
        }
        let surroundings = self.surroundings();
        let listed = async {
            let bucket = S3Backend::connect(&backend, &*surroundings).await?;
            Ok::<_, BackendError>(bucket.workspaces().await?)
        };
        Ok(Box::pin(listed).await.unwrap_or_else(|error| {
            to_stderr(&format!("Warning: Terraform's workspaces could not be listed: {error}.\n"));
            BTreeSet::new()
        }))
    }

    async fn has_other_workspaces_in_default_store(&self) -> Result<bool, Failure> {
        let default = self.default_project()?;
        let opened = self.open(&StoreLocation::Project, &default, Opening::Existing).await?;
        let Some((estate, _)) = opened else { return Ok(false) };
        Ok(match estate.origin().await.map_err(RunError::from)? {
            Some(origin) => !origin.moved,
            None => !estate.workspaces().await.map_err(RunError::from)?.is_empty(),
        })
    }

    /// A state file that Terragrunt would keep in its cache has its records in the unit instead.
    fn next_to_file(&self, path: &str) -> PathBuf {
        let store = PathBuf::from(format!("{path}{NEXT_TO_STATE}"));
        let resolved = normal(&self.directory.path.join(&store));
        match &self.directory.terragrunt {
            Some(copy) if resolved.starts_with(&copy.cache) => {
                let store = store.strip_prefix(&self.directory.path).unwrap_or(&store);
                let names = store.components().filter(|it| matches!(it, Component::Normal(_)));
                self.directory.origin().join(names.collect::<PathBuf>())
            }
            _ => resolved,
        }
    }

    async fn bucket(&self, backend: &BackendSettings) -> Result<S3Backend, Failure> {
        let mut last = self.opened.bucket.lock().await;
        if let Some((_, bucket)) = last.as_ref().filter(|(settings, _)| settings == backend) {
            return Ok(bucket.clone());
        }
        let surroundings = self.surroundings();
        let bucket = Box::pin(S3Backend::connect(backend, &*surroundings)).await.map_err(|error| {
            let detail = format!(
                "The records are in the backend's bucket, which cannot be used: {error}.\n\nTo keep them elsewhere, set [store.s3] or [store.dir] in plumb.toml."
            );
            Failure::error(OPEN_FAILED, detail)
        })?;
        *last = Some((backend.clone(), bucket.clone()));
        Ok(bucket)
    }
}
