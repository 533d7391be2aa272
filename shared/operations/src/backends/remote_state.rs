//! Outputs of other states and estates, as `data "terraform_remote_state"` reads them.

use super::migrated_estates::{MigratedEstates, in_bucket};
use super::pointer::Pointer;
use super::state_comparison::{Comparison, compare};
use super::state_source::{StateSourceError, require_own_pointer};
use crate::backends::stores::{NEXT_TO_STATE, Places, StoreSurroundings, Stores, StoresError};
use crate::backends::terraform::{
    BackendError, BackendReader, BackendSettings, BackendState, S3Backend,
};
use crate::error::RunError;
use crate::project::workspace::WorkspaceName;
use crate::project::{EstateSelection, Project, ProjectError, unnamed_estate};
use async_trait::async_trait;
use engine::environment::clock::Clock;
use engine::environment::random::Random;
use engine::estate::Estate;
use engine::record::key::EstateName;
use engine::state::existing_state::DEFAULT_WORKSPACE;
use language::files::FileSystem;
use providers::{RemoteStateError, RemoteStateReader, RemoteStateRequest};
use records::{DirectoryStore, Opening, RecordStore, StoreError};
use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Display;
use std::io;
use std::path::{Component, Path, PathBuf};
use std::sync::{Arc, Mutex, PoisonError};
use tokio::sync::OnceCell;
use values::{Marks, Value};

type Outputs = BTreeMap<Arc<str>, Value>;

/// Reads the outputs of a Terraform state, or of the estate that has replaced it. That is an estate in `plumb.toml` that stands for
/// the same backend, or the one whose records are next to the state. With the `local` backend, it is also the estate in the file's
/// directory, if the file has the default name or the estate's lineage.
pub struct StateFiles {
    files: Arc<dyn FileSystem>,
    estates: Option<KnownEstates>,
    backends: Option<BackendReader>,
    migrated: OnceCell<MigratedEstates>,
    read: EstatesRead,
}

/// Collects the project's estates whose outputs were requested, including estates that have no state yet. Clones share one set.
#[derive(Clone, Debug, Default)]
pub struct EstatesRead(Arc<Mutex<BTreeSet<EstateName>>>);

impl EstatesRead {
    /// The estates so far. A workspace has its own name, as in the record store.
    pub fn names(&self) -> BTreeSet<EstateName> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    fn add(&self, name: &EstateName) {
        self.0.lock().unwrap_or_else(PoisonError::into_inner).insert(name.clone());
    }
}

/// The estates that a project knows, wherever their records are.
pub struct KnownEstates {
    /// Where relative paths begin.
    pub working_directory: PathBuf,
    /// What `plumb.toml` says.
    pub project: Project,
    /// The folder that its paths are relative to.
    pub root: PathBuf,
    /// The folder of an estate's own store, in the estate's directory.
    pub store: PathBuf,
    /// What stores are opened with.
    pub surroundings: Arc<dyn StoreSurroundings>,
    /// What an estate is opened with.
    pub clock: Arc<dyn Clock>,
    /// What an estate is opened with.
    pub random: Arc<dyn Random>,
}

impl StateFiles {
    /// Reads where `files` resolves paths.
    pub fn new(files: Arc<dyn FileSystem>) -> StateFiles {
        let (migrated, read) = (OnceCell::new(), EstatesRead::default());
        StateFiles { files, estates: None, backends: None, migrated, read }
    }

    /// Adds each estate that it reads to `read`.
    #[must_use]
    pub fn recording_in(self, read: EstatesRead) -> StateFiles {
        StateFiles { read, ..self }
    }

    /// Reads estates, too.
    #[must_use]
    pub fn with_estates(self, estates: KnownEstates) -> StateFiles {
        StateFiles { estates: Some(estates), ..self }
    }

    /// Reads backends of Terraform, too.
    #[must_use]
    pub fn with_backends(self, backends: BackendReader) -> StateFiles {
        StateFiles { backends: Some(backends), ..self }
    }

    /// The outputs for a backend other than `local`.
    async fn in_backend(&self, request: &RemoteStateRequest) -> Result<Outputs, RemoteStateError> {
        let (backend, workspace) = (request.backend.to_string(), &*request.workspace);
        let failed = |error: &dyn Display| RemoteStateError::Read {
            backend: backend.clone(),
            detail: error.to_string(),
        };
        let unreadable = |error: BackendError| match error {
            BackendError::Unknown(backend) => RemoteStateError::UnknownBackend { backend },
            BackendError::Setting { .. } => RemoteStateError::Configuration {
                backend: backend.clone(),
                detail: error.to_string(),
            },
            error => failed(&error),
        };
        let Some(reader) = &self.backends else {
            return Err(RemoteStateError::UnknownBackend { backend: backend.clone() });
        };
        let settings = BackendSettings::of_value(&backend, &request.config);
        let settings = settings.map_err(|error| failed(&error))?;
        let settings = settings.with_variables(|name| reader.surroundings.variable(name));
        let migrated = self.migrated().await.map_err(|error| failed(&error))?;
        if let Some(migrated) = migrated {
            let found = migrated.by_backend(&settings, workspace, &reader.directory);
            if let Some(estate) = found.map_err(|error| failed(&error))? {
                self.read.add(estate.name());
                let state = reader.read(&settings, workspace).await.ok();
                return current_outputs(estate, state).await.map_err(|error| failed(&error));
            }
        }
        let state = match &*backend {
            "s3" => {
                let bucket = S3Backend::connect(&settings, &*reader.surroundings).await;
                let bucket = bucket.map_err(unreadable)?;
                if let Some(KnownEstates { clock, random, .. }) = &self.estates {
                    let found = in_bucket(&bucket, workspace, clock.clone(), random.clone()).await;
                    if let Some(estate) = found.map_err(|error| failed(&error))? {
                        let state = bucket.read(workspace).await.ok();
                        return current_outputs(&estate, state).await.map_err(|e| failed(&e));
                    }
                }
                bucket.read(workspace).await
            }
            _ => reader.read(&settings, workspace).await,
        };
        let state = state.map_err(unreadable)?;
        let Some(file) = state.file.clone() else {
            return Err(RemoteStateError::Absent { backend: backend.clone() });
        };
        let found = migrated.map_or(Ok(None), |migrated| migrated.by_file(&file));
        if let Some(estate) = found.map_err(|error| failed(&error))? {
            self.read.add(estate.name());
            return current_outputs(estate, Some(state)).await.map_err(|error| failed(&error));
        }
        let place = &state.place;
        if let Some(Pointer { store, estate, mirrored: false, .. }) = Pointer::find(&file) {
            return Err(failed(&format!(
                "the state in {place} was handed over to the records in {store:?} (estate {estate}), so its outputs may be out of date. Allow this identity to read those records and declare their estate in plumb.toml, or set a state mirror for that estate"
            )));
        }
        StateFile::parse(place, &file)?.outputs(place).map_err(|detail| failed(&detail))
    }

    /// The outputs for the `local` backend.
    async fn on_disk(&self, request: &RemoteStateRequest) -> Result<Outputs, RemoteStateError> {
        let failed = |error: &dyn Display| read_failed(error.to_string());
        let (default, path) = paths(request)?;
        let (file, workspace) = (self.file(&path)?, &*request.workspace);
        if let Some(estates) = &self.estates {
            let state = || {
                let file = self.files.read(Path::new(&path)).ok().map(Into::into);
                Some(BackendState { place: path.clone(), file })
            };
            let next = estates.next_to_file(&default, workspace).await.map_err(|e| failed(&e))?;
            if let Some((estate, false)) = &next {
                return current_outputs(estate, state()).await.map_err(|error| failed(&error));
            }
            let in_folder = estates
                .in_folder(Path::new(&default), workspace, file.as_ref(), &self.read)
                .await?;
            if let Some(estate) = in_folder {
                return current_outputs(&estate, state()).await.map_err(|error| failed(&error));
            }
            let mut settings = BackendSettings::empty(BACKEND);
            settings.set("path", &default);
            let migrated = self.migrated().await.map_err(|error| failed(&error))?;
            let found = migrated.map_or(Ok(None), |migrated| {
                migrated.by_backend(&settings, workspace, &estates.working_directory)
            });
            // Records that have moved to an unknown store fail with an error that names it.
            let moved = next.as_ref().map(|(estate, _)| estate);
            let found = found.map_err(|error| failed(&error))?;
            if let Some(estate) = found.inspect(|estate| self.read.add(estate.name())).or(moved) {
                return current_outputs(estate, state()).await.map_err(|error| failed(&error));
            }
        }
        let Some(state) = file else {
            return Err(RemoteStateError::Absent { backend: BACKEND.into() });
        };
        state.outputs(&path).map_err(read_failed)
    }

    /// The project's estates, read once.
    async fn migrated(&self) -> Result<Option<&MigratedEstates>, String> {
        let Some(known) = &self.estates else { return Ok(None) };
        let read = self.migrated.get_or_try_init(|| MigratedEstates::read(known)).await;
        read.map(Some).map_err(|error| error.to_string())
    }

    /// The file at a path; `None` where there is none.
    fn file(&self, path: &str) -> Result<Option<StateFile>, RemoteStateError> {
        let text = match self.files.read(Path::new(path)) {
            Ok(text) => text,
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
            Err(error) => return Err(read_failed(format!("{path}: {error}"))),
        };
        StateFile::parse(path, &text).map(Some)
    }
}

/// Fails if the outputs may be out of date: the estate is sealed, or `state` has changes that it lacks or points to other records.
async fn current_outputs(
    estate: &Estate,
    state: Option<BackendState>,
) -> Result<Outputs, RunError> {
    let header = estate.read_header().await?;
    if let (Some(header), Some(BackendState { place, file: Some(file) })) = (header, state) {
        require_own_pointer(Some(&header), &place, &file)?;
        if let Comparison::Changed { serial } = compare(estate, &header, &file).await? {
            return Err(StateSourceError::Diverged { place, serial }.into());
        }
    }
    let outputs = estate.outputs().await?;
    Ok(outputs.into_iter().map(|(name, output)| (name, output.value)).collect())
}

impl KnownEstates {
    /// The record store of the estate in `directory`, or `None` if it does not exist.
    pub(super) async fn records(
        &self,
        project: &Project,
        root: &Path,
        directory: &Path,
        name: &EstateName,
    ) -> Result<Option<Arc<dyn RecordStore>>, StoresError> {
        let beside = directory.join(&self.store);
        let places = Places { root, beside: &beside };
        match Stores::open(project, name, places, Opening::Existing, &*self.surroundings).await {
            Ok(stores) => Ok(Some(stores.records)),
            Err(StoresError::Store(StoreError::RootMissing { .. })) => Ok(None),
            Err(error) => Err(error),
        }
    }

    pub(super) fn estate(
        &self,
        records: Arc<dyn RecordStore>,
        name: EstateName,
    ) -> Result<Estate, StoreError> {
        Estate::open(records, "", name, self.clock.clone(), self.random.clone())
    }

    /// The estate with records next to a state file, and whether they were moved to another store.
    async fn next_to_file(
        &self,
        path: &str,
        workspace: &str,
    ) -> Result<Option<(Estate, bool)>, String> {
        let folder = self.working_directory.join(format!("{path}{NEXT_TO_STATE}"));
        if !folder.is_dir() {
            return Ok(None);
        }
        let records = DirectoryStore::open(folder, Opening::Existing).await;
        let records = Arc::new(records.map_err(|error| error.to_string())?);
        let name = unnamed_estate().map_err(|error| error.to_string())?;
        let name = WorkspaceName::new(workspace)
            .and_then(|workspace| workspace.estate(&name, &Project::default()))
            .map_err(|error| error.to_string())?;
        let estate = self.estate(records, name).map_err(|error| error.to_string())?;
        let origin = estate.origin().await.map_err(|error| error.to_string())?;
        Ok(origin.filter(|origin| origin.has_history).map(|origin| (estate, origin.moved)))
    }

    /// The estate whose default workspace would have its state at `path`, in the workspace whose state is `file`.
    async fn in_folder(
        &self,
        path: &Path,
        workspace: &str,
        file: Option<&StateFile>,
        read: &EstatesRead,
    ) -> Result<Option<Estate>, RemoteStateError> {
        let failed = |error: &dyn Display| read_failed(error.to_string());
        let Some(folder) = path.parent() else { return Ok(None) };
        let directory = normal(&self.working_directory.join(folder));
        let unknown = Project::default();
        let (project, root) = match directory.strip_prefix(&self.root) {
            Ok(_) => (&self.project, &self.root),
            // Another project's, of which nothing is known but where records are kept by default.
            Err(_) => (&unknown, &directory),
        };
        let relative = directory.strip_prefix(root).unwrap_or(Path::new(""));
        let name = match project.select(EstateSelection { directory: relative, name: None }) {
            Ok(estate) => WorkspaceName::new(workspace)
                .and_then(|workspace| workspace.estate(&estate.name, project))
                .map_err(|error| failed(&error))?,
            Err(ProjectError::NoEstate { .. }) => return Ok(None),
            Err(_) if file.is_some() => return Ok(None),
            Err(error) => return Err(failed(&error)),
        };
        let is_default = path.file_name().is_some_and(|name| name == DEFAULT_FILE);
        let is_own = directory.starts_with(&self.root);
        if is_own && is_default {
            read.add(&name);
        }
        let records = self.records(project, root, &directory, &name).await;
        let Some(records) = records.map_err(|error| failed(&error))? else { return Ok(None) };
        let estate = self.estate(records, name).map_err(|e| failed(&e))?;
        let header = estate.read_header().await.map_err(|e| failed(&e))?;
        let Some(header) = header else { return Ok(None) };
        let is_former = file.is_some_and(|file| *file.lineage == *header.lineage.0);
        if !is_default && !is_former {
            return Ok(None);
        }
        if is_own {
            read.add(estate.name());
        }
        // An estate that was only initialized has no state yet.
        let is_new =
            header.serial == 0 && estate.outputs().await.map_err(|e| failed(&e))?.is_empty();
        Ok((!is_new).then_some(estate))
    }
}

/// The same path without `.` and `..`, as far as the text tells.
pub fn normal(path: &Path) -> PathBuf {
    let mut normal = PathBuf::new();
    for part in path.components() {
        match part {
            Component::CurDir => {}
            Component::ParentDir => {
                normal.pop();
            }
            part => normal.push(part),
        }
    }
    normal
}

const BACKEND: &str = "local";
const DEFAULT_FILE: &str = "terraform.tfstate";

#[derive(serde::Deserialize)]
struct StateFile {
    version: u64,
    #[serde(default)]
    lineage: String,
    #[serde(default)]
    outputs: BTreeMap<Arc<str>, OutputForm>,
}

#[derive(serde::Deserialize)]
struct OutputForm {
    value: Box<serde_json::value::RawValue>,
    #[serde(rename = "type")]
    ty: Box<serde_json::value::RawValue>,
    #[serde(default)]
    sensitive: bool,
}

#[async_trait]
impl RemoteStateReader for StateFiles {
    async fn outputs(
        &self,
        request: RemoteStateRequest,
    ) -> Result<BTreeMap<Arc<str>, Value>, RemoteStateError> {
        match &*request.backend {
            BACKEND => self.on_disk(&request).await,
            _ => self.in_backend(&request).await,
        }
    }
}

impl StateFile {
    /// Other versions have their outputs elsewhere, and would seem to have none.
    fn parse(place: &str, text: &[u8]) -> Result<StateFile, RemoteStateError> {
        let text = language::encoding::decode(text).map_err(|error| RemoteStateError::Syntax {
            place: place.into(),
            detail: error.to_string(),
        })?;
        let detail = match serde_json::from_str::<StateFile>(&text) {
            Ok(file) if file.version == 4 => return Ok(file),
            Ok(file) => format!("it has format version {}", file.version),
            Err(error) if error.is_data() => error.to_string(),
            Err(error) => {
                return Err(RemoteStateError::Syntax {
                    place: place.into(),
                    detail: error.to_string(),
                });
            }
        };
        Err(RemoteStateError::Format { place: place.into(), detail })
    }

    /// Its outputs, sensitive ones marked; else what is wrong with them.
    fn outputs(self, place: &str) -> Result<BTreeMap<Arc<str>, Value>, String> {
        let mut outputs = BTreeMap::new();
        for (name, output) in self.outputs {
            let ty = values::json::type_from_json(output.ty.get().as_bytes());
            let value =
                ty.and_then(|ty| values::json::from_json(output.value.get().as_bytes(), &ty));
            let value = value.map_err(|e| format!("the output {name} in {place}: {e}"))?;
            let marks = if output.sensitive { Marks::SENSITIVE } else { Marks::NONE };
            outputs.insert(name, value.with_marks(marks));
        }
        Ok(outputs)
    }
}

fn read_failed(detail: String) -> RemoteStateError {
    RemoteStateError::Read { backend: BACKEND.into(), detail }
}

/// The state file of the default workspace, and of the one that is asked for.
fn paths(request: &RemoteStateRequest) -> Result<(String, String), RemoteStateError> {
    let wrong =
        |detail: String| RemoteStateError::Configuration { backend: BACKEND.into(), detail };
    let mut path = DEFAULT_FILE.to_owned();
    let mut folder = "terraform.tfstate.d".to_owned();
    if let Some(config) = request.config.as_map() {
        for (name, value) in config {
            let text = value.as_str().map(str::to_owned);
            match (&**name, text) {
                (_, None) if value.is_null() => {}
                ("path", Some(text)) => path = text,
                ("workspace_dir", Some(text)) => folder = text,
                ("path" | "workspace_dir", None) => {
                    return Err(wrong(format!("{name:?} must be a string")));
                }
                _ => return Err(wrong(format!("unexpected attribute {name:?}"))),
            }
        }
    }
    let own = match &*request.workspace {
        DEFAULT_WORKSPACE => path.clone(),
        workspace => format!("{folder}/{workspace}/{DEFAULT_FILE}"),
    };
    Ok((path, own))
}
