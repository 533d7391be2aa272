//! Writes and reads source files on disk.

use super::{Bounds, BundleError, BundleFile, BundleFiles};
use language::files::left_out::{marked_kind, marker_target};
use std::collections::BTreeSet;
use std::fs::{self, OpenOptions};
use std::io::{self, Write};
use std::os::unix::fs::{OpenOptionsExt, PermissionsExt, symlink};
use std::path::{Path, PathBuf};

impl BundleFiles {
    /// Replaces a folder's whole content with these files. Those that are already there, unchanged,
    /// are not written again.
    ///
    /// # Errors
    /// If files cannot be removed or written.
    pub fn replace(&self, folder: &Path) -> Result<(), BundleError> {
        let kept = self.prune(folder).or_else(|_| remove(folder).map(|()| BTreeSet::new()));
        let failed = |source| BundleError::Files { path: folder.display().to_string(), source };
        self.write_except(folder, &kept.map_err(failed)?)
    }

    /// The files in `folder` that are new or changed, compared with these files.
    /// The skipped paths, and everything below them, are left out.
    pub fn changed_except(
        &self,
        folder: &Path,
        skips: &dyn Fn(&Path) -> bool,
    ) -> Result<BundleFiles, BundleError> {
        let skips = |path: &Path| skips(path) || self.has_intact_link(folder, path);
        let existing_files = files_except(folder, Bounds::default(), &skips)?
            .into_iter()
            .map(|(path, file)| (path.to_string_lossy().into_owned(), file));
        let files = existing_files.filter(|(path, file)| self.get(path) != Some(file)).collect();
        Ok(BundleFiles { files, ..BundleFiles::default() })
    }

    /// Writes all files into a folder, replacing those with the same path.
    pub fn write_over(&self, folder: &Path) -> Result<(), BundleError> {
        for (path, _) in self.iter() {
            // If removing fails, the write reports the error.
            let _ = fs::remove_file(folder.join(path));
        }
        self.write_to(folder)
    }

    /// Writes all files into a folder, creating it if necessary.
    ///
    /// # Errors
    /// If a file cannot be written, or already exists.
    pub fn write_to(&self, folder: &Path) -> Result<(), BundleError> {
        self.write_except(folder, &BTreeSet::new())
    }

    fn write_except(&self, folder: &Path, present: &BTreeSet<String>) -> Result<(), BundleError> {
        let failed =
            |path: &Path, source| BundleError::Files { path: path.display().to_string(), source };
        fs::create_dir_all(folder).map_err(|e| failed(folder, e))?;
        for (path, file) in self.iter() {
            let to = folder.join(path);
            if present.contains(path) {
                if file.reuse(&to).unwrap_or(false) {
                    continue;
                }
                fs::remove_file(&to).map_err(|e| failed(&to, e))?;
            }
            to.parent()
                .map_or(Ok(()), fs::create_dir_all)
                .and_then(|()| {
                    let mut out = OpenOptions::new()
                        .write(true)
                        .create_new(true)
                        .mode(file.mode())
                        .open(&to)?;
                    out.write_all(&file.content)
                })
                .map_err(|e| failed(&to, e))?;
        }
        for (path, kind) in self.markers() {
            let to = folder.join(path);
            let target = marker_target(to.file_name().unwrap_or_default(), kind);
            let parent = to.parent().map_or(Ok(()), fs::create_dir_all);
            parent.and_then(|()| symlink(target, &to)).map_err(|e| failed(&to, e))?;
        }
        // All folders exist before the first link does, so nothing is created through a link, even
        // if the file system ignores case.
        for parent in self.links.keys().filter_map(|path| Path::new(path).parent()) {
            let to = folder.join(parent);
            fs::create_dir_all(&to).map_err(|e| failed(&to, e))?;
        }
        for (path, text) in &self.links {
            let to = folder.join(path);
            symlink(text, &to).map_err(|e| failed(&to, e))?;
        }
        Ok(())
    }

    /// Whether `path` is one of these links, and `folder` still has it.
    pub fn has_intact_link(&self, folder: &Path, path: &Path) -> bool {
        let text = path.to_str().and_then(|path| self.links.get(path));
        text.is_some_and(|text| {
            fs::read_link(folder.join(path)).is_ok_and(|target| target == Path::new(text))
        })
    }
}

/// Reads all files below a folder, following links and skipping `.git`. The folder's links must not
/// point outside it.
///
/// # Errors
/// If it exceeds the limits, or something cannot be read.
pub fn folder_files(
    root: &Path,
    bounds: Bounds,
) -> Result<Vec<(PathBuf, BundleFile)>, BundleError> {
    files_except(root, bounds, &|_| false)
}

fn files_except(
    root: &Path,
    bounds: Bounds,
    skips: &dyn Fn(&Path) -> bool,
) -> Result<Vec<(PathBuf, BundleFile)>, BundleError> {
    let failed =
        |path: &Path, source| BundleError::Files { path: path.display().to_string(), source };
    let mut files = Vec::new();
    let mut bytes = 0_u64;
    let mut entries = 0_u64;
    let mut waiting = vec![PathBuf::new()];
    while let Some(folder) = waiting.pop() {
        let directory = root.join(&folder);

        for entry in fs::read_dir(&directory).map_err(|e| failed(&directory, e))? {
            let entry = entry.map_err(|e| failed(&directory, e))?;
            let at = entry.path();
            if entry.file_name() == ".git" {
                continue;
            }
            entries += 1;
            if entries > bounds.entries {
                return Err(BundleError::TooLarge { limit: bounds.entries, unit: "entries" });
            }
            let path = folder.join(entry.file_name());
            if skips(&path) {
                continue;
            }
            let metadata = match fs::metadata(&at) {
                Ok(metadata) if metadata.is_dir() || metadata.is_file() => metadata,
                Err(error)
                    if error.kind() != io::ErrorKind::NotFound && marked_kind(&at).is_none() =>
                {
                    return Err(failed(&at, error));
                }
                // Skip sockets, pipes, broken links, and the markers that stand for files which
                // were left out.
                _ => continue,
            };
            if metadata.is_dir() {
                if !encloses(&entry, &directory).map_err(|e| failed(&at, e))? {
                    waiting.push(path);
                }
                continue;
            }
            bytes = bytes.saturating_add(metadata.len());
            if bytes > bounds.bytes {
                return Err(BundleError::TooLarge { limit: bounds.bytes, unit: "bytes" });
            }
            let content = fs::read(&at).map_err(|e| failed(&at, e))?.into();
            let executable = metadata.permissions().mode() & 0o100 != 0;
            files.push((path, BundleFile { content, executable }));
        }
    }
    Ok(files)
}

/// Whether an entry of `folder` is a link to that folder or to one above it, which would recurse
/// forever.
fn encloses(entry: &fs::DirEntry, folder: &Path) -> io::Result<bool> {
    Ok(entry.file_type()?.is_symlink()
        && fs::canonicalize(folder)?.starts_with(fs::canonicalize(entry.path())?))
}

fn remove(path: &Path) -> io::Result<()> {
    match fs::remove_dir_all(path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
        done => done,
    }
}
