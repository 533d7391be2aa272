//! The grant and the source archive of a [trial](run_model::trial).

use super::function::{FunctionEnvironment, FunctionEnvironmentError};
use bytes::Bytes;
use modules::bundle::{Bounds, BundleFiles};
use project_settings::StoreTable;
use run_model::trial::{FILES, Grant};
use run_store::artifact::ArtifactError;

impl FunctionEnvironment {
    pub async fn trial_grant(&self) -> Result<Option<Grant>, FunctionEnvironmentError> {
        let settings = self.deployment_stores(&self.project()?).settings().await?;
        Ok(run_store::trial::grant(&*settings).await.map_err(ArtifactError::from)?)
    }

    /// Whether estates keep their records in a cluster. A trial does not.
    pub fn has_records_in_cluster(&self) -> bool {
        self.project().is_ok_and(|project| matches!(project.store, StoreTable::Kubernetes(_)))
    }
}

/// The built-in estate, packed like an upload.
pub fn source_archive() -> Result<Bytes, FunctionEnvironmentError> {
    let files = FILES.map(|(path, text)| (path.to_owned(), Bytes::from(text)));
    Ok(BundleFiles::from_entries(files, Bounds::default())?.to_archive()?)
}
