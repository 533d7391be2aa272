//! Keeps the artifacts of a trial, or of protected estates, apart from those of other runs.

use crate::keys;
use async_trait::async_trait;
use bytes::Bytes;
use records::{ArtifactEntry, ArtifactStore, Key, PutMode, StoreError};
use std::path::Path;
use std::sync::Arc;

pub(crate) const TRIAL_MARK: &str = "trial-";
const DIGEST_LENGTH: usize = 64;

/// Replaces the start of each name that is a digest with a mark. The name keeps its length, which
/// the functions' IAM policies require, and references to the artifact stay the same.
pub struct MarkedArtifacts {
    inner: Arc<dyn ArtifactStore>,
    mark: &'static str,
}

impl MarkedArtifacts {
    /// Lets a trial delete its artifacts. Runs with the same output would share them otherwise.
    pub fn for_trial(inner: Arc<dyn ArtifactStore>) -> MarkedArtifacts {
        MarkedArtifacts { inner, mark: TRIAL_MARK }
    }

    /// Lets IAM deny the artifacts to the standard workers.
    pub fn for_protected_estate(inner: Arc<dyn ArtifactStore>) -> MarkedArtifacts {
        MarkedArtifacts { inner, mark: keys::PROTECTED_MARK }
    }

    /// `None` if the key stays as it is.
    fn rename(&self, key: &str) -> Option<String> {
        let (folder, name) = key.split_once('/')?;
        let is_digest =
            name.len() == DIGEST_LENGTH && name.bytes().all(|byte| byte.is_ascii_hexdigit());
        // All estates share one download of a commit, which no worker can read.
        let is_download = keys::download(&name).is_ok_and(|download| download.as_str() == key);
        (is_digest && !is_download)
            .then(|| format!("{folder}/{}{}", self.mark, &name[self.mark.len()..]))
    }

    fn marked(&self, key: &Key) -> Result<Key, StoreError> {
        self.rename(key.as_str()).map_or_else(|| Ok(key.clone()), Key::new)
    }
}

#[async_trait]
impl ArtifactStore for MarkedArtifacts {
    async fn put(&self, key: &Key, content: Bytes, mode: PutMode) -> Result<(), StoreError> {
        self.inner.put(&self.marked(key)?, content, mode).await
    }

    async fn put_file(&self, key: &Key, file: &Path, mode: PutMode) -> Result<(), StoreError> {
        self.inner.put_file(&self.marked(key)?, file, mode).await
    }

    async fn get(&self, key: &Key) -> Result<Option<Bytes>, StoreError> {
        let marked = self.marked(key)?;
        match self.inner.get(&marked).await? {
            // The run may be older than its estate's protection. Readers verify the digest.
            None if self.mark == keys::PROTECTED_MARK && marked != *key => {
                self.inner.get(key).await
            }
            content => Ok(content),
        }
    }

    async fn list(&self, prefix: &str) -> Result<Vec<ArtifactEntry>, StoreError> {
        let renamed = self.rename(prefix);
        self.inner.list(renamed.as_deref().unwrap_or(prefix)).await
    }

    async fn delete(&self, key: &Key) -> Result<(), StoreError> {
        self.inner.delete(&self.marked(key)?).await
    }

    fn location(&self) -> String {
        self.inner.location()
    }
}
