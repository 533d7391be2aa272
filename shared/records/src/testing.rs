//! A store wrapper that lets tests inject lost responses and crashes.

use std::ops::Range;
use std::sync::atomic::{AtomicU64, Ordering};

use async_trait::async_trait;
use bytes::Bytes;

use crate::{
    ArtifactEntry, ArtifactStore, BulkRead, Entry, Hold, Key, Method, PutMode, Record, RecordStore,
    StoreError, Version,
};

/// A write that the wrapped store has finished.
#[derive(Clone, Debug, PartialEq, Eq)]
#[allow(missing_docs, reason = "some names need no comment")]
pub struct Write {
    /// The write's position in order of completion, starting at 1 and without gaps.
    pub number: u64,
    pub method: Method,
    /// The key that was written.
    pub key: Key,
    pub succeeded: bool,
}

/// What happens to a write's response.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Answer {
    /// The writer receives it.
    Deliver,
    /// The writer gets [`StoreError::Unanswered`].
    Lose,
    /// The writer waits forever. The test can then drop it, as if its process had been killed.
    Withhold,
}

/// Wraps a record or artifact store, and calls a function after each write but before the writer
/// sees the result. The function may end the process.
#[derive(Debug)]
pub struct ObservedStore<S, F> {
    inner: S,
    after_write: F,
    writes: AtomicU64,
}

impl<S, F: Fn(&Write) -> Answer + Send + Sync> ObservedStore<S, F> {
    /// Calls `after_write` for each write to `inner`.
    pub fn new(inner: S, after_write: F) -> Self {
        Self { inner, after_write, writes: AtomicU64::new(0) }
    }

    /// The wrapped store. Writes made directly to it are not observed.
    pub fn inner(&self) -> &S {
        &self.inner
    }

    async fn answer<T>(
        &self,
        method: Method,
        key: &Key,
        result: Result<T, StoreError>,
    ) -> Result<T, StoreError> {
        let number = self.writes.fetch_add(1, Ordering::SeqCst) + 1;
        let write = Write { number, method, key: key.clone(), succeeded: result.is_ok() };
        match (self.after_write)(&write) {
            Answer::Deliver => result,
            Answer::Lose => Err(StoreError::Unanswered { key: write.key, source: None }),
            Answer::Withhold => std::future::pending().await,
        }
    }
}

#[async_trait]
impl<S, F> RecordStore for ObservedStore<S, F>
where
    S: RecordStore,
    F: Fn(&Write) -> Answer + Send + Sync,
{
    async fn get(&self, key: &Key) -> Result<Option<Record>, StoreError> {
        self.inner.get(key).await
    }

    async fn put_if_version(
        &self,
        key: &Key,
        body: Bytes,
        expected: &Version,
    ) -> Result<Version, StoreError> {
        let result = self.inner.put_if_version(key, body, expected).await;
        self.answer(Method::PutIfVersion, key, result).await
    }

    async fn put_if_absent(&self, key: &Key, body: Bytes) -> Result<Version, StoreError> {
        let result = self.inner.put_if_absent(key, body).await;
        self.answer(Method::PutIfAbsent, key, result).await
    }

    async fn put_in_parts(
        &self,
        key: &Key,
        body: Bytes,
        expected: &Version,
    ) -> Result<Version, StoreError> {
        let result = self.inner.put_in_parts(key, body, expected).await;
        self.answer(Method::PutIfVersion, key, result).await
    }

    async fn delete(&self, key: &Key, expected: &Version) -> Result<(), StoreError> {
        let result = self.inner.delete(key, expected).await;
        self.answer(Method::Delete, key, result).await
    }

    async fn list(&self, prefix: &str) -> Result<Vec<Entry>, StoreError> {
        self.inner.list(prefix).await
    }

    async fn list_first(&self, prefix: &str, limit: usize) -> Result<Vec<Entry>, StoreError> {
        self.inner.list_first(prefix, limit).await
    }

    async fn get_all(&self, prefix: &str) -> Result<Vec<(Key, Record)>, StoreError> {
        self.inner.get_all(prefix).await
    }

    async fn try_hold(&self, name: &Key) -> Result<Hold, StoreError> {
        self.inner.try_hold(name).await
    }

    fn clock_ahead(&self) -> Option<i64> {
        self.inner.clock_ahead()
    }

    async fn sweep_leftovers(&self, before: i64) -> Result<usize, StoreError> {
        self.inner.sweep_leftovers(before).await
    }

    fn location(&self) -> String {
        self.inner.location()
    }

    fn bulk_read(&self) -> BulkRead {
        self.inner.bulk_read()
    }

    fn max_body_size(&self) -> Option<u64> {
        self.inner.max_body_size()
    }

    fn check_claim_size(&self, key: &Key, body: &[u8]) -> Result<(), StoreError> {
        self.inner.check_claim_size(key, body)
    }
}

#[async_trait]
impl<S, F> ArtifactStore for ObservedStore<S, F>
where
    S: ArtifactStore,
    F: Fn(&Write) -> Answer + Send + Sync,
{
    async fn put(&self, key: &Key, content: Bytes, mode: PutMode) -> Result<(), StoreError> {
        let result = self.inner.put(key, content, mode).await;
        self.answer(Method::Put, key, result).await
    }

    async fn get(&self, key: &Key) -> Result<Option<Bytes>, StoreError> {
        self.inner.get(key).await
    }

    async fn get_range(&self, key: &Key, range: Range<u64>) -> Result<Option<Bytes>, StoreError> {
        self.inner.get_range(key, range).await
    }

    async fn list(&self, prefix: &str) -> Result<Vec<ArtifactEntry>, StoreError> {
        self.inner.list(prefix).await
    }

    async fn delete(&self, key: &Key) -> Result<(), StoreError> {
        let result = self.inner.delete(key).await;
        self.answer(Method::Delete, key, result).await
    }

    fn location(&self) -> String {
        self.inner.location()
    }
}
