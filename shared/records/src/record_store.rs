//! The record store, which holds small bodies and writes them conditionally.

use std::any::Any;
use std::fmt;
use std::sync::Arc;

use async_trait::async_trait;
use bytes::Bytes;

use crate::{Key, StoreError, Version};

/// A body and the version it was read at.
#[derive(Clone, PartialEq, Eq)]
pub struct Record {
    /// What was written, byte for byte.
    pub body: Bytes,
    /// The version that a conditional write must expect in order to replace this body.
    pub version: Version,
}

/// Omits the body, which may hold secrets.
impl fmt::Debug for Record {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Record")
            .field("size", &self.body.len())
            .field("version", &self.version)
            .finish()
    }
}

/// One entry in a listing of records.
#[derive(Clone, Debug, PartialEq, Eq)]
#[allow(missing_docs, reason = "some names need no comment")]
pub struct Entry {
    pub key: Key,
    /// Its version at the time of listing, the same token as [`Record::version`].
    pub version: Version,
    /// The size of the body in bytes.
    pub size: u64,
}

/// The cost of reading many bodies, which determines whether caching them is worthwhile.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum BulkRead {
    /// [`RecordStore::get_all`] costs about as much as [`RecordStore::list`].
    WithList,
    /// [`RecordStore::get_all`] costs a list and one request for every body.
    OneByOne,
}

/// The result of trying to take a lock that is released when this process ends.
#[derive(Debug)]
pub enum Hold {
    /// This process has the lock exclusively, until the guard is dropped or the process ends in any
    /// way.
    Held(HoldGuard),
    /// A live process already holds the lock.
    Taken,
    /// The store has no such locks, so callers must use leases instead.
    NotOffered,
}

/// Releases a [`Hold`] when it is dropped.
pub struct HoldGuard {
    _guard: Box<dyn Any + Send + Sync>,
}

impl HoldGuard {
    /// Wraps `guard`, a value that releases the lock when it is dropped.
    pub fn new(guard: impl Any + Send + Sync) -> Self {
        Self { _guard: Box::new(guard) }
    }
}

impl fmt::Debug for HoldGuard {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("HoldGuard")
    }
}

/// A key-value store that changes only by compare-and-swap.
///
/// Every implementation makes these guarantees, which [`conformance`](crate::conformance) checks:
///
/// - A write that succeeds is durable, and every read that starts after it sees it or a later one.
/// - A conditional write compares and writes atomically. Of several writers that expect the same
///   version, at most one succeeds, even across processes and machines.
/// - A read returns one writer's complete body, even if a writer was killed.
/// - A missing key is not an error. A missing root (directory, bucket, namespace) is
///   [`StoreError::RootMissing`].
///
/// Bodies are assumed to be unique. If a write finds an unexpected version whose body equals its
/// own, the store may treat that as an earlier attempt whose response was lost, and succeed.
///
/// After an error for which [`StoreError::leaves_doubt`] is true, the write may have succeeded, so
/// the writer must read the key back and compare. The same applies if a write's future is dropped.
#[async_trait]
pub trait RecordStore: Send + Sync {
    /// Reads one record, or returns `None` if the key does not exist.
    async fn get(&self, key: &Key) -> Result<Option<Record>, StoreError>;

    /// Writes a body if the key still has the version `expected`, and returns the new version.
    /// Expecting the absent version is the same as [`put_if_absent`](Self::put_if_absent).
    ///
    /// # Errors
    ///
    /// [`StoreError::Conflict`] if the version differs. Nothing is changed.
    async fn put_if_version(
        &self,
        key: &Key,
        body: Bytes,
        expected: &Version,
    ) -> Result<Version, StoreError>;

    /// Writes a body if the key does not exist, and returns its version.
    ///
    /// # Errors
    ///
    /// [`StoreError::Conflict`] if the key exists. Nothing is changed.
    async fn put_if_absent(&self, key: &Key, body: Bytes) -> Result<Version, StoreError>;

    /// Like [`put_if_version`](Self::put_if_version), but for the result of a change that was
    /// already made, which must not be lost. A store with a size limit splits an oversized body
    /// into parts if it can, and readers still see one body. Use this for nothing else:
    /// [`check_claim_size`](Self::check_claim_size) refuses oversized records before a change
    /// begins.
    ///
    /// # Errors
    ///
    /// The same as for [`put_if_version`](Self::put_if_version), and [`StoreError::TooLarge`] if
    /// the body cannot be stored even in parts.
    async fn put_in_parts(
        &self,
        key: &Key,
        body: Bytes,
        expected: &Version,
    ) -> Result<Version, StoreError> {
        self.put_if_version(key, body, expected).await
    }

    /// Removes a record if it still has the version `expected`. If the key does not exist,
    /// expecting the absent version succeeds and any other version conflicts.
    ///
    /// # Errors
    ///
    /// [`StoreError::Conflict`] if the version differs. Nothing is changed.
    async fn delete(&self, key: &Key, expected: &Version) -> Result<(), StoreError>;

    /// Lists the records whose keys start with `prefix`, sorted bytewise by key.
    ///
    /// The prefix is plain text and may end within a segment: `r/i/ab` matches `r/i/abc`. A prefix
    /// that no valid key can have matches nothing. Records that exist throughout the call are
    /// listed; those created or deleted during it may or may not be.
    async fn list(&self, prefix: &str) -> Result<Vec<Entry>, StoreError>;

    /// The first `limit` entries that [`list`](Self::list) would return. The directory and S3
    /// stores do not read the rest.
    async fn list_first(&self, prefix: &str, limit: usize) -> Result<Vec<Entry>, StoreError> {
        let mut entries = self.list(prefix).await?;
        entries.truncate(limit);
        Ok(entries)
    }

    /// Reads every record that [`list`](Self::list) would return, in the same order. The result is
    /// complete or an error, never partial.
    async fn get_all(&self, prefix: &str) -> Result<Vec<(Key, Record)>, StoreError>;

    /// Tries to take a named lock that is released when this process ends, if the store has such
    /// locks.
    async fn try_hold(&self, _name: &Key) -> Result<Hold, StoreError> {
        Ok(Hold::NotOffered)
    }

    /// How many seconds the store's clock was ahead of this machine's at its last response,
    /// accurate to a second plus that response's latency. Returns `None` if the store has no clock
    /// of its own or has not responded yet. Leases are safe only if the clocks agree.
    fn clock_ahead(&self) -> Option<i64> {
        None
    }

    /// Removes data that interrupted writes left behind and that no record refers to. Considers
    /// only data that this store's listings have seen, and that was created earlier than `before`,
    /// in seconds since the Unix epoch. Removes at most 100 items, and returns how many it removed.
    ///
    /// # Errors
    ///
    /// Fails if a removal does. A later listing finds the remaining items again.
    async fn sweep_leftovers(&self, _before: i64) -> Result<usize, StoreError> {
        Ok(0)
    }

    /// Where the records are, for messages: `.plumb`, `s3://bucket/prefix`.
    fn location(&self) -> String;

    /// The cost of [`get_all`](Self::get_all) compared with [`list`](Self::list).
    fn bulk_read(&self) -> BulkRead;

    /// The maximum size of a body in bytes, or `None` if only the disk limits it. Larger bodies are
    /// refused with [`StoreError::TooLarge`].
    fn max_body_size(&self) -> Option<u64>;

    /// Checks that a record is small enough for an apply to start changing its resource. `body`
    /// includes the transaction's claim on the record, and must leave a quarter of the store's
    /// limit free for the resulting state.
    ///
    /// # Errors
    ///
    /// [`StoreError::TooLarge`] if it does not.
    fn check_claim_size(&self, key: &Key, body: &[u8]) -> Result<(), StoreError> {
        let size = body.len() as u64;
        match self.max_body_size().map(|limit| limit / 4 * 3) {
            Some(limit) if size > limit => {
                Err(StoreError::TooLarge { key: key.clone(), size, limit })
            }
            _ => Ok(()),
        }
    }
}

#[async_trait]
impl<S: RecordStore + ?Sized> RecordStore for Arc<S> {
    async fn get(&self, key: &Key) -> Result<Option<Record>, StoreError> {
        (**self).get(key).await
    }

    async fn put_if_version(
        &self,
        key: &Key,
        body: Bytes,
        expected: &Version,
    ) -> Result<Version, StoreError> {
        (**self).put_if_version(key, body, expected).await
    }

    async fn put_if_absent(&self, key: &Key, body: Bytes) -> Result<Version, StoreError> {
        (**self).put_if_absent(key, body).await
    }

    async fn put_in_parts(
        &self,
        key: &Key,
        body: Bytes,
        expected: &Version,
    ) -> Result<Version, StoreError> {
        (**self).put_in_parts(key, body, expected).await
    }

    async fn delete(&self, key: &Key, expected: &Version) -> Result<(), StoreError> {
        (**self).delete(key, expected).await
    }

    async fn list(&self, prefix: &str) -> Result<Vec<Entry>, StoreError> {
        (**self).list(prefix).await
    }

    async fn list_first(&self, prefix: &str, limit: usize) -> Result<Vec<Entry>, StoreError> {
        (**self).list_first(prefix, limit).await
    }

    async fn get_all(&self, prefix: &str) -> Result<Vec<(Key, Record)>, StoreError> {
        (**self).get_all(prefix).await
    }

    async fn try_hold(&self, name: &Key) -> Result<Hold, StoreError> {
        (**self).try_hold(name).await
    }

    fn clock_ahead(&self) -> Option<i64> {
        (**self).clock_ahead()
    }

    async fn sweep_leftovers(&self, before: i64) -> Result<usize, StoreError> {
        (**self).sweep_leftovers(before).await
    }

    fn location(&self) -> String {
        (**self).location()
    }

    fn bulk_read(&self) -> BulkRead {
        (**self).bulk_read()
    }

    fn max_body_size(&self) -> Option<u64> {
        (**self).max_body_size()
    }

    fn check_claim_size(&self, key: &Key, body: &[u8]) -> Result<(), StoreError> {
        (**self).check_claim_size(key, body)
    }
}
