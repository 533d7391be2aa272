//! Reads, locks and writes the state in a Terraform backend.

mod aws_credentials;
mod azure;
mod confinement;
mod environment;
mod gcs;
mod hcp;
mod http;
mod kubernetes;
mod kubernetes_writing;
mod location;
mod lock_table;
mod rest;
mod s3;
mod s3_writing;
mod settings;
mod store_table;
mod writing;

#[doc(hidden)]
pub use confinement::Confinement;
#[doc(hidden)]
pub use environment::BackendEnvironment;
pub use s3::{S3Backend, StateObjects};
#[doc(hidden)]
pub use s3_writing::S3State;
pub use settings::BackendSettings;
#[doc(hidden)]
pub use writing::{LockHolder, StateBackend};

use crate::backends::stores::StoreSurroundings;
use bytes::Bytes;
use engine::state::existing_state::DEFAULT_WORKSPACE;
use futures::future::BoxFuture;
use providers::https::{Https, HttpsError};
use records::StoreError;
use records::kubernetes::ClusterError;
use std::collections::BTreeSet;
use std::error::Error;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

/// The state in a backend cannot be read.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
#[allow(missing_docs, reason = "a comment would only repeat the name")]
pub enum BackendError {
    /// This backend type cannot be read.
    #[error(
        "the backend {0:?} is not supported: Plumbline can read only \"s3\", \"gcs\", \"azurerm\", \"remote\", \"http\" and \"kubernetes\""
    )]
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
    /// This process's lock may still be there.
    #[error("the lock on {place} was not released: {problem}. Run `terraform force-unlock {id}`")]
    NotUnlocked { place: String, problem: String, id: String },
}

impl BackendError {
    /// False if Plumbline cannot write this state with any permission.
    #[doc(hidden)]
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

/// Reads states from backends.
#[derive(Clone)]
pub struct BackendReader {
    /// The directory that relative paths in settings are resolved against.
    pub directory: PathBuf,
    /// Credentials and environment variables for reaching buckets and clusters.
    pub surroundings: Arc<dyn StoreSurroundings>,
    /// The client for other HTTP requests.
    pub https: Arc<dyn Https>,
}

impl BackendReader {
    /// The backend types that every reader can read. See also [`BackendReader::supports`].
    pub const KINDS: [&'static str; 3] = ["http", "kubernetes", "s3"];
    /// The timeout for a response.
    pub const PATIENCE: Duration = Duration::from_secs(60);

    /// Whether states in this type of backend can be read, locked and written. A `cloud` block has the type `cloud`.
    pub fn supports(kind: &str) -> bool {
        BackendReader::KINDS.contains(&kind)
            || ["azurerm", "cloud", "gcs", "remote"].contains(&kind)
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
            match &*settings.kind {
                "s3" => {
                    S3Backend::connect(settings, &*self.surroundings).await?.read(workspace).await
                }
                "kubernetes" => kubernetes::read(&self.secret(settings, workspace).await?).await,
                "http" => {
                    let settings = settings.clone().with_variables(|it| self.variable(it));
                    http::read(&settings, workspace, &*self.https).await
                }
                "gcs" => Box::pin(self.bucket(settings).await?.read(workspace)).await,
                "azurerm" => Box::pin(self.container(settings).await?.read(workspace)).await,
                "cloud" | "remote" => {
                    Box::pin(self.hcp_workspace(settings, workspace).await?.read()).await
                }
                other => Err(BackendError::Unknown(other.to_owned())),
            }
        })
    }
}

impl BackendReader {
    /// The workspaces that have a state. Empty if the backend has no workspaces, lacks its settings, or cannot be read at all.
    ///
    /// # Errors
    /// If the backend cannot be listed.
    #[doc(hidden)]
    pub async fn workspaces(
        &self,
        settings: &BackendSettings,
    ) -> Result<BTreeSet<String>, BackendError> {
        let is_located = settings.state_id(DEFAULT_WORKSPACE).is_some();
        match (&*settings.kind, settings.string("secret_suffix")) {
            ("s3", _) if is_located => {
                Ok(S3Backend::connect(settings, &*self.surroundings).await?.workspaces().await?)
            }
            ("gcs", _) if is_located => self.bucket(settings).await?.workspaces().await,
            ("azurerm", _) if is_located => self.container(settings).await?.workspaces().await,
            ("cloud" | "remote", _) if hcp::has_several_workspaces(settings) => {
                self.organization(settings).await?.workspaces().await
            }
            ("kubernetes", Some(suffix)) => {
                kubernetes::workspaces(&self.secret(settings, DEFAULT_WORKSPACE).await?, suffix)
                    .await
            }
            _ => Ok(BTreeSet::new()),
        }
    }

    /// The name of a workspace in HCP Terraform, if its runs are remote.
    pub(crate) async fn name_in_remote_runs(
        &self,
        settings: &BackendSettings,
        workspace: &str,
    ) -> Option<String> {
        self.hcp_workspace(settings, workspace).await.ok()?.name_in_remote_runs()
    }

    async fn bucket(&self, settings: &BackendSettings) -> Result<gcs::Bucket, BackendError> {
        Box::pin(gcs::Bucket::connect(settings, self.access(settings)?)).await
    }

    async fn container(
        &self,
        settings: &BackendSettings,
    ) -> Result<azure::Container, BackendError> {
        Box::pin(azure::Container::connect(settings, self.access(settings)?)).await
    }

    async fn organization(
        &self,
        settings: &BackendSettings,
    ) -> Result<hcp::Organization, BackendError> {
        Box::pin(hcp::Organization::connect(settings, self.access(settings)?)).await
    }

    async fn hcp_workspace(
        &self,
        settings: &BackendSettings,
        workspace: &str,
    ) -> Result<hcp::Workspace, BackendError> {
        Box::pin(self.organization(settings).await?.workspace(workspace)).await
    }

    async fn secret(
        &self,
        settings: &BackendSettings,
        workspace: &str,
    ) -> Result<kubernetes::StateSecret, BackendError> {
        kubernetes::connect(settings, workspace, &self.directory, &*self.surroundings).await
    }
}

/// Formats an error with its chain of sources.
fn causes(error: &dyn Error) -> String {
    let mut text = error.to_string();
    let mut cause = error.source();
    while let Some(error) = cause {
        text.push_str(&format!(": {error}"));
        cause = error.source();
    }
    text
}
