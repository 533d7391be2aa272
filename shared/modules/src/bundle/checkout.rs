//! Turns the copies that have replaced a commit's symbolic links back into links.
//!
//! Copies let a commit be merged, completed and cut down path by path. But a copy has neither its
//! target's path nor its parent folder, so a checkout needs the links.

use super::links::{folders, is_confined};
use super::{BundleFile, BundleFiles, Gap, GapKind};
use crate::paths::{clean_join, follow_links_with};
use language::files::relative_path;
use std::collections::{BTreeMap, BTreeSet};
use std::path::{Component, Path, PathBuf};

/// The text of each symbolic link, by its path.
type Texts = BTreeMap<String, String>;

impl BundleFiles {
    /// The text of each symbolic link that a copy or placeholder has replaced, by the link's path.
    /// [`BundleFiles::to_archive`] does not store them.
    pub fn link_texts(&self) -> &BTreeMap<String, String> {
        &self.link_texts
    }

    /// Notes that the files at these paths are copies that have replaced links.
    pub fn add_link_texts(&mut self, texts: impl IntoIterator<Item = (String, String)>) {
        self.link_texts.extend(texts);
    }

    /// The text of each symbolic link that is stored and unpacked as a link, by the link's path.
    pub fn links(&self) -> &BTreeMap<String, String> {
        &self.links
    }

    /// Resolves the commit's links in a path from the archive's root.
    pub fn real_path(&self, path: &Path) -> PathBuf {
        follow(&self.link_texts, path).map_or_else(|| clean_join(path, ""), PathBuf::from)
    }

    /// The file of which `path` is a copy. A partial checkout needs it to restore the link.
    pub fn original(&self, path: &str) -> Option<(&str, &BundleFile)> {
        with_folders(path).find(|prefix| self.link_texts.contains_key(*prefix))?;
        let (path, file) = self.files.get_key_value(&follow(&self.link_texts, Path::new(path))?)?;
        Some((path.as_str(), file))
    }

    /// Like [`BundleFiles::take_gaps`], but also restores the links, except those in `copied`.
    /// A link to content that is left out remains a marker or a gap.
    pub fn finish_checkout(&mut self, copied: &BTreeSet<String>) -> Vec<Gap> {
        let mut gaps = self.take_gaps();
        let missing: BTreeSet<&str> = gaps
            .iter()
            .map(|gap| &gap.path)
            .chain(self.markers.keys())
            .map(String::as_str)
            .collect();
        let mut texts = Texts::new();
        let mut targets = BTreeMap::new();
        for (link, text) in &self.link_texts {
            let is_hidden = folders(link)
                .any(|folder| missing.contains(folder) || self.link_texts.contains_key(folder));
            if !is_hidden
                && !copied.contains(link)
                && let Some(target) = follow(&self.link_texts, Path::new(link))
                && !with_folders(&target).any(|prefix| missing.contains(prefix))
            {
                texts.insert(link.clone(), text.clone());
                targets.insert(link.clone(), target);
            }
        }
        for (link, target) in &targets {
            let path = Path::new(link);
            // The text may lead through a link that is not restored.
            let arrives = follow(&texts, path).as_ref() == Some(target);
            let text = texts.get(link).filter(|text| arrives && is_confined(link, text));
            let direct = relative_path(path.parent().unwrap_or(path), Path::new(target));
            let text = text.cloned().unwrap_or_else(|| direct.to_string_lossy().into_owned());
            self.links.insert(link.clone(), text);
        }
        let is_replaced =
            |path: &str| with_folders(path).any(|prefix| targets.contains_key(prefix));
        self.files.retain(|path, _| !is_replaced(path));
        self.markers.retain(|path, _| !is_replaced(path));
        // A link to an enclosing folder had no copy, but it is not broken.
        gaps.retain(|gap| {
            gap.kind != GapKind::BrokenLink
                || targets.get(&gap.path).is_none_or(|target| self.below(target).next().is_none())
        });
        gaps
    }

    /// Adds a file in the folder that its path leads to. It replaces a link of the same name.
    pub(super) fn insert(&mut self, mut path: String, file: BundleFile) {
        let is_behind_link = folders(&path).any(|folder| self.links.contains_key(folder));
        if is_behind_link
            && let Some((folder, name)) = path.rsplit_once('/')
            && let Some(folder) = follow(&self.links, Path::new(folder))
        {
            path = Path::new(&folder).join(name).to_string_lossy().into_owned();
        }
        self.links.remove(&path);
        self.files.insert(path, file);
    }
}

/// Resolves the links in a path as the system does. `None` if they form a cycle or leave the root.
fn follow(texts: &Texts, path: &Path) -> Option<String> {
    let followed =
        follow_links_with(path, |next| Ok(texts.get(&*next.to_string_lossy()).map(PathBuf::from)));
    let real = clean_join(&followed.ok()?, "");
    let is_inside = real.components().all(|part| matches!(part, Component::Normal(_)));
    is_inside.then(|| real.to_string_lossy().into_owned())
}

fn with_folders(path: &str) -> impl Iterator<Item = &str> {
    folders(path).chain([path])
}
