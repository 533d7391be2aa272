//! Outputs of other states and estates, as `data "terraform_remote_state"` reads them.

mod planned;

use crate::RunError;
use crate::planned_outputs::Overlay;
use crate::pointer::Pointer;
use crate::resolver::readers::{DEFAULT_FILE, Wanted};
use crate::resolver::{EstatesRead, KnownEstates, OutputAccess, Owners, Resolver};
use crate::state_check::check;
use crate::terraform::{BackendError, BackendReader, BackendSettings, BackendState};
use async_trait::async_trait;
use engine_model::planned_upstream::StateSelector;
use engine_model::state::existing_state::DEFAULT_WORKSPACE;
use engine_transaction::estate::Estate;
use language::files::FileSystem;
use providers::{
    ProviderDiagnostic, RemoteOutputs, RemoteStateError, RemoteStateReader, RemoteStateRequest,
};
use std::collections::BTreeMap;
use std::fmt::Display;
use std::io;
use std::path::Path;
use std::sync::Arc;
use values::{Marks, Value};

type Outputs = BTreeMap<Arc<str>, Value>;

/// The source of the current outputs of a state in a backend.
enum OutputsSource {
    Records(RemoteOutputs),
    State(Result<BackendState, BackendError>),
}

/// Whether a Terraform state was migrated to an estate's records, and the outputs of those records
/// if so.
pub(crate) enum Successor {
    /// The records' outputs, and a warning if they may be out of date.
    Records(Outputs, Option<ProviderDiagnostic>),
    /// The state is current: it was not migrated, or Plumbline keeps it up to date as a copy of the
    /// records.
    None,
    /// No known estate has replaced the state, but it could not be read to see whether it is marked
    /// as migrated.
    Unknown(BackendError),
}

/// Reads the outputs of a Terraform state, or of the estate that the state was migrated to. That
/// estate is either one in `plumb.toml` with the same backend, or the one whose records are next to
/// the state. With the `local` backend, it can also be the estate in the file's directory, if the
/// file has the default name or the estate's lineage.
pub struct StateFiles {
    files: Arc<dyn FileSystem>,
    estates: Option<Owners>,
    backends: Option<BackendReader>,
    read: EstatesRead,
    overlay: Option<Arc<Overlay>>,
}

impl StateFiles {
    /// Reads only local state files, through `files`.
    pub fn new(files: Arc<dyn FileSystem>) -> StateFiles {
        StateFiles {
            files,
            estates: None,
            backends: None,
            read: EstatesRead::default(),
            overlay: None,
        }
    }

    /// Adds each estate that it reads to `read`.
    #[must_use]
    pub fn recording_in(self, read: EstatesRead) -> StateFiles {
        StateFiles { read, ..self }
    }

    /// Also reads the records of these estates.
    #[must_use]
    pub fn with_estates(self, estates: KnownEstates) -> StateFiles {
        StateFiles { estates: Some(Owners::new(estates)), ..self }
    }

    /// Applies a deployment's rules to the estates of [`StateFiles::with_estates`].
    #[must_use]
    pub fn limited_by(self, access: Arc<dyn OutputAccess>) -> StateFiles {
        StateFiles { estates: self.estates.map(|owners| owners.limited_by(access)), ..self }
    }

    /// Also reads states from remote Terraform backends.
    #[must_use]
    pub fn with_backends(self, backends: BackendReader) -> StateFiles {
        StateFiles { backends: Some(backends), ..self }
    }

    fn explain(&self, error: RemoteStateError) -> RemoteStateError {
        match &self.estates {
            Some(estates) => estates.explain(error),
            None => error,
        }
    }

    /// A variable of the environment in which Terraform would run.
    pub(crate) fn variable(&self, name: &str) -> Option<String> {
        self.backends.as_ref()?.variable(name)
    }

    /// Finds the records that have replaced the state of a backend's default workspace. Unlike a
    /// `terraform_remote_state` read, it does not return the outputs of a state that is still
    /// current.
    pub(crate) async fn successor(
        &self,
        settings: &BackendSettings,
        selector: StateSelector,
    ) -> Result<Successor, RemoteStateError> {
        let read = EstatesRead::default();
        let outcome = self.find(settings, DEFAULT_WORKSPACE, &read).await;
        self.read.include(&read);
        Ok(match outcome.map_err(|error| self.explain(error))? {
            OutputsSource::Records(RemoteOutputs { values: mut outputs, warning }) => {
                self.add_planned(&read, selector, &mut outputs);
                Successor::Records(outputs, warning)
            }
            OutputsSource::State(Ok(_)) => Successor::None,
            OutputsSource::State(Err(error)) => Successor::Unknown(error),
        })
    }

    /// Finds the source of a state's current outputs. Fails if the state was migrated to records
    /// that cannot be read, unless it is kept up to date as a copy of them.
    async fn find(
        &self,
        settings: &BackendSettings,
        workspace: &str,
        read: &EstatesRead,
    ) -> Result<OutputsSource, RemoteStateError> {
        let failed = |error: &dyn Display| RemoteStateError::Read {
            backend: settings.kind.clone(),
            detail: error.to_string(),
        };
        let Some(reader) = &self.backends else {
            return Err(RemoteStateError::UnknownBackend { backend: settings.kind.clone() });
        };
        let reader = reader.for_remote_state(settings);
        let settings = settings.clone().with_variables(|name| reader.variable(name));
        let state = match &self.estates {
            None => reader.read(&settings, workspace).await,
            Some(estates) => {
                let clock = estates.known.clock.clone();
                let random = estates.known.random.clone();
                let resolver = Resolver::new(reader.store_environment.clone(), clock, random);
                let (bucket, state) = match &*settings.kind {
                    "s3" => match resolver.bucket(&settings).await {
                        Ok(bucket) => (Some(&resolver), bucket.read(workspace).await),
                        Err(error) => (None, Err(error)),
                    },
                    _ => (None, reader.read(&settings, workspace).await),
                };
                let file = state.as_ref().ok().and_then(|state| state.file.as_deref());
                let failure = state.as_ref().err();
                let wanted = Wanted { backend: &settings, workspace, file, failure, read };
                let lookup = estates.find_for_backend(bucket, &wanted).await;
                if let Some(estate) = lookup.map_err(|error| failed(&error))? {
                    let outputs = current_outputs(&estate, state, &self.read).await;
                    return outputs.map(OutputsSource::Records).map_err(|error| failed(&error));
                }
                if let Some(owner) = self.future_owner(&wanted) {
                    estates.admit(owner, &wanted).await.map_err(|error| failed(&error))?;
                    return Err(RemoteStateError::Absent { backend: settings.kind.clone() });
                }
                state
            }
        };
        if let Ok(BackendState { place, file: Some(file) }) = &state {
            require_current(place, file).map_err(|problem| failed(&problem))?;
        }
        Ok(OutputsSource::State(state))
    }

    /// The outputs for a backend other than `local`.
    async fn in_backend(
        &self,
        request: &RemoteStateRequest,
        read: &EstatesRead,
    ) -> Result<RemoteOutputs, RemoteStateError> {
        let backend = request.backend.to_string();
        let failed = |error: &dyn Display| RemoteStateError::Read {
            backend: backend.clone(),
            detail: error.to_string(),
        };
        let unreadable = |error: BackendError| match error {
            BackendError::Setting { .. } => RemoteStateError::Configuration {
                backend: backend.clone(),
                detail: error.to_string(),
            },
            error => failed(&error),
        };
        let settings =
            BackendSettings::of_value(&backend, &request.config).map_err(|error| failed(&error))?;
        let state = match self.find(&settings, &request.workspace, read).await? {
            OutputsSource::Records(outputs) => return Ok(outputs),
            OutputsSource::State(state) => state.map_err(unreadable)?,
        };
        let Some(file) = state.file else {
            return Err(RemoteStateError::Absent { backend: backend.clone() });
        };
        let outputs = StateFile::parse(&state.place, &file)?.outputs(&state.place);
        Ok(RemoteOutputs { values: outputs.map_err(|detail| failed(&detail))?, warning: None })
    }

    /// The outputs for the `local` backend.
    async fn on_disk(
        &self,
        request: &RemoteStateRequest,
        read: &EstatesRead,
    ) -> Result<RemoteOutputs, RemoteStateError> {
        let failed = |error: &dyn Display| read_failed(error.to_string());
        let (default, path) = paths(request)?;
        let text = match self.files.read(Path::new(&path)) {
            Ok(text) => Some(text),
            Err(error) if error.kind() == io::ErrorKind::NotFound => None,
            Err(error) => return Err(read_failed(format!("{path}: {error}"))),
        };
        let file = text.as_ref().map(|text| StateFile::parse(&path, text)).transpose()?;
        if let Some(estates) = &self.estates {
            let mut backend = BackendSettings::empty(BACKEND);
            backend.set("path", &default);
            let workspace = &*request.workspace;
            let wanted =
                Wanted { backend: &backend, workspace, file: text.as_deref(), failure: None, read };
            if let Some(estate) =
                estates.find_for_file(&wanted).await.map_err(|error| failed(&error))?
            {
                let state = BackendState { place: path, file: text.map(Into::into) };
                let outputs = current_outputs(&estate, Ok(state), &self.read).await;
                return outputs.map_err(|error| failed(&error));
            }
        }
        require_current(&path, text.as_deref().unwrap_or_default()).map_err(read_failed)?;
        let file = file.ok_or_else(|| RemoteStateError::Absent { backend: BACKEND.into() })?;
        Ok(RemoteOutputs { values: file.outputs(&path).map_err(read_failed)?, warning: None })
    }
}

/// Fails if the state was migrated, unless it is kept up to date as a copy of the records.
fn require_current(place: &str, file: &[u8]) -> Result<(), String> {
    match Pointer::find(file) {
        Some(Pointer { store, estate, mirrored: false, .. }) => Err(format!(
            "the state in {place} was handed over to the records in {store:?} (estate {estate}), so its outputs may be out of date. Allow this identity to read those records and declare their estate in plumb.toml, or give that estate a state mirror"
        )),
        _ => Ok(()),
    }
}

/// The estate's outputs. Fails if the estate is sealed, if `state` has changes that the records
/// lack, or if it points to other records.
async fn current_outputs(
    estate: &Estate,
    state: Result<BackendState, BackendError>,
    read: &EstatesRead,
) -> Result<RemoteOutputs, RunError> {
    // Read the header last, so that its serial counts every apply that has written these outputs.
    let outputs = estate.outputs().await;
    let caveat = match estate.read_header().await? {
        Some(header) => {
            read.add_serial(estate.name(), header.serial);
            check(estate, &header, state).await?
        }
        None => None,
    };
    let warning = caveat.and_then(|caveat| {
        Some(ProviderDiagnostic::warning(caveat.summary(), caveat.for_reader(estate)?))
    });
    let outputs = outputs?.into_iter().map(|(name, output)| (name, output.value));
    Ok(RemoteOutputs { values: outputs.collect(), warning })
}

const BACKEND: &str = "local";

#[derive(serde::Deserialize)]
struct StateFile {
    version: u64,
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
    ) -> Result<RemoteOutputs, RemoteStateError> {
        let read = EstatesRead::default();
        let outputs = match &*request.backend {
            BACKEND => self.on_disk(&request, &read).await,
            _ => self.in_backend(&request, &read).await,
        };
        self.read.include(&read);
        self.as_planned(&request, &read, outputs).map_err(|error| self.explain(error))
    }
}

impl StateFile {
    /// Accepts only format version 4. Other versions keep their outputs elsewhere, and would appear
    /// to have none.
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

    /// Decodes the outputs, and marks the sensitive ones.
    fn outputs(self, place: &str) -> Result<BTreeMap<Arc<str>, Value>, String> {
        let mut outputs = BTreeMap::new();
        for (name, output) in self.outputs {
            let ty = values::json::type_from_json(output.ty.get().as_bytes());
            let value = ty
                .and_then(|ty| values::json::from_json(output.value.get().as_bytes(), &ty))
                .map_err(|error| format!("the output {name} in {place}: {error}"))?;
            let marks = if output.sensitive { Marks::SENSITIVE } else { Marks::NONE };
            outputs.insert(name, value.with_marks(marks));
        }
        Ok(outputs)
    }
}

fn read_failed(detail: String) -> RemoteStateError {
    RemoteStateError::Read { backend: BACKEND.into(), detail }
}

/// The state file paths of the default workspace and of the requested workspace.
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
    let workspace_path = match &*request.workspace {
        DEFAULT_WORKSPACE => path.clone(),
        workspace => format!("{folder}/{workspace}/{DEFAULT_FILE}"),
    };
    Ok((path, workspace_path))
}
