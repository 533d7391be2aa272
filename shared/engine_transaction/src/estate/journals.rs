//! Stores journals. Each describes an apply attempt or a user's decision, and is written once.

use super::snapshot::Part;
use super::{Estate, Swapped, swap};
use bytes::Bytes;
use futures::stream::{self, StreamExt, TryStreamExt};
use records::{ArtifactStore, Key, PutMode, StoreError, Version};
use std::sync::Arc;

/// How many journals are read at once.
const PARALLELISM: usize = 16;

/// Where journals are kept.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Journals {
    /// In the record store, with the estate's records.
    #[default]
    Records,
    /// In the artifact store, with plans and source archives.
    Artifacts,
}

impl Estate {
    fn beside(&self) -> Option<&Arc<dyn ArtifactStore>> {
        if self.journals == Journals::Artifacts { self.artifacts.as_ref() } else { None }
    }

    /// Writes a journal unless its key exists. Returns whether it was written.
    pub(crate) async fn put_journal(&self, key: &Key, body: Bytes) -> Result<bool, StoreError> {
        match self.beside() {
            None => {
                let swapped = swap(&*self.store, key, body, &Version::absent()).await?;
                Ok(matches!(swapped, Swapped::Written(_)))
            }
            Some(artifacts) => match artifacts.put(key, body, PutMode::Create).await {
                Ok(()) => Ok(true),
                Err(StoreError::AlreadyExists { .. }) => Ok(false),
                Err(error) => Err(error),
            },
        }
    }

    /// All journals. Older ones may be in the record store even if new ones go to the artifact
    /// store.
    pub(super) async fn journals(&self) -> Result<Vec<(Key, Bytes)>, StoreError> {
        let records = self.bodies(Part::Journals).await?.records.into_iter();
        let mut journals = self.artifact_journals().await?;
        journals.extend(records.map(|(key, record)| (key, record.body)));
        Ok(journals)
    }

    /// The journals in the artifact store.
    pub(super) async fn artifact_journals(&self) -> Result<Vec<(Key, Bytes)>, StoreError> {
        let Some(artifacts) = self.beside() else { return Ok(Vec::new()) };
        let entries = artifacts.list(&self.keys.journals()).await?;
        let read = stream::iter(entries).map(|entry| async move {
            let body = artifacts.get(&entry.key).await?;
            // Skip journals that have expired since they were listed.
            Ok::<_, StoreError>(body.map(|body| (entry.key, body)))
        });
        let read: Vec<_> = read.buffered(PARALLELISM).try_collect().await?;
        Ok(read.into_iter().flatten().collect())
    }
}
