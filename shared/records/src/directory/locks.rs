//! Advisory locks that are released when their process ends.
//!
//! The locks belong to open files (`flock`), so two holders in one process exclude each other just
//! as two processes do. The operating system releases them however the process ends.

use std::fs::{File, OpenOptions, TryLockError};
use std::io;
use std::os::unix::fs::{MetadataExt, OpenOptionsExt};
use std::path::{Path, PathBuf};

use super::FILE_MODE;
use crate::StoreError;
use crate::error::FileOperation;

/// The store-wide lock, held while files are checked and then renamed or removed, and while they
/// are listed.
///
/// Its file is created with the store and never removed, because a lock on a removed file would not
/// exclude later processes.
#[derive(Debug)]
pub(super) struct NamesLock {
    _file: File,
}

impl NamesLock {
    /// Locks for a change. Returns `None` if the lock file, and therefore the store, is missing.
    pub(super) fn exclusive(path: &Path) -> Result<Option<Self>, StoreError> {
        Self::take(path, File::lock)
    }

    /// Locks for a listing. Several listings can hold the lock at once.
    pub(super) fn shared(path: &Path) -> Result<Option<Self>, StoreError> {
        Self::take(path, File::lock_shared)
    }

    fn take(path: &Path, lock: fn(&File) -> io::Result<()>) -> Result<Option<Self>, StoreError> {
        let refused = |source| StoreError::io(FileOperation::Lock, path, source);
        // Open read-only, so that a user without write access can still list the store.
        let file = match File::open(path) {
            Ok(file) => file,
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
            Err(error) => return Err(refused(error)),
        };
        loop {
            match lock(&file) {
                Ok(()) => return Ok(Some(Self { _file: file })),
                Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
                Err(error) => return Err(refused(error)),
            }
        }
    }
}

/// A named lock that is released when it is dropped or its process ends in any way.
///
/// Taken with [`DirectoryStore::try_process_lock`](super::DirectoryStore::try_process_lock).
#[derive(Debug)]
pub struct ProcessLock {
    file: File,
    path: PathBuf,
}

impl ProcessLock {
    /// Takes the lock, or returns `None` if it is already held.
    pub(super) fn try_take(path: PathBuf) -> Result<Option<Self>, StoreError> {
        let refused = |source| StoreError::io(FileOperation::Lock, &path, source);
        loop {
            let file = OpenOptions::new()
                .read(true)
                .write(true)
                .create(true)
                .truncate(false)
                .mode(FILE_MODE)
                .open(&path)
                .map_err(refused)?;
            match file.try_lock() {
                Ok(()) => {}
                Err(TryLockError::WouldBlock) => return Ok(None),
                Err(TryLockError::Error(error)) if error.kind() == io::ErrorKind::Interrupted => {
                    continue;
                }
                Err(TryLockError::Error(error)) => return Err(refused(error)),
            }
            // The previous holder may have removed the file after we opened it. The next process
            // would then lock a different file than ours, so start again.
            if is_at(&file, &path).map_err(refused)? {
                return Ok(Some(Self { file, path }));
            }
        }
    }
}

impl Drop for ProcessLock {
    fn drop(&mut self) {
        // Remove the file while still holding the lock, so that it cannot be another holder's. If
        // that fails, the next holder just reuses the empty file.
        if is_at(&self.file, &self.path).unwrap_or(false) {
            let _ = std::fs::remove_file(&self.path);
        }
    }
}

fn is_at(file: &File, path: &Path) -> io::Result<bool> {
    let held = file.metadata()?;
    match std::fs::metadata(path) {
        Ok(at_path) => Ok((at_path.dev(), at_path.ino()) == (held.dev(), held.ino())),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(false),
        Err(error) => Err(error),
    }
}
