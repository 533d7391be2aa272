//! Finds out whether Git tracks a file, which must then get no secret.

use backends::git::{self, GitError};
use std::os::unix::ffi::OsStrExt;
use std::path::{Path, PathBuf};

/// # Errors
/// If the file is in a clone, and Git is missing or fails.
pub(crate) fn is_tracked(path: &Path) -> Result<bool, GitError> {
    let Some((folder, name)) = path.parent().zip(path.file_name()) else { return Ok(false) };
    let folder = folder.canonicalize().unwrap_or_else(|_| folder.to_owned());
    if clone_around(&folder).is_none() {
        return Ok(false);
    }
    let name = name.to_string_lossy();
    Ok(!git::inspect(&folder, &["--literal-pathspecs", "ls-files", "--", &name])?.is_empty())
}

/// Whether a write to this path changes a tracked file. Without a working Git, as in many
/// containers, the file's path is looked for in the index.
pub(crate) fn leads_to_tracked_file(path: &Path) -> bool {
    let path = path.canonicalize().unwrap_or_else(|_| path.to_owned());
    is_tracked(&path).unwrap_or_else(|error| {
        tracing::debug!(%error, "cannot ask Git about a file, so its index is searched");
        is_in_index(&path).unwrap_or(false)
    })
}

fn clone_around(path: &Path) -> Option<PathBuf> {
    path.ancestors().find(|folder| folder.join(".git").exists()).map(Path::to_owned)
}

fn is_in_index(path: &Path) -> Option<bool> {
    let top = clone_around(path)?;
    // In a worktree or a submodule, `.git` is a file that names the folder.
    let folder = match std::fs::read_to_string(top.join(".git")) {
        Ok(link) => top.join(link.strip_prefix("gitdir:")?.trim()),
        Err(_) => top.join(".git"),
    };
    let index = std::fs::read(folder.join("index")).ok()?;
    let name = path.strip_prefix(&top).ok()?.as_os_str().as_bytes();
    // An entry ends with the length of its path, the path and a zero.
    let entry = [&[u8::try_from(name.len() % 256).ok()?], name, &[0]].concat();
    Some(index.windows(entry.len()).any(|window| window == entry))
}
