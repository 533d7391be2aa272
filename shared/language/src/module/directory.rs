//! Lists the files of a module's directory.

use crate::files::{FileKind, FileSystem};
use std::path::Path;

/// The names of the files in a directory; `None` if it cannot be read.
pub(super) fn file_names(files: &dyn FileSystem, directory: &Path) -> Option<Vec<String>> {
    let entries = files
        .read_directory(shown_directory(directory))
        .ok()?
        .into_iter()
        .filter(|entry| entry.kind != FileKind::Directory);
    Some(entries.filter_map(|entry| entry.name.into_string().ok()).collect())
}

/// The working directory is represented by an empty path. This turns that into `.`, to show or open
/// it.
pub(super) fn shown_directory(directory: &Path) -> &Path {
    if directory.as_os_str().is_empty() { Path::new(".") } else { directory }
}
