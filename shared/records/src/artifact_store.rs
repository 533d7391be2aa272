//! The artifact store, which holds saved plans, source archives and snapshots.

use std::ops::Range;
use std::path::Path;
use std::sync::Arc;

use async_trait::async_trait;
use bytes::Bytes;

use crate::{FileOperation, Key, StoreError};

/// Whether a put may replace an existing artifact.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PutMode {
    /// For immutable artifacts, such as plans and source archives. Putting the same content again
    /// succeeds, so a put whose response was lost can be retried. Different content is refused.
    Create,
    /// For caches that may be lost, such as snapshots. The last write wins.
    Overwrite,
}

/// One entry in a listing of artifacts.
#[derive(Clone, Debug, PartialEq, Eq)]
#[allow(missing_docs, reason = "some names need no comment")]
pub struct ArtifactEntry {
    pub key: Key,
    /// The size of the content in bytes.
    pub size: u64,
}

/// A key-value store whose contents are written whole and have no versions.
///
/// As in [`RecordStore`](crate::RecordStore), a successful put is durable, and a read never mixes
/// two writes. A missing key is not an error, but a missing root is.
#[async_trait]
pub trait ArtifactStore: Send + Sync {
    /// Writes `content` under `key`.
    ///
    /// # Errors
    ///
    /// [`StoreError::AlreadyExists`] if the mode is [`PutMode::Create`] and the key has different
    /// content. Nothing is changed.
    async fn put(&self, key: &Key, content: Bytes, mode: PutMode) -> Result<(), StoreError>;

    /// Writes the content of a file, which must not change until this returns.
    ///
    /// The default reads the whole file, so a store that keeps large artifacts outside memory
    /// should override it.
    ///
    /// # Errors
    ///
    /// As [`ArtifactStore::put`], and [`StoreError::Io`] if the file cannot be read.
    async fn put_file(&self, key: &Key, file: &Path, mode: PutMode) -> Result<(), StoreError> {
        let content = tokio::fs::read(file)
            .await
            .map_err(|error| StoreError::io(FileOperation::Read, file, error))?;
        self.put(key, content.into(), mode).await
    }

    /// Reads an artifact, or returns `None` if it does not exist.
    async fn get(&self, key: &Key) -> Result<Option<Bytes>, StoreError>;

    /// Reads the bytes of an artifact that lie in `range`, or returns `None` if it does not exist.
    /// Two calls may read different contents if the artifact is overwritten between them.
    ///
    /// The default reads the whole content, so a store that keeps large artifacts outside memory
    /// should override it.
    async fn get_range(&self, key: &Key, range: Range<u64>) -> Result<Option<Bytes>, StoreError> {
        Ok(self.get(key).await?.map(|content| slice(&content, range)))
    }

    /// Lists the artifacts whose keys start with `prefix`, sorted bytewise by key.
    async fn list(&self, prefix: &str) -> Result<Vec<ArtifactEntry>, StoreError>;

    /// Removes an artifact. Succeeds if it does not exist.
    async fn delete(&self, key: &Key) -> Result<(), StoreError>;

    /// Where the artifacts are, for messages.
    fn location(&self) -> String;
}

#[async_trait]
impl<S: ArtifactStore + ?Sized> ArtifactStore for Arc<S> {
    async fn put(&self, key: &Key, content: Bytes, mode: PutMode) -> Result<(), StoreError> {
        (**self).put(key, content, mode).await
    }

    async fn put_file(&self, key: &Key, file: &Path, mode: PutMode) -> Result<(), StoreError> {
        (**self).put_file(key, file, mode).await
    }

    async fn get(&self, key: &Key) -> Result<Option<Bytes>, StoreError> {
        (**self).get(key).await
    }

    async fn get_range(&self, key: &Key, range: Range<u64>) -> Result<Option<Bytes>, StoreError> {
        (**self).get_range(key, range).await
    }

    async fn list(&self, prefix: &str) -> Result<Vec<ArtifactEntry>, StoreError> {
        (**self).list(prefix).await
    }

    async fn delete(&self, key: &Key) -> Result<(), StoreError> {
        (**self).delete(key).await
    }

    fn location(&self) -> String {
        (**self).location()
    }
}

/// The bytes of `content` that lie in `range`.
pub(crate) fn slice(content: &Bytes, range: Range<u64>) -> Bytes {
    let end = range.end.min(content.len() as u64);
    content.slice(range.start.min(end) as usize..end as usize)
}
