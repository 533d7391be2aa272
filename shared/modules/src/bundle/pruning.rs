//! Finds the files that an earlier unpacking has left intact. Comparing a file costs a fraction of
//! removing and writing it.

use super::{BundleFile, BundleFiles};
use std::collections::BTreeSet;
use std::fs::{self, Metadata};
use std::io::{self, Read};
use std::os::unix::fs::MetadataExt;
use std::path::Path;
use std::time::SystemTime;

/// A directory that is created to learn the umask.
const PROBE: &str = ".plumb-umask";

impl BundleFiles {
    /// Removes everything from `folder` that writing these files would not produce, and returns the
    /// paths of the files that remain, whose contents [`BundleFile::reuse`] has yet to compare.
    /// Providers may have changed the folder, so only contents and modes are trusted, and links are
    /// never followed.
    ///
    /// # Errors
    /// If the folder cannot be reused.
    pub(super) fn prune(&self, folder: &Path) -> io::Result<BTreeSet<String>> {
        let root = fs::symlink_metadata(folder)?;
        if !root.is_dir() {
            return Err(io::ErrorKind::NotADirectory.into());
        }
        fs::create_dir(folder.join(PROBE))?;
        let directory_mode = fs::symlink_metadata(folder.join(PROBE))?.mode();
        if root.mode() != directory_mode {
            return Err(io::ErrorKind::PermissionDenied.into());
        }
        let mut kept = BTreeSet::new();
        let mut unread = vec![String::new()];
        while let Some(prefix) = unread.pop() {
            for entry in fs::read_dir(folder.join(&prefix))? {
                let entry = entry?;
                let location = entry.path();
                let metadata = entry.metadata()?;
                let path = entry.file_name().to_str().map(|name| format!("{prefix}{name}"));
                if metadata.is_dir() {
                    let prefix = path.map(|path| path + "/");
                    match prefix {
                        Some(prefix)
                            if metadata.mode() == directory_mode && self.has_below(&prefix) =>
                        {
                            unread.push(prefix)
                        }
                        _ => fs::remove_dir_all(&location)?,
                    }
                    continue;
                }
                let fits = |file: &BundleFile| file.fits(&metadata, directory_mode);
                match path.filter(|path| self.get(path).is_some_and(fits)) {
                    Some(path) => {
                        kept.insert(path);
                    }
                    None => fs::remove_file(&location)?,
                }
            }
        }
        Ok(kept)
    }

    fn has_below(&self, prefix: &str) -> bool {
        let next = self.files.range(prefix.to_owned()..).next();
        next.is_some_and(|(path, _)| path.starts_with(prefix))
    }
}

impl BundleFile {
    /// The permissions on disk, before the umask.
    pub(super) fn mode(&self) -> u32 {
        if self.executable { 0o755 } else { 0o644 }
    }

    /// Whether a file has this size and mode. A file with a second hard link does not
    /// count, because a write through that link would change it.
    fn fits(&self, metadata: &Metadata, allowed_permissions: u32) -> bool {
        metadata.is_file()
            && metadata.nlink() == 1
            && metadata.mode() & 0o7777 == self.mode() & allowed_permissions
            && metadata.len() == self.content.len() as u64
    }

    /// Returns whether a file of the same size has this content, and gives it the current time:
    /// programs such as make must see the same times as in a fresh checkout.
    pub(super) fn reuse(&self, location: &Path) -> io::Result<bool> {
        let mut file = fs::File::open(location)?;
        let mut content = vec![0; self.content.len()];
        file.read_exact(&mut content)?;
        file.set_modified(SystemTime::now())?;
        Ok(content == *self.content)
    }
}
