//! The default stores, in a local directory: `.plumb` next to the configuration.

mod artifacts;
mod batch;
mod change;
mod file_system;
mod locks;
mod names;
mod queue;
mod reading;
mod root;
mod staging;
mod tree;

use std::fs::OpenOptions;
use std::io;
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use async_trait::async_trait;
use bytes::Bytes;

use crate::{BulkRead, Entry, Hold, HoldGuard, Key, Record, RecordStore, StoreError, Version};

pub use artifacts::DirectoryArtifacts;
pub use locks::ProcessLock;

use change::{Condition, Edit};
use names::Kind;
use reading::read_file;
use root::Root;
use tree::Tree;

const FILE_MODE: u32 = 0o600;
const FOLDER_MODE: u32 = 0o700;

/// Whether opening a store may create it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Opening {
    /// The store must exist. Opening it changes nothing on disk.
    Existing,
    /// The store is created if it does not exist.
    Create,
}

/// Records in a directory, shared by any number of processes on one machine.
///
/// ```text
/// layout         what this is; written last when a store is made
/// records/…      one file per record: the key's segments as folders, the last with ".record"
/// artifacts/…    the same for artifacts, with ".artifact"
/// staging/       bodies that are being written
/// lock           locked while names are compared and changed, or listed
/// locks/         one file per process lock that is held
/// ```
///
/// A body's version is the start of its SHA-256. A write goes to `staging/` and is synced, then
/// renamed into place, and then its folder is synced. A crash therefore leaves either the old body
/// or the new one. Any tool can read and copy the files. In a copy made during a write every body
/// is complete, but the bodies may be from different moments. Only the owner has access (files
/// 0600, folders 0700). In key segments, bytes other than `a-z`, `0-9`, `.`, `-`, `_` and `~` are
/// written as `%hh`. A segment whose file name would exceed 255 bytes is refused.
///
/// Clones are the same store, and their concurrent writes share syncs. Operations run on the
/// blocking threads of the caller's Tokio runtime. The directory must be on one file system with
/// advisory locks and atomic renames. Known network file systems are refused.
#[derive(Clone, Debug)]
pub struct DirectoryStore {
    tree: Tree,
}

impl DirectoryStore {
    /// Opens the store whose directory is `root`.
    ///
    /// # Errors
    ///
    /// [`StoreError::RootMissing`] if the store does not exist and `opening` does not create it,
    /// [`StoreError::UnsupportedLayout`] if it has another version's layout, and
    /// [`StoreError::Unsuitable`] if it is on a network file system.
    pub async fn open(root: impl Into<PathBuf>, opening: Opening) -> Result<Self, StoreError> {
        let root = root.into();
        let at = root.clone();
        let root = blocking(&at, move || Root::open(root, opening)).await?;
        Ok(Self { tree: Tree::new(Arc::new(root), Kind::Record) })
    }

    /// Takes the lock `name`, or returns `None` if it is already held, in this process or another.
    ///
    /// The lock is released when the guard is dropped or the process ends, even by `kill -9`.
    /// Taking a transaction's lock therefore proves that no live process is working on that
    /// transaction.
    ///
    /// # Errors
    ///
    /// [`StoreError::InvalidKey`] if the name is too long for a file name, and [`StoreError::Io`].
    pub async fn try_process_lock(&self, name: &Key) -> Result<Option<ProcessLock>, StoreError> {
        let path = self.tree.root().process_locks().join(names::flat_name(name)?);
        let tree = self.tree.clone();
        self.blocking(move || {
            ProcessLock::try_take(path).map_err(|error| tree.root().or_missing(error))
        })
        .await
    }

    async fn write(
        &self,
        key: &Key,
        body: Bytes,
        expected: &Version,
    ) -> Result<Version, StoreError> {
        let version = Version::from_body(&body);
        self.tree.change(key, Edit::Write(body), Condition::Version(expected.clone())).await?;
        Ok(version)
    }

    async fn blocking<T: Send + 'static>(
        &self,
        work: impl FnOnce() -> Result<T, StoreError> + Send + 'static,
    ) -> Result<T, StoreError> {
        blocking(self.tree.root().path(), work).await
    }
}

#[async_trait]
impl RecordStore for DirectoryStore {
    async fn get(&self, key: &Key) -> Result<Option<Record>, StoreError> {
        let tree = self.tree.clone();
        let key = key.clone();
        self.blocking(move || Ok(tree.read(&key)?.map(record))).await
    }

    async fn put_if_version(
        &self,
        key: &Key,
        body: Bytes,
        expected: &Version,
    ) -> Result<Version, StoreError> {
        self.write(key, body, expected).await
    }

    async fn put_if_absent(&self, key: &Key, body: Bytes) -> Result<Version, StoreError> {
        self.write(key, body, &Version::absent()).await
    }

    async fn delete(&self, key: &Key, expected: &Version) -> Result<(), StoreError> {
        self.tree.change(key, Edit::Remove, Condition::Version(expected.clone())).await
    }

    async fn list(&self, prefix: &str) -> Result<Vec<Entry>, StoreError> {
        self.list_first(prefix, usize::MAX).await
    }

    async fn list_first(&self, prefix: &str, limit: usize) -> Result<Vec<Entry>, StoreError> {
        let tree = self.tree.clone();
        let prefix = prefix.to_owned();
        self.blocking(move || {
            let mut entries = Vec::new();
            for (key, path) in tree.list(&prefix)? {
                if entries.len() == limit {
                    break;
                }
                // Skip files that were deleted after they were listed.
                if let Some(body) = read_file(&path)? {
                    let version = Version::from_body(&body);
                    let size = body.len() as u64;
                    entries.push(Entry { key, version, size });
                }
            }
            Ok(entries)
        })
        .await
    }

    async fn get_all(&self, prefix: &str) -> Result<Vec<(Key, Record)>, StoreError> {
        let tree = self.tree.clone();
        let prefix = prefix.to_owned();
        self.blocking(move || {
            let mut records = Vec::new();
            for (key, path) in tree.list(&prefix)? {
                if let Some(body) = read_file(&path)? {
                    records.push((key, record(body)));
                }
            }
            Ok(records)
        })
        .await
    }

    async fn try_hold(&self, name: &Key) -> Result<Hold, StoreError> {
        Ok(match self.try_process_lock(name).await? {
            Some(lock) => Hold::Held(HoldGuard::new(lock)),
            None => Hold::Taken,
        })
    }

    fn location(&self) -> String {
        self.tree.root().location()
    }

    fn bulk_read(&self) -> BulkRead {
        BulkRead::WithList
    }

    fn max_body_size(&self) -> Option<u64> {
        None
    }
}

fn record(body: Vec<u8>) -> Record {
    Record { version: Version::from_body(&body), body: body.into() }
}

/// Runs blocking file I/O on Tokio's blocking threads.
async fn blocking<T: Send + 'static>(
    root: &Path,
    work: impl FnOnce() -> Result<T, StoreError> + Send + 'static,
) -> Result<T, StoreError> {
    match tokio::task::spawn_blocking(work).await {
        Ok(result) => result,
        Err(failure) => match failure.try_into_panic() {
            Ok(panic) => std::panic::resume_unwind(panic),
            Err(cancelled) => Err(StoreError::Io {
                path: root.to_owned(),
                operation: crate::FileOperation::Read,
                cause: io::Error::other(cancelled),
            }),
        },
    }
}

fn create_file(path: &Path) -> io::Result<()> {
    OpenOptions::new().write(true).create(true).truncate(false).mode(FILE_MODE).open(path).map(drop)
}
