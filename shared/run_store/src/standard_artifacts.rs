//! Hides the artifacts of protected estates from the steps of a standard estate.

use crate::keys;
use async_trait::async_trait;
use bytes::Bytes;
use records::{ArtifactEntry, ArtifactStore, Key, PutMode, StoreError};
use run_model::protection::ProtectedEstates;
use std::path::Path;
use std::sync::Arc;

/// Reads a protected estate's artifact as absent. IAM allows `api` and `report` the artifacts of
/// both sets, and they follow references that a standard worker has written.
pub struct StandardArtifacts {
    inner: Arc<dyn ArtifactStore>,
    protected: ProtectedEstates,
}

impl StandardArtifacts {
    pub fn new(inner: Arc<dyn ArtifactStore>, protected: ProtectedEstates) -> StandardArtifacts {
        StandardArtifacts { inner, protected }
    }

    fn is_protected(&self, key: &Key) -> bool {
        key.as_str().split_once('/').is_some_and(|(folder, name)| {
            name.starts_with(keys::PROTECTED_MARK) || self.protected.contains_folder(folder)
        })
    }
}

#[async_trait]
impl ArtifactStore for StandardArtifacts {
    async fn put(&self, key: &Key, content: Bytes, mode: PutMode) -> Result<(), StoreError> {
        self.inner.put(key, content, mode).await
    }

    async fn put_file(&self, key: &Key, file: &Path, mode: PutMode) -> Result<(), StoreError> {
        self.inner.put_file(key, file, mode).await
    }

    async fn get(&self, key: &Key) -> Result<Option<Bytes>, StoreError> {
        if self.is_protected(key) { Ok(None) } else { self.inner.get(key).await }
    }

    async fn list(&self, prefix: &str) -> Result<Vec<ArtifactEntry>, StoreError> {
        self.inner.list(prefix).await
    }

    async fn delete(&self, key: &Key) -> Result<(), StoreError> {
        self.inner.delete(key).await
    }

    fn location(&self) -> String {
        self.inner.location()
    }
}
