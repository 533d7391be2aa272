//! Restricts reading to certain directories.

use super::{DirectoryEntry, Disk, FileKind, FileSystem};
use std::io;
use std::path::{Path, PathBuf};

/// Reads a [`Disk`] only below some directories. Symbolic links and `..` are resolved before a path is checked.
#[derive(Debug, Clone)]
pub struct ConfinedDisk {
    disk: Disk,
    roots: Vec<PathBuf>,
}

/// A path leads out of a [`ConfinedDisk`]. It is the same error whether or not the path exists.
#[derive(Debug, thiserror::Error)]
#[error(
    "the path is outside the repository and the step's temporary directory ($HOME and $TMPDIR); \
     commit the file, or pass its content in a variable"
)]
pub(crate) struct OutsideRoots;

impl OutsideRoots {
    pub(crate) fn caused(error: &io::Error) -> bool {
        error.get_ref().is_some_and(|cause| cause.is::<OutsideRoots>())
    }
}

impl ConfinedDisk {
    /// Confines `disk` to `roots`. A root that does not exist is ignored.
    pub fn new(disk: Disk, roots: &[&Path]) -> ConfinedDisk {
        let roots = roots.iter().filter_map(|root| root.canonicalize().ok()).collect();
        ConfinedDisk { disk, roots }
    }

    /// Refuses a path unless it, or else its nearest ancestor that exists, is below a root.
    fn check(&self, path: &Path) -> io::Result<()> {
        let path = self.disk.resolve(path);
        let existing = path.ancestors().find_map(|ancestor| ancestor.canonicalize().ok());
        match existing.is_some_and(|real| self.roots.iter().any(|root| real.starts_with(root))) {
            true => Ok(()),
            false => Err(io::Error::other(OutsideRoots)),
        }
    }
}

impl FileSystem for ConfinedDisk {
    fn read(&self, path: &Path) -> io::Result<Vec<u8>> {
        self.check(path)?;
        self.disk.read(path)
    }
    fn read_directory(&self, path: &Path) -> io::Result<Vec<DirectoryEntry>> {
        self.check(path)?;
        self.disk.read_directory(path)
    }
    fn kind(&self, path: &Path) -> io::Result<FileKind> {
        self.check(path)?;
        self.disk.kind(path)
    }
}
