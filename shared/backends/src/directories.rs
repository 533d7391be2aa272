//! Opens the stores that are configured as directories.

use async_trait::async_trait;
use records::{
    ArtifactStore, DirectoryArtifacts, DirectoryStore, Opening, RecordStore, StoreError,
};
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// The stores at local paths. A simulation keeps them in memory, and counts their requests.
#[async_trait]
pub trait Directories: Send + Sync {
    async fn records(
        &self,
        path: PathBuf,
        opening: Opening,
    ) -> Result<Arc<dyn RecordStore>, StoreError>;

    async fn artifacts(
        &self,
        path: PathBuf,
        opening: Opening,
    ) -> Result<Arc<dyn ArtifactStore>, StoreError>;

    /// The folder names of the estates in a store.
    async fn estates(&self, path: &Path) -> Vec<String>;
}

pub(crate) struct OnDisk;

#[async_trait]
impl Directories for OnDisk {
    async fn records(
        &self,
        path: PathBuf,
        opening: Opening,
    ) -> Result<Arc<dyn RecordStore>, StoreError> {
        Ok(Arc::new(DirectoryStore::open(path, opening).await?))
    }

    async fn artifacts(
        &self,
        path: PathBuf,
        opening: Opening,
    ) -> Result<Arc<dyn ArtifactStore>, StoreError> {
        Ok(Arc::new(DirectoryArtifacts::open(path, opening).await?))
    }

    async fn estates(&self, path: &Path) -> Vec<String> {
        estates_in(path)
    }
}

/// The folder names of the estates in a directory store. A folder that cannot be read holds none
/// that could be copied.
pub fn estates_in(store: &Path) -> Vec<String> {
    let estates = std::fs::read_dir(store.join("records"))
        .into_iter()
        .flatten()
        .flatten()
        .filter(|folder| folder.path().join("estate.record").is_file());
    estates.map(|folder| folder.file_name().to_string_lossy().into_owned()).collect()
}
