//! Reads, locks and writes the state in a Terraform backend.
//!
//! Each type of backend implements `Backend` in its own module, and has a row in `BACKENDS`.

mod azure;
mod backend;
mod confinement;
mod environment;
mod estate_settings;
mod gcs;
mod hcp;
mod http;
mod http_connection;
mod kubernetes;
mod location;
mod outage;
mod rest;
mod s3;
mod settings;
mod state;

pub use backend::Absence;
pub(crate) use backend::Server;
pub use environment::{BackendEnvironment, Confinement};
pub use estate_settings::{estate_backend, read_backend_file};
pub(crate) use s3::read_object;
pub use s3::{S3Backend, S3State, StateObjects};
pub use settings::BackendSettings;
pub use state::{Held, LockHolder, StateBackend};
pub(crate) use state::{SHORT_LOCK_WAIT, retry_while_locked};

use crate::StoreEnvironment;
use backend::Backend;
use bytes::Bytes;
use futures::future::BoxFuture;
use outage::OutageWatch;
use providers::https::{Https, HttpsError};
use records::StoreError;
use records::kubernetes::ClusterError;
use std::collections::BTreeSet;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

/// The supported backends by type. A `cloud` block has the type `cloud`.
const BACKENDS: &[(&str, &dyn Backend)] = &[
    ("s3", &s3::S3),
    ("gcs", &gcs::Gcs),
    ("azurerm", &azure::Azure),
    ("cloud", &hcp::Hcp),
    ("remote", &hcp::Hcp),
    ("http", &http::Http),
    ("kubernetes", &kubernetes::Kubernetes),
];

fn backend_of(kind: &str) -> Option<&'static dyn Backend> {
    BACKENDS.iter().find(|(name, _)| *name == kind).map(|(_, backend)| *backend)
}

/// The types that a `backend` block may have, as a list in a sentence.
fn supported_types() -> String {
    let mut types: Vec<String> = BACKENDS
        .iter()
        .filter(|(name, _)| *name != "cloud")
        .map(|(name, _)| format!("{name:?}"))
        .collect();
    let last = types.pop().unwrap_or_default();
    format!("{} and {last}", types.join(", "))
}

/// The suffix added to the key or path of a Terraform state to name the store next to it.
pub const NEXT_TO_STATE: &str = ".plumb";

/// The state in a backend cannot be read.
#[derive(Debug, thiserror::Error)]
pub enum BackendError {
    /// This backend type cannot be read.
    #[error("the backend {0:?} is not supported: Plumbline can read only {types}", types = supported_types())]
    Unknown(String),
    /// A setting is missing, has the wrong type, or is not supported.
    #[error("{name:?} of the backend {backend:?} {problem}")]
    Setting { backend: String, name: String, problem: &'static str },
    /// The settings saved by an earlier `init` cannot be parsed. The message does not quote them,
    /// because they may contain a secret.
    #[error("line {line} is not a valid saved backend setting")]
    Note {
        /// The line of the error, counted from 1.
        line: usize,
    },
    /// The bucket, or the Secret, cannot be read.
    #[error(transparent)]
    Store(#[from] StoreError),
    /// The cluster cannot be reached.
    #[error(transparent)]
    Cluster(#[from] ClusterError),
    /// The HTTP request got no response.
    #[error(transparent)]
    Https(#[from] HttpsError),
    /// The role in `assume_role` cannot be assumed.
    #[error("cannot assume the backend's role {role}: {problem}")]
    Role {
        /// The role's ARN.
        role: String,
        problem: String,
    },
    /// There are no credentials for the backend, or no token could be obtained with them.
    #[error("cannot get credentials for the backend {backend:?}: {problem}")]
    Credentials { backend: String, problem: String },
    /// The credentials are not known to belong to an account that the backend allows.
    #[error("{0}")]
    Account(String),
    /// The request for the state failed, or returned an unusable state.
    #[error("{place} could not be read: {problem}")]
    Refused { place: String, problem: String },
    /// The state's bucket does not exist.
    #[error("{place} could not be read: {problem}")]
    NoBucket { place: String, problem: String },
    /// A read failed in this way, for a reason that may end by itself.
    #[error(transparent)]
    Unavailable(Box<BackendError>),
    /// This backend type cannot be written.
    #[error("Plumbline cannot lock or write a state in the backend {0:?}")]
    ReadOnly(String),
    /// The state is split over several Secrets.
    #[error(
        "the state in {place} takes several Secrets. Plumbline does not write such a state, because an interruption would destroy it"
    )]
    InParts { place: String },
    /// The state or its lock could not be written.
    #[error("{place} could not be written: {problem}")]
    Unwritable { place: String, problem: String },
    /// Another process holds Terraform's lock.
    #[error(
        "{place} is locked by {holder}. Wait until that command has finished. If it has crashed, run `terraform force-unlock {id}`"
    )]
    Locked {
        place: String,
        /// Who holds the lock, and since when.
        holder: String,
        /// The lock's id, quoted for a shell.
        id: String,
    },
    /// Another process has locked a local state file.
    #[error("a running Terraform command has locked {place}. Wait until it has finished")]
    InUse { place: String },
    /// This process's lock may still be there.
    #[error("the lock on {place} was not released: {problem}. Run `terraform force-unlock {id}`")]
    NotUnlocked { place: String, problem: String, id: String },
}

impl BackendError {
    /// Whether the same read may succeed later, without any change to the settings or credentials.
    pub fn is_transient(&self) -> bool {
        match self {
            BackendError::Unavailable(_) => true,
            BackendError::Https(error) => error.transient().is_some(),
            // A refusal with a known cause has a variant of its own.
            BackendError::Store(error) => matches!(error, StoreError::Service { .. }),
            _ => false,
        }
    }

    /// Whether another process holds the state's lock.
    pub(crate) fn is_locked(&self) -> bool {
        matches!(self, BackendError::Locked { .. } | BackendError::InUse { .. })
    }

    fn transient_if(self, is_transient: bool) -> BackendError {
        if is_transient { BackendError::Unavailable(Box::new(self)) } else { self }
    }

    /// Whether the wrong workspace may be the cause. HCP Terraform returns an error for a missing
    /// one, and so does S3 if only some keys may be listed.
    pub fn may_mean_no_workspace(&self) -> bool {
        matches!(
            self,
            BackendError::Setting { .. }
                | BackendError::Refused { .. }
                | BackendError::NoBucket { .. }
        )
    }

    /// False if Plumbline cannot write this state with any permission.
    pub fn is_ever_writable(&self) -> bool {
        !matches!(self, BackendError::ReadOnly(_) | BackendError::InParts { .. })
    }
}

/// A state as read from its backend.
#[derive(Clone, Debug)]
pub struct BackendState {
    /// Where it is, for messages.
    pub place: String,
    /// The state file, or `None` if there is no state.
    pub file: Option<Bytes>,
}

/// Reads and opens the states in backends of any supported type.
#[derive(Clone)]
pub struct BackendReader {
    /// The directory that relative paths in settings are resolved against.
    pub directory: PathBuf,
    /// Credentials and environment variables for reaching buckets and clusters.
    pub store_environment: Arc<dyn StoreEnvironment>,
    /// The client for other HTTP requests.
    pub https: Arc<dyn Https>,
    /// Required by the backends `gcs`, `azurerm`, `cloud` and `remote`.
    pub environment: Option<Arc<BackendEnvironment>>,
}

impl BackendReader {
    /// The timeout for a response.
    pub const TIMEOUT: Duration = Duration::from_secs(60);

    /// Whether states in this type of backend can be read, locked and written.
    pub fn supports(kind: &str) -> bool {
        backend_of(kind).is_some()
    }

    /// Reads the state of a workspace.
    ///
    /// # Errors
    /// If a setting is invalid, or the backend cannot be read.
    pub fn read<'a>(
        &'a self,
        settings: &'a BackendSettings,
        workspace: &'a str,
    ) -> BoxFuture<'a, Result<BackendState, BackendError>> {
        Box::pin(async move {
            let unknown = || BackendError::Unknown(settings.kind.clone());
            let backend = backend_of(&settings.kind).ok_or_else(unknown)?;
            let (watch, reader) = OutageWatch::over(self);
            backend.read(&reader, settings, workspace).await.map_err(|error| watch.classify(error))
        })
    }

    /// Whether a state that [`BackendReader::read`] did not find is known not to exist.
    ///
    /// # Errors
    /// As [`BackendReader::read`].
    pub async fn confirm_absence(
        &self,
        settings: &BackendSettings,
    ) -> Result<Absence, BackendError> {
        let unknown = || BackendError::Unknown(settings.kind.clone());
        let backend = backend_of(&settings.kind).ok_or_else(unknown)?;
        let (watch, reader) = OutageWatch::over(self);
        backend.confirm_absence(&reader, settings).await.map_err(|error| watch.classify(error))
    }

    /// Whether only Terraform can read a workspace's state. A denied or failed request does not
    /// count, because it can be repeated.
    pub async fn cannot_reach(&self, settings: &BackendSettings, workspace: &str) -> bool {
        let Some(backend) = backend_of(&settings.kind) else { return true };
        backend.has_unsupported_access()
            && matches!(
                self.read(settings, workspace).await,
                Err(BackendError::Credentials { .. } | BackendError::Setting { .. })
            )
    }

    /// The workspaces that have a state. Empty if the backend has no workspaces, lacks its
    /// settings, or is not supported.
    ///
    /// # Errors
    /// If the backend cannot be listed.
    pub async fn workspaces(
        &self,
        settings: &BackendSettings,
    ) -> Result<BTreeSet<String>, BackendError> {
        match backend_of(&settings.kind) {
            Some(backend) => backend.workspaces(self, settings).await,
            None => Ok(BTreeSet::new()),
        }
    }

    /// Checks that a workspace's state in an `s3` backend may be written, without changing it.
    ///
    /// # Errors
    /// If it may not.
    pub async fn check_s3_write(
        &self,
        settings: &BackendSettings,
        workspace: &str,
        holder: LockHolder,
    ) -> Result<(), BackendError> {
        self.open_s3(settings, workspace, holder).await?.check_write().await
    }

    /// Opens a workspace's state for writing. Takes no lock.
    ///
    /// # Errors
    /// If a setting is invalid, or the backend cannot be reached.
    pub async fn open(
        &self,
        settings: &BackendSettings,
        workspace: &str,
        holder: LockHolder,
    ) -> Result<Box<dyn StateBackend>, BackendError> {
        match backend_of(&settings.kind) {
            Some(backend) => backend.open(self, settings, workspace, holder).await,
            None => Err(BackendError::ReadOnly(settings.kind.clone())),
        }
    }
}
