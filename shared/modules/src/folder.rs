//! Copies package folders, removes links that escape them, and finds subdirectories.

use super::error::PackageError;
use crate::bundle::{Bounds, BundleError};
use language::functions::name_matches;
use std::ffi::OsStr;
use std::fs;
use std::io;
use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};

/// Links that were left out, as paths inside the package.
pub(super) type LeftOut = Vec<String>;

/// Which entries to skip in a folder.
#[derive(Clone, Copy)]
enum Exclude {
    Repository,
    HiddenFiles,
}

impl Exclude {
    fn leaves_out(self, name: &OsStr) -> bool {
        match self {
            Exclude::Repository => name == ".git",
            Exclude::HiddenFiles => name.as_encoded_bytes().starts_with(b"."),
        }
    }
}

fn failed(path: &Path) -> impl FnOnce(io::Error) -> PackageError {
    let path = path.display().to_string();
    move |source| PackageError::Files { path, source }
}

/// Counts a package's entries and bytes against its limits.
struct Count {
    entries: u64,
    bytes: u64,
    bounds: Bounds,
}

impl Count {
    fn new(bounds: Bounds) -> Count {
        Count { entries: 0, bytes: 0, bounds }
    }

    fn add(&mut self, bytes: u64) -> Result<(), PackageError> {
        self.entries += 1;
        self.bytes = self.bytes.saturating_add(bytes);
        let bounds = self.bounds;
        let exceeded = |limit, unit| Err(BundleError::TooLarge { limit, unit }.into());
        if self.entries > bounds.entries {
            exceeded(bounds.entries, "entries")
        } else if self.bytes > bounds.bytes {
            exceeded(bounds.bytes, "bytes")
        } else {
            Ok(())
        }
    }
}

/// Calls `visit` with the relative path and metadata of everything below a folder, in no particular
/// order.
fn entries(
    root: &Path,
    exclude: Exclude,
    bounds: Bounds,
    mut visit: impl FnMut(&Path, &fs::Metadata) -> Result<(), PackageError>,
) -> Result<(), PackageError> {
    let mut count = Count::new(bounds);
    let mut waiting = vec![PathBuf::new()];
    while let Some(folder) = waiting.pop() {
        let directory = root.join(&folder);
        for entry in fs::read_dir(&directory).map_err(failed(&directory))? {
            let entry = entry.map_err(failed(&directory))?;
            if exclude.leaves_out(&entry.file_name()) {
                continue;
            }
            let path = folder.join(entry.file_name());
            let metadata = entry.metadata().map_err(failed(&entry.path()))?;
            count.add(if metadata.is_file() { metadata.len() } else { 0 })?;
            visit(&path, &metadata)?;
            if metadata.is_dir() {
                waiting.push(path);
            }
        }
    }
    Ok(())
}

/// Whether a package has any symbolic link.
pub(super) fn has_links(root: &Path, bounds: Bounds) -> Result<bool, PackageError> {
    let mut has_links = false;
    entries(root, Exclude::Repository, bounds, |_, metadata| {
        has_links |= metadata.is_symlink();
        Ok(())
    })?;
    Ok(has_links)
}

/// Copies a package's folder, without `.git`. The destination must not exist.
///
/// # Errors
/// If it exceeds the limits, or cannot be read or written.
pub(super) fn copy(from: &Path, to: &Path, bounds: Bounds) -> Result<LeftOut, PackageError> {
    copy_without(Exclude::Repository, from, to, bounds)
}

/// Copies a folder without its hidden files, which can hold state and keys. The destination must
/// have no visible files.
pub(super) fn copy_visible(
    from: &Path,
    to: &Path,
    bounds: Bounds,
) -> Result<LeftOut, PackageError> {
    copy_without(Exclude::HiddenFiles, from, to, bounds)
}

fn copy_without(
    exclude: Exclude,
    from: &Path,
    to: &Path,
    bounds: Bounds,
) -> Result<LeftOut, PackageError> {
    // List all entries first, or copying a folder into itself would never end.
    let mut listed = Vec::new();
    entries(from, exclude, bounds, |path, metadata| {
        listed.push((path.to_owned(), metadata.file_type()));
        Ok(())
    })?;
    fs::create_dir_all(to).map_err(failed(to))?;
    for (path, _) in listed.iter().filter(|(_, kind)| kind.is_dir()) {
        let target = to.join(path);
        fs::create_dir_all(&target).map_err(failed(&target))?;
    }
    for (path, kind) in &listed {
        let source = from.join(path);
        let target = to.join(path);
        let copied = match kind {
            kind if kind.is_symlink() => fs::read_link(&source).and_then(|to| symlink(to, &target)),
            kind if kind.is_file() => fs::copy(&source, &target).map(drop),
            // Skip sockets and devices.
            _ => Ok(()),
        };
        copied.map_err(failed(&source))?;
    }
    remove_links(to, exclude, bounds)
}

/// Removes links that are broken or point outside the folder.
///
/// # Errors
/// If it exceeds the limits, or cannot be read.
pub(super) fn remove_links_out(root: &Path, bounds: Bounds) -> Result<LeftOut, PackageError> {
    remove_links(root, Exclude::Repository, bounds)
}

fn remove_links(root: &Path, exclude: Exclude, bounds: Bounds) -> Result<LeftOut, PackageError> {
    let real_root = fs::canonicalize(root).map_err(failed(root))?;
    let mut links = Vec::new();
    entries(root, exclude, bounds, |path, metadata| {
        if metadata.is_symlink() {
            links.push(path.to_owned());
        }
        Ok(())
    })?;
    // Check all links before removing any, because one may resolve through another.
    links.retain(|path| {
        fs::canonicalize(root.join(path)).map_or(true, |target| !target.starts_with(&real_root))
    });
    for path in &links {
        fs::remove_file(root.join(path)).map_err(failed(path))?;
    }
    links.sort();
    Ok(links.iter().map(|path| path.display().to_string()).collect())
}

/// Removes a folder, or a link to one, if it is there.
///
/// # Errors
/// If it cannot be removed.
pub(super) fn remove(path: &Path) -> io::Result<()> {
    match fs::symlink_metadata(path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
        Err(error) => Err(error),
        Ok(metadata) if metadata.is_dir() => fs::remove_dir_all(path),
        Ok(_) => fs::remove_file(path),
    }
}

/// Finds the one path inside a package that matches a pattern.
///
/// # Errors
/// If there is no match, or more than one.
pub(super) fn subdirectory(package: &Path, pattern: &str) -> Result<PathBuf, PackageError> {
    let mut matches = vec![PathBuf::new()];
    for part in pattern.split('/').filter(|part| !matches!(*part, "" | ".")) {
        let mut next = Vec::new();
        for folder in &matches {
            if !part.contains(['*', '?', '[']) {
                let path = folder.join(part);
                if package.join(&path).exists() {
                    next.push(path);
                }
                continue;
            }
            let Ok(entries) = fs::read_dir(package.join(folder)) else { continue };
            for entry in entries.flatten() {
                let name = entry.file_name();
                if name_matches(part, &name.to_string_lossy()) {
                    next.push(folder.join(name));
                }
            }
        }
        matches = next;
    }
    let path = || pattern.to_owned();
    match matches.as_slice() {
        [] => Err(PackageError::NoSubdirectory { path: path() }),
        [only_match] => Ok(only_match.clone()),
        _ => Err(PackageError::AmbiguousSubdirectory { path: path() }),
    }
}
