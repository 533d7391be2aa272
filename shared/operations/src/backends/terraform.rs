//! Reads the state in a Terraform backend.

pub use backends::terraform::{
    BackendError, BackendSettings, BackendState, S3Backend, StateObjects,
};

use super::stores::StoreSurroundings;
use backends::terraform as working;
use futures::future::BoxFuture;
use providers::https::Https;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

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
    pub const PATIENCE: Duration = working::BackendReader::TIMEOUT;

    /// Whether states in this type of backend can be read, locked and written. A `cloud` block has
    /// the type `cloud`.
    pub fn supports(kind: &str) -> bool {
        working::BackendReader::supports(kind)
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
        Box::pin(async move { self.clone().into_working().read(settings, workspace).await })
    }

    pub(super) fn into_working(self) -> working::BackendReader {
        let BackendReader { directory, surroundings, https } = self;
        working::BackendReader {
            directory,
            store_environment: surroundings,
            https,
            environment: None,
        }
    }
}
