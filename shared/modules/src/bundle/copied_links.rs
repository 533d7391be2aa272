//! Remembers the symbolic links that copies have replaced. A copy has its target's content, but
//! neither its path nor its parent folder.

use super::BundleFiles;
use crate::paths::{clean_join, follow_links_with};
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

/// The links of an archive, as seen from one of its folders.
#[derive(Clone, Debug, Default)]
pub struct CopiedLinks {
    texts: BTreeMap<String, String>,
    folder: PathBuf,
}

impl CopiedLinks {
    /// Resolves the links in a path. Both the path and the result are relative to the folder.
    pub fn follow(&self, path: &Path) -> PathBuf {
        follow(&self.texts, &self.folder, path)
    }
}

fn follow(texts: &BTreeMap<String, String>, folder: &Path, path: &Path) -> PathBuf {
    let followed = follow_links_with(path, |next| {
        let link = clean_join(folder, &next.to_string_lossy());
        Ok(texts.get(&*link.to_string_lossy()).map(PathBuf::from))
    });
    // Links that form a cycle have no copy, so reading the path fails.
    clean_join(followed.as_deref().unwrap_or(path), "")
}

impl BundleFiles {
    /// The text of each symbolic link that stays within the archive, by the link's path.
    /// [`BundleFiles::to_archive`] does not store them.
    #[doc(hidden)]
    pub fn link_texts(&self) -> &BTreeMap<String, String> {
        &self.link_texts
    }

    /// Notes that the files at these paths are copies that have replaced links.
    #[doc(hidden)]
    pub fn add_link_texts(&mut self, texts: impl IntoIterator<Item = (String, String)>) {
        self.link_texts.extend(texts);
    }

    /// Resolves the links in a path from the archive's root.
    #[doc(hidden)]
    pub fn real_path(&self, path: &Path) -> PathBuf {
        follow(&self.link_texts, Path::new(""), path)
    }

    /// The links as a program that works in `folder` sees them.
    #[doc(hidden)]
    pub fn links_from(&self, folder: &Path) -> CopiedLinks {
        CopiedLinks { texts: self.link_texts.clone(), folder: self.real_path(folder) }
    }
}
