//! Replaces the placeholders of Git submodules with the submodules' files.

use super::archive::Entries;
use super::gaps::PLACEHOLDER_LIMIT;
use super::{BundleError, BundleFile, BundleFiles, GapKind, OUTLINE_BOUNDS, links};

/// A path at which to insert a submodule's files, or the file or directory in a submodule that a
/// link points to.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Mount {
    /// The path of the placeholder.
    pub path: String,
    /// The path of the submodule, as `.gitmodules` has it.
    pub submodule: String,
    /// The hash of the submodule's commit.
    pub commit: String,
    /// The path to insert from the submodule's commit. Empty for the whole submodule.
    pub part: String,
}

impl Mount {
    pub(super) fn from_file(path: &str, file: &BundleFile) -> Option<Mount> {
        let kind = GapKind::from_file(file).filter(|kind| *kind != GapKind::LfsPointer)?;
        let text = std::str::from_utf8(file.content.get(kind.marker().len()..)?).ok()?;
        let [_, commit, submodule, part] = *text.split('\0').collect::<Vec<_>>() else {
            return None;
        };
        let commit = commit.into();
        let submodule = submodule.into();
        let part = part.into();
        Some(Mount { path: path.to_owned(), submodule, commit, part })
    }

    /// The placeholder file that records which submodule belongs at this path. If the paths are too
    /// long for a placeholder, it omits them. The submodule then cannot be inserted, and is
    /// reported as missing.
    pub(super) fn placeholder(&self) -> BundleFile {
        let Mount { submodule, commit, part, .. } = self;
        let kind = if part.is_empty() { GapKind::Submodule } else { GapKind::BrokenLink };
        let content =
            [kind.marker(), format!("\0{commit}\0{submodule}\0{part}").as_bytes()].concat();
        if content.len() < PLACEHOLDER_LIMIT {
            BundleFile { content: content.into(), executable: false }
        } else {
            kind.placeholder()
        }
    }
}

/// The placeholder for `path`, if `path` is inside a submodule whose placeholder `find` returns.
fn inside_submodule<'f>(
    path: &str,
    find: impl Fn(&str) -> Option<&'f BundleFile>,
) -> Option<BundleFile> {
    path.match_indices('/').find_map(|(at, _)| {
        let root_mount =
            Mount::from_file(path, find(&path[..at])?).filter(|mount| mount.part.is_empty())?;
        Some(Mount { part: path[at + 1..].to_owned(), ..root_mount }.placeholder())
    })
}

/// Converts a submodule's file for inclusion in the parent repository. A link that is broken within
/// the submodule may point to a file of the parent, so it is marked as missing content and not as
/// merely broken.
fn mounted(file: &BundleFile) -> BundleFile {
    if *file != GapKind::BrokenLink.placeholder() {
        return file.clone();
    }
    let content = [GapKind::BrokenLink.marker(), b" in a submodule".as_slice()].concat();
    BundleFile { content: content.into(), executable: false }
}

impl Entries {
    /// Replaces each link that leads into a submodule with a placeholder that names the link's
    /// target in the submodule.
    pub(super) fn mark_links_into_submodules(&mut self) {
        let marked = self.links.keys().filter_map(|link| {
            let target = links::resolve(link, &self.links)?;
            Some((link.clone(), inside_submodule(&target, |path| self.files.get(path))?))
        });
        for (link, placeholder) in marked.collect::<Vec<_>>() {
            self.links.remove(&link);
            self.files.insert(link, placeholder);
        }
    }
}

impl BundleFiles {
    /// The placeholders of submodules, and of links into them.
    pub fn mounts(&self) -> Vec<Mount> {
        self.iter().filter_map(|(path, file)| Mount::from_file(path, file)).collect()
    }

    /// Replaces a placeholder with the files of the submodule's commit.
    ///
    /// # Errors
    /// If that makes too many files.
    pub fn mount(&mut self, mount: &Mount, submodule: &BundleFiles) -> Result<(), BundleError> {
        self.files.remove(&mount.path);
        let mut entries = submodule.below(&mount.part).peekable();
        if entries.peek().is_none() && !mount.part.is_empty() {
            let nested = inside_submodule(&mount.part, |path| submodule.get(path));
            let placeholder = nested.unwrap_or_else(|| GapKind::BrokenLink.placeholder());
            self.files.insert(mount.path.clone(), placeholder);
        }
        if mount.part.is_empty() {
            for (link, text) in &submodule.link_texts {
                self.link_texts.insert(format!("{}/{link}", mount.path), text.clone());
            }
        }
        let separator = if mount.part.is_empty() { "/" } else { "" };
        for (path, file) in entries {
            let path = format!("{}{separator}{}", mount.path, &path[mount.part.len()..]);
            self.files.insert(path, mounted(file));
        }
        if self.files.len() as u64 > OUTLINE_BOUNDS.entries {
            Err(BundleError::TooLarge { limit: OUTLINE_BOUNDS.entries, unit: "entries" })
        } else {
            Ok(())
        }
    }
}
