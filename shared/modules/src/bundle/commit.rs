//! Completes a host's archive of a commit.
//!
//! `git archive` omits submodules and `export-ignore` paths, and may hold Git LFS pointers instead
//! of content. The commit's tree shows what is missing. What the caller does not restore becomes a
//! placeholder file, which links copy like any other file. [`BundleFiles::take_gaps`] removes the
//! placeholders and reports them.

use super::archive::{Entries, bundled_path, gunzip, read_entries};
use super::gaps::GapKind;
use super::links::Link;
use super::{ArchiveLayout, Bounds, BundleError, BundleFile, BundleFiles, Mount};
use bytes::Bytes;
use language::Dialect;
use language::files::FileKind;
use serde::Deserialize;

/// An entry of a commit's tree, as `git ls-tree -r` and the GitHub and GitLab APIs list it.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
pub struct TreeEntry {
    /// The path from the repository's root.
    pub path: String,
    /// The type of the entry.
    pub mode: TreeMode,
    /// The hash of its object.
    #[serde(alias = "sha")]
    pub id: String,
}

/// The type of a tree entry.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(from = "String")]
pub enum TreeMode {
    Directory,
    File,
    Executable,
    Link,
    /// A commit of another repository.
    Submodule,
}

impl From<String> for TreeMode {
    fn from(octal: String) -> TreeMode {
        match octal.trim_start_matches('0') {
            "40000" => TreeMode::Directory,
            "100755" => TreeMode::Executable,
            "120000" => TreeMode::Link,
            "160000" => TreeMode::Submodule,
            _ => TreeMode::File,
        }
    }
}

/// A path of a commit whose content is not available.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Gap {
    /// The path from the repository's root.
    pub path: String,
    /// Why the content is not available.
    pub kind: GapKind,
}

/// Whether a file is loaded automatically because of its name. If such a file is missing, the plan
/// changes and no error is reported.
pub fn is_configuration(path: &str) -> bool {
    let name = path.rsplit('/').next().unwrap_or(path);
    Dialect::OpenTofu.is_module_file(name)
        || name.ends_with(".tfvars")
        || name.ends_with(".tfvars.json")
        || matches!(name, ".terraform.lock.hcl" | "plumb.toml")
}

/// The unpacked archive of a commit, before its links are resolved.
pub struct CommitFiles {
    pub(super) entries: Entries,
    pub(super) bounds: Bounds,
}

impl CommitFiles {
    /// Unpacks a `.tar.gz` whose files are all inside one top-level folder.
    ///
    /// # Errors
    /// If the archive is damaged, too large or unsafe.
    pub fn from_archive(archive: &[u8], bounds: Bounds) -> Result<CommitFiles, BundleError> {
        let tar = &mut gunzip(archive);
        Ok(CommitFiles { entries: read_entries(tar, ArchiveLayout::OneFolder, bounds)?, bounds })
    }

    /// Whether the archive has a file or a link at this path.
    pub fn contains(&self, path: &str) -> bool {
        self.entries.files.contains_key(path) || self.entries.links.contains_key(path)
    }

    /// The path of a `.gitattributes` file that uses `export-ignore`. A file that applies the rule
    /// to itself is not in the archive, so it is not found.
    pub fn export_rules(&self) -> Option<&str> {
        self.entries
            .files
            .iter()
            .find(|(path, file)| {
                path.rsplit('/').next() == Some(".gitattributes")
                    && uses_export_ignore(&file.content)
            })
            .map(|(path, _)| path.as_str())
    }

    /// Adds a placeholder for everything in the commit's tree that the archive lacks. Returns the
    /// entries that can be restored, configuration files first.
    pub fn mark_missing(&mut self, tree: Vec<TreeEntry>) -> Vec<TreeEntry> {
        let mut missing = Vec::new();
        for entry in tree.into_iter().filter(|entry| entry.mode != TreeMode::Directory) {
            let path = bundled_path(entry.path.as_bytes(), ArchiveLayout::Plain, self.bounds);
            let Some(path) = path.ok().flatten().filter(|path| !self.contains(path)) else {
                continue;
            };
            if entry.mode == TreeMode::Submodule {
                let submodule = path.clone();
                let commit = entry.id;
                let mount = Mount { path, submodule, commit, part: String::new() };
                self.entries.files.insert(mount.path.clone(), mount.placeholder());
            } else {
                self.entries.files.insert(path.clone(), GapKind::ExportIgnored.placeholder());
                missing.push(TreeEntry { path, ..entry });
            }
        }
        missing.sort_by_key(|entry| !is_configuration(&entry.path));
        missing
    }

    /// Replaces the placeholder of an entry that [`CommitFiles::mark_missing`] returned with its
    /// blob.
    pub fn restore(&mut self, entry: &TreeEntry, blob: Bytes) {
        let path = entry.path.clone();
        if entry.mode == TreeMode::Link {
            let target = String::from_utf8(blob.into()).map_or(Link::Nowhere, Link::Relative);
            self.entries.files.remove(&path);
            self.entries.links.insert(path, target);
        } else {
            let executable = entry.mode == TreeMode::Executable;
            self.entries.files.insert(path, BundleFile { content: blob, executable });
        }
    }

    /// Each link that stays within the commit, with its direct target. That need not exist.
    pub fn links(&self) -> impl Iterator<Item = (&str, String)> {
        self.entries
            .links
            .iter()
            .filter_map(|(path, link)| Some((path.as_str(), link.target(path)?)))
    }

    /// Resolves the links. Placeholders remain among the files.
    ///
    /// # Errors
    /// If the result is too large, or a path is both a file and a directory.
    pub fn finish(mut self) -> Result<BundleFiles, BundleError> {
        let link_texts = self.entries.link_texts();
        self.entries.mark_links_into_submodules();
        Ok(BundleFiles { link_texts, ..self.entries.resolve(self.bounds)? })
    }
}

/// Whether the text of a `.gitattributes` file sets `export-ignore`.
pub(crate) fn uses_export_ignore(attributes: &[u8]) -> bool {
    let text = String::from_utf8_lossy(attributes);
    text.lines()
        .filter(|line| !line.trim_start().starts_with('#'))
        .any(|rule| rule.split_whitespace().any(|word| word == "export-ignore"))
}

impl BundleFiles {
    /// Adds a placeholder for each broken link, so that [`BundleFiles::to_archive`] keeps them.
    pub fn mark_broken_links(&mut self) {
        let links = std::mem::take(&mut self.left_out);
        self.files.extend(links.into_iter().map(|link| (link, GapKind::BrokenLink.placeholder())));
    }

    /// Marks the paths whose content is missing, such as submodules and Git LFS files. Reading one
    /// then fails, even after [`BundleFiles::take_gaps`] has removed its placeholder file.
    pub fn mark_gaps(&mut self) {
        for (path, file) in &self.files {
            let kind = match GapKind::from_file(file) {
                Some(GapKind::LfsPointer | GapKind::ExportIgnored) => FileKind::File,
                Some(GapKind::Submodule) => FileKind::Directory,
                // The link points into a submodule, or may point from one into its parent, so its
                // target may exist.
                Some(kind @ GapKind::BrokenLink) if *file != kind.placeholder() => {
                    FileKind::Directory
                }
                Some(GapKind::BrokenLink) | None => continue,
            };
            self.markers.insert(path.clone(), kind);
        }
    }

    /// Removes placeholders and Git LFS pointers, so that they are not mistaken for real content.
    /// Returns their paths and those of the broken links.
    pub fn take_gaps(&mut self) -> Vec<Gap> {
        self.mark_broken_links();
        let mut gaps = Vec::new();
        self.files.retain(|path, file| {
            let kind = GapKind::from_file(file);
            gaps.extend(kind.map(|kind| Gap { path: path.clone(), kind }));
            kind.is_none()
        });
        gaps
    }
}
