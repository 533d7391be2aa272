//! Lists and compares trees at Gitea.

use super::Gitea;
use modules::bundle::{OUTLINE_BOUNDS, TreeEntry, TreeMode};
use run_model::host_error::HostError;
use serde::Deserialize;
use std::collections::{BTreeMap, BTreeSet};
use values::quote::percent_encoded;

/// If more subdirectories of a directory differ, it is listed whole, which takes fewer requests.
const MAX_SUBDIRECTORIES: usize = 8;

#[derive(Clone, Copy, PartialEq)]
pub(super) enum Depth {
    OneLevel,
    Recursive,
}

#[derive(Deserialize)]
struct TreePage {
    tree: Option<Vec<TreeEntry>>,
    total_count: u64,
}

/// A directory that differs between two commits.
struct Directory {
    /// Its path with a trailing slash, or nothing for the root.
    prefix: String,
    /// Its tree in each commit that has it.
    ids: [Option<String>; 2],
    depth: Depth,
}

impl Gitea {
    /// The entries of a tree, or of a commit's tree. `None` if they are too many.
    pub(super) async fn entries(
        &self,
        id: &str,
        depth: Depth,
    ) -> Result<Option<Vec<TreeEntry>>, HostError> {
        let id = percent_encoded(id);
        let is_recursive = depth == Depth::Recursive;
        let mut entries = Vec::new();
        for page in 1.. {
            let path = self.path(&format!("git/trees/{id}?recursive={is_recursive}&page={page}"));
            let TreePage { tree, total_count } = self.api().get(&path).await?;
            let listed_before = entries.len();
            entries.extend(tree.into_iter().flatten());
            if entries.len() as u64 >= total_count {
                return Ok(Some(entries));
            }
            if entries.len() == listed_before || total_count > OUTLINE_BOUNDS.entries {
                break;
            }
        }
        Ok(None)
    }

    /// The files, links and submodules that differ between two commits. It reads only the
    /// directories that differ. `None` if one of them is too large.
    pub(super) async fn changed_paths(
        &self,
        before: &str,
        after: &str,
    ) -> Result<Option<Vec<String>>, HostError> {
        let ids = [before, after].map(|id| Some(id.to_owned()));
        let mut waiting = vec![Directory { prefix: String::new(), ids, depth: Depth::OneLevel }];
        let mut paths = BTreeSet::new();
        while let Some(directory) = waiting.pop() {
            let mut pairs = BTreeMap::<String, [Option<TreeEntry>; 2]>::new();
            for (side, id) in directory.ids.iter().enumerate() {
                let Some(id) = id else { continue };
                let Some(entries) = self.entries(id, directory.depth).await? else {
                    return Ok(None);
                };
                for entry in entries {
                    let path = format!("{}{}", directory.prefix, entry.path);
                    pairs.entry(path).or_default()[side] = Some(entry);
                }
            }
            let is_directory = |entry: &TreeEntry| entry.mode == TreeMode::Directory;
            let mut below = Vec::new();
            for (path, pair) in pairs.into_iter().filter(|(_, [old, new])| old != new) {
                if !pair.iter().flatten().all(is_directory) {
                    paths.insert(path.clone());
                }
                let ids =
                    pair.map(|entry| entry.filter(is_directory).map(|directory| directory.id));
                if directory.depth == Depth::OneLevel && ids.iter().any(Option::is_some) {
                    let depth =
                        if ids.contains(&None) { Depth::Recursive } else { Depth::OneLevel };
                    below.push(Directory { prefix: format!("{path}/"), ids, depth });
                }
            }
            if below.len() > MAX_SUBDIRECTORIES {
                waiting.push(Directory { depth: Depth::Recursive, ..directory });
            } else {
                waiting.extend(below);
            }
        }
        Ok(Some(paths.into_iter().collect()))
    }
}
