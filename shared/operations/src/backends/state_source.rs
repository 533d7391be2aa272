//! Decides which state a command uses: the estate's records, or the state that Terraform keeps for
//! the same configuration.

pub use backends::error::StateSourceError;
pub use backends::state_source::StateSource;

use super::terraform::{BackendError, BackendReader, BackendSettings};
use crate::RunError;
use crate::project::workspace::WorkspaceName;
use backends::resolver::{Location, Resolver};
use backends::state_source as working;
use engine_model::environment::clock::Clock;
use engine_model::environment::random::Random;
use engine_model::record_format::key::EstateName;
use engine_model::state::existing_state::NewEstate;
use engine_transaction::estate::{Estate, EstateError};
use language::files::FileSystem;
use std::path::Path;
use std::sync::Arc;

/// The state that Terraform keeps for one workspace of a root module.
pub struct TerraformState {
    state: working::TerraformState,
    backend: BackendSettings,
    workspace: WorkspaceName,
    /// A resolver keeps its connection, whose credentials expire, so each search makes a new one.
    new_resolver: Box<dyn Fn() -> Resolver + Send + Sync>,
}

impl TerraformState {
    /// Sends no request. `name` is the estate's, and `files` resolves the paths of the `local`
    /// backend.
    pub fn new(
        backend: BackendSettings,
        workspace: WorkspaceName,
        name: EstateName,
        reader: BackendReader,
        files: Arc<dyn FileSystem>,
        clock: Arc<dyn Clock>,
        random: Arc<dyn Random>,
    ) -> TerraformState {
        let environment = reader.surroundings.clone();
        let state = working::TerraformState::new(
            backend.clone(),
            workspace.0.clone(),
            name,
            reader.into_working(),
            files,
            clock.clone(),
            random.clone(),
        );
        let new_resolver =
            Box::new(move || Resolver::new(environment.clone(), clock.clone(), random.clone()));
        TerraformState { state, backend, workspace, new_resolver }
    }

    /// The source for a command that only shows state. Terraform's state is not read if the estate
    /// has records. `estate` is `None` if its store does not exist.
    ///
    /// # Errors
    /// If the records cannot be read.
    pub async fn for_showing(&self, estate: Option<&Estate>) -> Result<StateSource, RunError> {
        self.state.for_showing(estate).await
    }

    /// The source for a command that plans or changes something.
    ///
    /// # Errors
    /// If the records cannot be read, or Terraform's state has changes that they lack.
    pub async fn for_planning(
        &self,
        estate: Option<&Estate>,
        new_estate: NewEstate,
    ) -> Result<StateSource, RunError> {
        self.state.for_planning(estate, new_estate).await
    }

    /// Declares that the records replace Terraform's state as it is now. Does nothing if that state
    /// cannot be read.
    ///
    /// # Errors
    /// If the records cannot be read or written.
    pub async fn supersede(&self, estate: &Estate) -> Result<(), RunError> {
        self.state.supersede(estate).await
    }

    /// The location and estate of the records next to a state in S3, if there are any and this
    /// identity may read them.
    ///
    /// # Errors
    /// If the bucket cannot be read.
    pub async fn records_in_bucket(&self) -> Result<Option<(String, Estate)>, BackendError> {
        let location =
            Location::next_to_object(&self.backend, &self.workspace.0, &Default::default());
        let Ok(Some(location)) = location else { return Ok(None) };
        let place = location.describe(Path::new(""));
        let resolver = (self.new_resolver)();
        resolver.bucket(&self.backend).await?;
        match resolver.records(&location).await {
            Ok(estate) => Ok(estate.map(|estate| (place, estate))),
            Err(RunError::Estate(EstateError::Store(error))) if error.is_denial() => Ok(None),
            Err(error) => Err(BackendError::Refused { place, problem: error.to_string() }),
        }
    }

    /// An empty in-memory estate.
    ///
    /// # Errors
    /// If the estate's name is not a valid key prefix.
    pub fn scratch_estate(&self) -> Result<Estate, RunError> {
        self.state.scratch_estate()
    }
}
