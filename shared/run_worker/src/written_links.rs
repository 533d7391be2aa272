//! Symbolic links that programs create within a checkout. A copy cannot replace them: a script in
//! `node_modules/.bin`, for example, finds its package by resolving its own path.

use language::files::relative_path;
use modules::bundle::BundleFiles;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::os::unix::fs::symlink;
use std::path::{Component, Path, PathBuf};
use std::{fs, io};

/// The final target of each link. Both paths start at the checkout's root.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(crate) struct WrittenLinks(BTreeMap<PathBuf, PathBuf>);

impl WrittenLinks {
    /// Finds the links that lead to a file or directory of the checkout, except those of `archive`.
    pub(crate) fn find(archive: &BundleFiles, root: &Path) -> io::Result<WrittenLinks> {
        let root = root.canonicalize()?;
        let mut links = BTreeMap::new();
        let mut unread = vec![PathBuf::new()];
        while let Some(folder) = unread.pop() {
            for entry in fs::read_dir(root.join(&folder))? {
                let entry = entry?;
                let path = folder.join(entry.file_name());
                let kind = entry.file_type()?;
                if kind.is_dir() && is_storable(&path) {
                    unread.push(path);
                } else if kind.is_symlink()
                    && is_storable(&path)
                    && !archive.has_intact_link(&root, &path)
                    && let Ok(real) = entry.path().canonicalize()
                    && (real.is_file() || real.is_dir())
                    && let Ok(target) = real.strip_prefix(&root)
                    && is_storable(target)
                {
                    links.insert(path, target.to_owned());
                }
            }
        }
        Ok(WrittenLinks(links))
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(crate) fn contains(&self, path: &Path) -> bool {
        self.0.contains_key(path)
    }

    /// Creates the links in a newly unpacked checkout, replacing anything at their paths. Call it
    /// after all files are written, so that none is written through a link.
    pub(crate) fn create(&self, root: &Path) -> io::Result<()> {
        for (link, target) in &self.0 {
            // Below another link, `..` would start from a different directory.
            let is_confined = is_storable(link)
                && is_storable(target)
                && !link.ancestors().skip(1).any(|ancestor| self.contains(ancestor));
            let folder = match link.parent() {
                Some(folder) if is_confined => folder,
                _ => {
                    let message = format!("{} may leave the checkout", link.display());
                    return Err(io::Error::other(message));
                }
            };
            remove_link_above(root, link)?;
            let location = root.join(link);
            match location.symlink_metadata() {
                Ok(metadata) if metadata.is_dir() => fs::remove_dir_all(&location)?,
                Ok(_) => fs::remove_file(&location)?,
                Err(_) => fs::create_dir_all(root.join(folder))?,
            }
            // Directories without files are not stored.
            if !root.join(target).exists() {
                fs::create_dir_all(root.join(target))?;
            }
            symlink(relative_path(folder, target), location)?;
        }
        Ok(())
    }
}

/// Removes a committed link on the way to `path`, which a program has replaced with a directory.
pub(crate) fn remove_link_above(root: &Path, path: &Path) -> io::Result<()> {
    let mut folder = root.to_owned();
    for name in path.parent().into_iter().flatten() {
        folder.push(name);
        if folder.is_symlink() {
            return fs::remove_file(folder);
        }
    }
    Ok(())
}

/// Whether a path consists of names in UTF-8, and is outside `.git`, whose files are not stored.
fn is_storable(path: &Path) -> bool {
    path.to_str().is_some()
        && path.components().all(|part| matches!(part, Component::Normal(name) if name != ".git"))
}
