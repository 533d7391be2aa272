//! Restricts reading to certain directories.

use super::left_out::{LeftOut, marked_kind};
use super::{DirectoryEntry, Disk, FileKind, FileSystem};
use std::io;
use std::path::{Path, PathBuf};

/// Reads a [`Disk`] only below some directories. Symbolic links and `..` are resolved before a path
/// is checked.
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
    pub(crate) fn is_cause_of(error: &io::Error) -> bool {
        error.get_ref().is_some_and(|cause| cause.is::<OutsideRoots>())
    }
}

impl ConfinedDisk {
    /// Confines `disk` to `roots`. A root that does not exist is ignored.
    pub fn new(disk: Disk, roots: &[&Path]) -> ConfinedDisk {
        let roots = roots.iter().filter_map(|root| root.canonicalize().ok()).collect();
        ConfinedDisk { disk, roots }
    }

    /// Refuses a path that is not below a root. For a path that does not exist, its nearest
    /// existing ancestor is checked. Also refuses a path that a partial checkout omits.
    fn check(&self, path: &Path) -> io::Result<()> {
        let path = self.disk.resolve(path);
        let mut missing = None;
        let existing = path.ancestors().find_map(|ancestor| {
            let real = ancestor.canonicalize().ok();
            if real.is_none() {
                missing = Some(ancestor);
            }
            real
        });
        let below_root = existing
            .as_ref()
            .and_then(|real| self.roots.iter().find_map(|root| real.strip_prefix(root).ok()));
        let directory = below_root.ok_or_else(|| io::Error::other(OutsideRoots))?;
        match missing.filter(|path| marked_kind(path).is_some()).and_then(Path::file_name) {
            Some(name) => Err(io::Error::other(LeftOut { path: directory.join(name) })),
            None => Ok(()),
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
        let mut entries = self.disk.read_directory(path)?;
        let directory = self.disk.resolve(path);
        for entry in entries.iter_mut().filter(|entry| entry.kind == FileKind::Other) {
            entry.kind = marked_kind(&directory.join(&entry.name)).unwrap_or(entry.kind);
        }
        Ok(entries)
    }
    fn kind(&self, path: &Path) -> io::Result<FileKind> {
        match self.check(path) {
            Ok(()) => self.disk.kind(path),
            Err(error) if OutsideRoots::is_cause_of(&error) => Err(error),
            Err(left_out) => marked_kind(&self.disk.resolve(path)).ok_or(left_out),
        }
    }
}
