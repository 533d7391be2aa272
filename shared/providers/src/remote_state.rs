use crate::ProviderDiagnostic;
use async_trait::async_trait;
use std::collections::BTreeMap;
use std::sync::Arc;
use values::Value;

/// The arguments of `data "terraform_remote_state"`, which identify another state.
#[derive(Clone, Debug)]
pub struct RemoteStateRequest {
    /// Kind of backend: `local`, `s3`, ...
    pub backend: Arc<str>,
    pub workspace: Arc<str>,
    /// The backend's configuration.
    pub config: Value,
}

/// The outputs of another state.
#[derive(Clone, Debug)]
pub struct RemoteOutputs {
    /// The root outputs, sensitive ones marked.
    pub values: BTreeMap<Arc<str>, Value>,
    /// Says why they may be out of date.
    pub warning: Option<ProviderDiagnostic>,
}

/// Another state's outputs could not be read.
#[derive(Debug, Clone, thiserror::Error)]
pub enum RemoteStateError {
    /// No reader for this kind of backend.
    #[error("backend {backend:?} cannot be read")]
    UnknownBackend { backend: String },
    /// The backend's configuration is wrong.
    #[error("invalid configuration of backend {backend:?}: {detail}")]
    Configuration { backend: String, detail: String },
    /// There is no such state.
    #[error("no state was found in backend {backend:?}")]
    Absent { backend: String },
    /// The state is not valid JSON.
    #[error("{place} could not be parsed as JSON: {detail}")]
    Syntax {
        /// The state's location.
        place: String,
        detail: String,
    },
    /// The state does not have format version 4.
    #[error("{place} is not a state file of Terraform 0.12 or later: {detail}")]
    Format {
        /// The state's location.
        place: String,
        detail: String,
    },
    /// Reading failed.
    #[error("the state in backend {backend:?} could not be read: {detail}")]
    Read { backend: String, detail: String },
}

/// Reads the outputs of other states and estates. Nothing is cached: each call reads the latest
/// committed values.
#[async_trait]
pub trait RemoteStateReader: Send + Sync {
    /// Reads the state's root outputs.
    ///
    /// # Errors
    /// If the state does not exist or cannot be read.
    async fn outputs(&self, request: RemoteStateRequest)
    -> Result<RemoteOutputs, RemoteStateError>;
}
