//! Keeps the artifacts of `plumb doctor -trial` apart from those of estates.

use async_trait::async_trait;
use bytes::Bytes;
use records::{ArtifactEntry, ArtifactStore, Key, PutMode, StoreError};
use std::path::Path;
use std::sync::Arc;

/// Replaces the start of a digest in an artifact's name. The name keeps its length, which the functions' IAM policies
/// require.
pub(super) const MARK: &str = "trial-";
const DIGEST_LENGTH: usize = 64;

/// Gives a trial's artifacts their own names. Runs with the same output share an artifact that is stored by digest, so
/// a trial could not delete it otherwise.
pub struct TrialArtifacts(pub Arc<dyn ArtifactStore>);

fn marked(key: &Key) -> Result<Key, StoreError> {
    let is_digest =
        |name: &str| name.len() == DIGEST_LENGTH && name.bytes().all(|it| it.is_ascii_hexdigit());
    match key.as_str().split_once('/') {
        Some((folder, name)) if is_digest(name) => {
            Key::new(format!("{folder}/{MARK}{}", &name[MARK.len()..]))
        }
        _ => Ok(key.clone()),
    }
}

#[async_trait]
impl ArtifactStore for TrialArtifacts {
    async fn put(&self, key: &Key, content: Bytes, mode: PutMode) -> Result<(), StoreError> {
        self.0.put(&marked(key)?, content, mode).await
    }

    async fn put_file(&self, key: &Key, file: &Path, mode: PutMode) -> Result<(), StoreError> {
        self.0.put_file(&marked(key)?, file, mode).await
    }

    async fn get(&self, key: &Key) -> Result<Option<Bytes>, StoreError> {
        self.0.get(&marked(key)?).await
    }

    async fn list(&self, prefix: &str) -> Result<Vec<ArtifactEntry>, StoreError> {
        self.0.list(prefix).await
    }

    async fn delete(&self, key: &Key) -> Result<(), StoreError> {
        self.0.delete(&marked(key)?).await
    }

    fn location(&self) -> String {
        self.0.location()
    }
}
