//! A store wrapper that logs and counts calls.

use std::fmt;
use std::ops::Range;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use async_trait::async_trait;
use bytes::Bytes;

use crate::method::Method;
use crate::{
    ArtifactEntry, ArtifactStore, BulkRead, Entry, Hold, Key, PutMode, Record, RecordStore,
    StoreError, Version,
};

/// One call to a store.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Call {
    /// The method that was called.
    pub method: Method,
    /// The key, or the prefix for a call that covers many keys.
    pub target: Arc<str>,
}

/// How often each method was called, whether it succeeded or not.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Counts {
    calls: [u64; Method::ALL.len()],
}

impl Counts {
    /// The number of calls of one method.
    #[must_use]
    pub fn of(&self, method: Method) -> u64 {
        self.calls.get(method as usize).copied().unwrap_or_default()
    }

    fn from_calls(calls: &[Call]) -> Self {
        let mut counts = Self::default();
        for call in calls {
            if let Some(count) = counts.calls.get_mut(call.method as usize) {
                *count += 1;
            }
        }
        counts
    }

    /// The total number of calls.
    #[must_use]
    pub fn total(&self) -> u64 {
        self.calls.iter().sum()
    }

    /// The number of calls that change the store.
    #[must_use]
    pub fn writes(&self) -> u64 {
        self.iter().filter(|(method, _)| method.is_write()).map(|(_, calls)| calls).sum()
    }

    /// Every method with its number of calls, in the order of [`Method::ALL`].
    pub fn iter(&self) -> impl Iterator<Item = (Method, u64)> + '_ {
        Method::ALL.into_iter().zip(self.calls)
    }
}

/// Lists the methods that were called, as in `get 3, list 1`.
impl fmt::Display for Counts {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let called: Vec<_> = self
            .iter()
            .filter(|(_, calls)| *calls > 0)
            .map(|(method, calls)| format!("{method} {calls}"))
            .collect();
        f.write_str(if called.is_empty() { "none" } else { "" })?;
        f.write_str(&called.join(", "))
    }
}

/// Wraps a record or artifact store and logs every call.
///
/// The log grows until [`reset`](Self::reset), so use this only for tests and measurements.
#[derive(Debug, Default)]
pub struct CountingStore<S> {
    inner: S,
    calls: Mutex<Vec<Call>>,
}

impl<S> CountingStore<S> {
    /// Counts the calls of `inner`.
    pub fn new(inner: S) -> Self {
        Self { inner, calls: Mutex::default() }
    }

    /// The wrapped store. Calls made directly on it are not counted.
    pub fn inner(&self) -> &S {
        &self.inner
    }

    /// Counts the calls since creation or the last [`reset`](Self::reset).
    #[must_use]
    pub fn counts(&self) -> Counts {
        Counts::from_calls(&self.locked())
    }

    /// Returns the calls since creation or the last [`reset`](Self::reset), in the order in which
    /// they started.
    #[must_use]
    pub fn calls(&self) -> Vec<Call> {
        self.locked().clone()
    }

    /// Clears the log and returns the counts that it held.
    pub fn reset(&self) -> Counts {
        Counts::from_calls(&std::mem::take(&mut *self.locked()))
    }

    fn locked(&self) -> MutexGuard<'_, Vec<Call>> {
        self.calls.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn count(&self, method: Method, target: &str) -> &S {
        self.locked().push(Call { method, target: target.into() });
        &self.inner
    }
}

#[async_trait]
impl<S: RecordStore> RecordStore for CountingStore<S> {
    async fn get(&self, key: &Key) -> Result<Option<Record>, StoreError> {
        self.count(Method::Get, key.as_str()).get(key).await
    }

    async fn put_if_version(
        &self,
        key: &Key,
        body: Bytes,
        expected: &Version,
    ) -> Result<Version, StoreError> {
        let store = self.count(Method::PutIfVersion, key.as_str());
        store.put_if_version(key, body, expected).await
    }

    /// Counted as `put_if_version`.
    async fn put_in_parts(
        &self,
        key: &Key,
        body: Bytes,
        expected: &Version,
    ) -> Result<Version, StoreError> {
        let store = self.count(Method::PutIfVersion, key.as_str());
        store.put_in_parts(key, body, expected).await
    }

    async fn put_if_absent(&self, key: &Key, body: Bytes) -> Result<Version, StoreError> {
        self.count(Method::PutIfAbsent, key.as_str()).put_if_absent(key, body).await
    }

    async fn delete(&self, key: &Key, expected: &Version) -> Result<(), StoreError> {
        self.count(Method::Delete, key.as_str()).delete(key, expected).await
    }

    async fn list(&self, prefix: &str) -> Result<Vec<Entry>, StoreError> {
        self.count(Method::List, prefix).list(prefix).await
    }

    async fn list_first(&self, prefix: &str, limit: usize) -> Result<Vec<Entry>, StoreError> {
        self.count(Method::List, prefix).list_first(prefix, limit).await
    }

    async fn get_all(&self, prefix: &str) -> Result<Vec<(Key, Record)>, StoreError> {
        self.count(Method::GetAll, prefix).get_all(prefix).await
    }

    async fn try_hold(&self, name: &Key) -> Result<Hold, StoreError> {
        self.inner.try_hold(name).await
    }

    fn clock_ahead(&self) -> Option<i64> {
        self.inner.clock_ahead()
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

    async fn sweep_leftovers(&self, before: i64) -> Result<usize, StoreError> {
        self.inner.sweep_leftovers(before).await
    }
}

#[async_trait]
impl<S: ArtifactStore> ArtifactStore for CountingStore<S> {
    async fn put(&self, key: &Key, content: Bytes, mode: PutMode) -> Result<(), StoreError> {
        self.count(Method::Put, key.as_str()).put(key, content, mode).await
    }

    async fn get(&self, key: &Key) -> Result<Option<Bytes>, StoreError> {
        self.count(Method::Get, key.as_str()).get(key).await
    }

    async fn get_range(&self, key: &Key, range: Range<u64>) -> Result<Option<Bytes>, StoreError> {
        self.count(Method::Get, key.as_str()).get_range(key, range).await
    }

    async fn list(&self, prefix: &str) -> Result<Vec<ArtifactEntry>, StoreError> {
        self.count(Method::List, prefix).list(prefix).await
    }

    async fn delete(&self, key: &Key) -> Result<(), StoreError> {
        self.count(Method::Delete, key.as_str()).delete(key).await
    }

    fn location(&self) -> String {
        self.inner.location()
    }
}
