//! The files that a push or a pull request changes, relative to the repository's root.

use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::path::{Component, Path};

/// A path stands for everything below it, as with a submodule or a link to a directory.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct ChangedPaths(BTreeSet<String>);

impl ChangedPaths {
    /// The whole repository, for a change whose files are unknown.
    pub fn everything() -> ChangedPaths {
        ChangedPaths::from_iter([""])
    }

    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub fn len(&self) -> usize {
        self.0.len()
    }

    pub fn iter(&self) -> impl Iterator<Item = &str> {
        self.0.iter().map(String::as_str)
    }

    /// Whether this very path is listed.
    pub fn lists(&self, path: &str) -> bool {
        self.0.contains(path)
    }

    /// The listed paths that are `path`, or lie above or below it.
    pub fn at<'s>(&'s self, path: &Path) -> impl Iterator<Item = &'s str> + use<'s> {
        let mut above = Vec::from_iter(self.0.get(""));
        let mut prefix = String::new();
        for name in path.components().filter(|component| *component != Component::CurDir) {
            prefix.push_str(&name.as_os_str().to_string_lossy());
            above.extend(self.0.get(&prefix));
            prefix.push('/');
        }
        let below =
            self.0.range(prefix.clone()..).take_while(move |file| file.starts_with(&prefix));
        above.into_iter().chain(below).map(String::as_str)
    }

    /// Whether this file, or anything below this directory, has changed.
    pub fn contains(&self, path: &Path) -> bool {
        self.at(path).next().is_some()
    }

    pub fn overlaps(&self, other: &ChangedPaths) -> bool {
        self.iter().any(|path| other.contains(Path::new(path)))
    }

    /// The paths that `other` changes too.
    #[must_use]
    pub fn within(&self, other: &ChangedPaths) -> ChangedPaths {
        self.iter().filter(|path| other.contains(Path::new(path))).collect()
    }

    /// The paths that `other` does not list.
    #[must_use]
    pub fn without(&self, other: &ChangedPaths) -> ChangedPaths {
        ChangedPaths(&self.0 - &other.0)
    }

    pub fn add(&mut self, other: &ChangedPaths) {
        self.0.extend(other.0.iter().cloned());
    }

    /// Replaces the deepest paths by their directories, until at most `most` are left or all are
    /// at the top. The result covers at least as much.
    #[must_use]
    pub fn shortened(mut self, most: usize) -> ChangedPaths {
        let depth = |path: &str| path.matches('/').count();
        while self.len() > most
            && let Some(deepest @ 1..) = self.iter().map(depth).max()
        {
            let shorter = self.iter().map(|path| match path.rsplit_once('/') {
                Some((directory, _)) if depth(path) == deepest => directory,
                _ => path,
            });
            self = shorter.collect();
        }
        self
    }
}

impl<P: Into<String>> FromIterator<P> for ChangedPaths {
    fn from_iter<I: IntoIterator<Item = P>>(paths: I) -> ChangedPaths {
        ChangedPaths(paths.into_iter().map(Into::into).collect())
    }
}
