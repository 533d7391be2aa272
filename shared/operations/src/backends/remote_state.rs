//! Outputs of other states and estates, as `data "terraform_remote_state"` reads them.

pub use backends::resolver::EstatesRead;
pub use project_settings::paths::normalize as normal;

use super::stores::StoreSurroundings;
use super::terraform::BackendReader;
use crate::project::Project;
use async_trait::async_trait;
use engine_model::environment::clock::Clock;
use engine_model::environment::random::Random;
use language::files::FileSystem;
use providers::{ProviderDiagnostic, RemoteStateError, RemoteStateReader, RemoteStateRequest};
use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;
use values::Value;

/// A project's estates, and everything needed to open their records.
pub struct KnownEstates {
    /// The base of relative paths in `terraform_remote_state` settings.
    pub working_directory: PathBuf,
    /// The contents of `plumb.toml`.
    pub project: Project,
    /// The directory that paths in `plumb.toml` are relative to.
    pub root: PathBuf,
    /// The path of an estate's default store, relative to the estate's directory.
    pub store: PathBuf,
    /// Credentials and environment variables for opening stores.
    pub surroundings: Arc<dyn StoreSurroundings>,
    /// The clock for the estates that are opened.
    pub clock: Arc<dyn Clock>,
    /// The source of randomness for the estates that are opened.
    pub random: Arc<dyn Random>,
}

/// Reads the outputs of a Terraform state, or of the estate that the state was migrated to.
pub struct StateFiles(backends::remote_state::StateFiles);

impl StateFiles {
    /// Reads only local state files, through `files`.
    pub fn new(files: Arc<dyn FileSystem>) -> StateFiles {
        StateFiles(backends::remote_state::StateFiles::new(files))
    }

    /// Adds each estate that it reads to `read`.
    #[must_use]
    pub fn recording_in(self, read: EstatesRead) -> StateFiles {
        StateFiles(self.0.recording_in(read))
    }

    /// Also reads the records of these estates.
    #[must_use]
    pub fn with_estates(self, estates: KnownEstates) -> StateFiles {
        let KnownEstates { working_directory, project, root, store, surroundings, clock, random } =
            estates;
        StateFiles(self.0.with_estates(backends::resolver::KnownEstates {
            working_directory,
            project: project.into(),
            root,
            store,
            store_environment: surroundings,
            clock,
            random,
        }))
    }

    /// Also reads states from remote Terraform backends.
    #[must_use]
    pub fn with_backends(self, backends: BackendReader) -> StateFiles {
        StateFiles(self.0.with_backends(backends.into_working()))
    }
}

#[async_trait]
impl RemoteStateReader for StateFiles {
    async fn outputs(
        &self,
        request: RemoteStateRequest,
    ) -> Result<BTreeMap<Arc<str>, Value>, RemoteStateError> {
        self.0.outputs(request).await
    }

    async fn checked_outputs(
        &self,
        request: RemoteStateRequest,
    ) -> Result<(BTreeMap<Arc<str>, Value>, Option<ProviderDiagnostic>), RemoteStateError> {
        self.0.checked_outputs(request).await
    }
}
