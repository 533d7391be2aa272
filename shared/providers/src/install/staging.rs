//! Staging directories, in which packages are assembled next to their final location. Each is
//! removed on drop or, if its process was killed, when the next one is created.

use std::fs::{self, File, TryLockError};
use std::io;
use std::path::Path;
use std::time::Duration;
use tempfile::TempDir;

/// The name prefix of staging directories. No version or platform starts with it.
const PREFIX: &str = ".partial-";
/// On a file system without locks, a directory this old counts as abandoned.
const ABANDONED_AFTER: Duration = Duration::from_secs(24 * 60 * 60);

/// A directory that is locked while in use, so one that can be locked has been abandoned.
pub(super) struct Staging {
    directory: TempDir,
    /// Holds the lock.
    _lock: File,
}

impl Staging {
    /// Creates a staging directory in `parent`, creating that if necessary, and removes abandoned
    /// ones.
    ///
    /// # Errors
    /// If the directory cannot be created.
    pub(super) fn new_in(parent: &Path) -> io::Result<Staging> {
        fs::create_dir_all(parent)?;
        remove_abandoned(parent);
        loop {
            let directory = tempfile::Builder::new().prefix(PREFIX).tempdir_in(parent)?;
            // Another process may have removed it as abandoned before it was locked.
            let lock = match File::open(directory.path()) {
                Err(error) if error.kind() == io::ErrorKind::NotFound => continue,
                opened => opened?,
            };
            let locked = !matches!(lock.try_lock(), Err(TryLockError::WouldBlock));
            if locked && directory.path().is_dir() {
                return Ok(Staging { directory, _lock: lock });
            }
        }
    }

    pub(super) fn path(&self) -> &Path {
        self.directory.path()
    }
}

/// Removes the staging directories of dead processes.
fn remove_abandoned(parent: &Path) {
    let Ok(entries) = fs::read_dir(parent) else { return };
    for entry in entries.flatten() {
        if !entry.file_name().to_string_lossy().starts_with(PREFIX) {
            continue;
        }
        let Ok(lock) = File::open(entry.path()) else { continue };
        let abandoned = match lock.try_lock() {
            Ok(()) => true,
            Err(TryLockError::WouldBlock) => false,
            Err(TryLockError::Error(_)) => {
                let modified = entry.metadata().and_then(|metadata| metadata.modified());
                let age = modified.ok().and_then(|modified| modified.elapsed().ok());
                age.is_some_and(|age| age > ABANDONED_AFTER)
            }
        };
        if abandoned {
            // A leftover directory is harmless, so ignore errors.
            let _ = fs::remove_dir_all(entry.path());
        }
    }
}
