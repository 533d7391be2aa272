//! Staged files, which are written completely before they get their final name.
//!
//! They have their own folder on the store's file system. Listings therefore never see them, and
//! the leftovers of killed processes can be found without walking the store. Each file is locked
//! while in use, so one that can be locked has been abandoned.

use std::fs::{self, File, OpenOptions};
use std::io::{self, Write as _};
use std::os::unix::fs::{MetadataExt, OpenOptionsExt};
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU64, Ordering};

use super::FILE_MODE;
use crate::StoreError;
use crate::error::FileOperation;

/// A file that does not have its final name yet. It is removed on drop unless it has been placed.
#[derive(Debug)]
pub(super) struct Staged {
    // Holds the lock that stops other processes from cleaning up the file.
    file: File,
    path: PathBuf,
    placed: bool,
}

impl Staged {
    /// Writes a body, without syncing it. The error kind `NotFound` means that the folder is
    /// missing.
    pub(super) fn write(folder: &Path, body: &[u8]) -> Result<Self, StoreError> {
        let mut staged = Self::create(folder)?;
        let failed = |source| StoreError::io(FileOperation::Write, &staged.path, source);
        staged.file.write_all(body).map_err(failed)?;
        Ok(staged)
    }

    /// Hints that the body should go to disk now. Files that are then synced one after another
    /// share their metadata writes.
    pub(super) fn start_writeback(&self) {
        operating_system::start_writeback(&self.file);
    }

    /// Makes the body durable. This must precede [`Self::place`].
    pub(super) fn sync(&self) -> Result<(), StoreError> {
        operating_system::make_durable(&self.file)
            .map_err(|error| StoreError::io(FileOperation::Sync, &self.path, error))
    }

    fn create(folder: &Path) -> Result<Self, StoreError> {
        static NUMBER: AtomicU64 = AtomicU64::new(0);
        loop {
            // Processes in different containers can share the store and have the same id. On a
            // collision, try the next number.
            let number = NUMBER.fetch_add(1, Ordering::Relaxed);
            let path = folder.join(format!("{}-{number}", std::process::id()));
            let opened =
                OpenOptions::new().write(true).create_new(true).mode(FILE_MODE).open(&path);
            let file = match opened {
                Ok(file) => file,
                Err(error) if error.kind() == io::ErrorKind::AlreadyExists => continue,
                Err(error) => return Err(StoreError::io(FileOperation::Write, &path, error)),
            };
            // Another process may have cleaned up the file as abandoned before it was locked.
            let kept = file.try_lock().is_ok()
                && file.metadata().is_ok_and(|metadata| metadata.nlink() > 0);
            let staged = Self { file, path, placed: !kept };
            if kept {
                return Ok(staged);
            }
        }
    }

    /// Renames the file to `target`, replacing any file there.
    pub(super) fn place(&mut self, target: &Path) -> io::Result<()> {
        fs::rename(&self.path, target)?;
        self.placed = true;
        Ok(())
    }
}

impl Drop for Staged {
    fn drop(&mut self) {
        if !self.placed {
            // If this fails, a later cleanup removes the file.
            let _ = fs::remove_file(&self.path);
        }
    }
}

/// Removes the staged files of dead processes. Errors are ignored, because leftovers only waste
/// disk space.
pub(super) fn sweep(folder: &Path) {
    let Ok(entries) = fs::read_dir(folder) else { return };
    for entry in entries.flatten() {
        let path = entry.path();
        if let Ok(file) = File::open(&path)
            && file.try_lock().is_ok()
        {
            // If its writer has since renamed the file, this path is gone and nothing is removed.
            let _ = fs::remove_file(&path);
        }
    }
}
