//! The interface of a type of backend.

use super::{BackendError, BackendReader, BackendSettings, BackendState, LockHolder, StateBackend};
use async_trait::async_trait;
use sha2::{Digest, Sha256};
use std::collections::BTreeSet;
use std::path::Path;

/// What it means that a backend has returned no state.
#[derive(Debug, PartialEq, Eq)]
pub enum Absence {
    /// There is none.
    Proven,
    /// There may be one, for this reason.
    Unproven(String),
}

/// The server on which a backend's settings name a state. Other servers may use the same names.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Server {
    /// The names are unique by themselves, as those of buckets in AWS are.
    Usual,
    Named(String),
    /// The environment chooses it.
    Unnamed,
}

impl Server {
    /// The form that estates store. An endpoint may contain a secret.
    pub(crate) fn digest(&self) -> String {
        match self {
            Server::Usual | Server::Unnamed => String::new(),
            Server::Named(name) => hex::encode(&Sha256::digest(name)[..6]),
        }
    }
}

/// A type of Terraform backend. It holds no data: each call gets the settings, and connects with
/// them.
#[async_trait]
pub(super) trait Backend: Sync {
    /// The settings without which the backend names no state.
    fn required_settings(&self) -> &'static [&'static str] {
        &[]
    }

    /// See [`BackendSettings::state_id`].
    fn state_id(&self, _settings: &BackendSettings, _workspace: &str) -> Option<String> {
        None
    }

    /// See [`BackendSettings::server`].
    fn server(&self, _settings: &BackendSettings, _directory: &Path) -> Server {
        Server::Usual
    }

    /// See [`BackendSettings::may_be_partial`].
    fn may_be_partial(&self, _settings: &BackendSettings) -> bool {
        false
    }

    /// Whether it keeps a state for each workspace.
    fn has_workspaces(&self) -> bool {
        true
    }

    /// Whether Terraform can reach its states with credentials or settings that Plumbline does not
    /// support.
    fn has_unsupported_access(&self) -> bool {
        false
    }

    /// Reads a workspace's state. It must fail if it can tell that the read was denied, or that the
    /// state's container is missing.
    async fn read(
        &self,
        reader: &BackendReader,
        settings: &BackendSettings,
        workspace: &str,
    ) -> Result<BackendState, BackendError>;

    /// Confirms that a state that [`Backend::read`] did not find does not exist, rather than being
    /// hidden or looked for in the wrong place.
    async fn confirm_absence(
        &self,
        reader: &BackendReader,
        settings: &BackendSettings,
    ) -> Result<Absence, BackendError>;

    /// The workspaces that have a state. Empty if settings are missing.
    async fn workspaces(
        &self,
        reader: &BackendReader,
        settings: &BackendSettings,
    ) -> Result<BTreeSet<String>, BackendError>;

    /// Opens a workspace's state for writing. Takes no lock.
    async fn open(
        &self,
        reader: &BackendReader,
        settings: &BackendSettings,
        workspace: &str,
        holder: LockHolder,
    ) -> Result<Box<dyn StateBackend>, BackendError>;
}
