//! Artifacts in a bucket.

use std::collections::BTreeMap;
use std::ops::Range;
use std::path::Path;

use async_trait::async_trait;
use bytes::Bytes;

use super::answer::Meaning;
use super::connection::S3Connection;
use super::objects::{Condition, Objects};
use super::payload::Payload;
use super::{probing, refused_write, settling};
use crate::{ArtifactEntry, ArtifactStore, FileOperation, Key, PutMode, StoreError};

/// Artifacts in a bucket, one object each. Clones are the same store.
///
/// Records and artifacts need different prefixes or buckets: artifacts expire, records must not.
#[derive(Clone, Debug)]
pub struct S3Artifacts {
    objects: Objects,
}

impl S3Artifacts {
    /// Creates a store under the connection's prefix. No request is sent.
    ///
    /// # Errors
    ///
    /// [`StoreError::Unsuitable`] if S3 would reject the tags in the connection's settings.
    pub fn new(connection: S3Connection) -> Result<Self, StoreError> {
        Self::with_tags(connection, BTreeMap::new())
    }

    /// Creates a store that sets `tags` on every object. Tags in the connection's settings take
    /// precedence.
    ///
    /// # Errors
    ///
    /// [`StoreError::Unsuitable`] if S3 would reject the tags.
    pub fn with_tags(
        connection: S3Connection,
        tags: BTreeMap<String, String>,
    ) -> Result<Self, StoreError> {
        Ok(Self { objects: Objects::new(connection, tags)? })
    }

    /// The store's connection.
    #[must_use]
    pub fn connection(&self) -> &S3Connection {
        &self.objects.connection
    }

    async fn write(
        &self,
        key: &Key,
        content: Payload<'_>,
        mode: PutMode,
    ) -> Result<(), StoreError> {
        let written = match mode {
            PutMode::Overwrite => self.overwrite(key, content).await,
            PutMode::Create => self.create(key, content).await,
        };
        match written {
            Ok(()) => Ok(()),
            Err(error) => Err(refused_write::explain(self.connection(), key, error).await),
        }
    }

    async fn create(&self, key: &Key, content: Payload<'_>) -> Result<(), StoreError> {
        probing::require_conditional_writes(&self.objects).await?;
        match settling::put(&self.objects, key, content, &Condition::Absent).await {
            Ok(_) => Ok(()),
            Err(StoreError::Conflict { key, .. }) => Err(StoreError::AlreadyExists { key }),
            Err(other) => Err(other),
        }
    }

    /// Writes unconditionally. Retrying is safe, because the last write wins anyway.
    async fn overwrite(&self, key: &Key, content: Payload<'_>) -> Result<(), StoreError> {
        let name = self.objects.name(key)?;
        let mut retries = self.objects.retries();
        loop {
            let Err(failure) = self.objects.put_once(&name, content, None).await else {
                return Ok(());
            };
            if !retries.again(failure.meaning, &failure).await {
                return Err(self.objects.error("PutObject", Some(key), true, failure));
            }
        }
    }
}

#[async_trait]
impl ArtifactStore for S3Artifacts {
    async fn put(&self, key: &Key, content: Bytes, mode: PutMode) -> Result<(), StoreError> {
        self.write(key, Payload::Memory(&content), mode).await
    }

    /// Sends the file in one request, which limits it to 5 GB.
    async fn put_file(&self, key: &Key, file: &Path, mode: PutMode) -> Result<(), StoreError> {
        let size = tokio::fs::metadata(file)
            .await
            .map_err(|error| StoreError::io(FileOperation::Read, file, error))?
            .len();
        self.write(key, Payload::File { path: file, size }, mode).await
    }

    async fn get(&self, key: &Key) -> Result<Option<Bytes>, StoreError> {
        Ok(self.objects.get(key).await?.map(|object| object.body))
    }

    async fn get_range(&self, key: &Key, range: Range<u64>) -> Result<Option<Bytes>, StoreError> {
        self.objects.get_range(key, range).await
    }

    async fn list(&self, prefix: &str) -> Result<Vec<ArtifactEntry>, StoreError> {
        let listed = self.objects.list(prefix).await?.into_iter();
        Ok(listed.map(|object| ArtifactEntry { key: object.key, size: object.size }).collect())
    }

    async fn delete(&self, key: &Key) -> Result<(), StoreError> {
        let name = self.objects.name(key)?;
        let mut retries = self.objects.retries();
        loop {
            let failure = match self.objects.delete_once(&name, None).await {
                Ok(()) => return Ok(()),
                Err(failure) if failure.meaning == Meaning::NoSuchKey => return Ok(()),
                Err(failure) => failure,
            };
            if !retries.again(failure.meaning, &failure).await {
                return Err(self.objects.error("DeleteObject", Some(key), true, failure));
            }
        }
    }

    fn location(&self) -> String {
        self.objects.connection.location()
    }
}
