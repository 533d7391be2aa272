//! What is known about the files that an estate uses.

use super::change::Number;
use crate::changed_paths::ChangedPaths;
use crate::used_paths::UsedPaths;
use project_settings::paths::normalize;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct Uses {
    /// What the applied commit, and any commit that has had a run since, has used.
    pub(super) files: Files,
    /// See [`Configuration::foreign`].
    pub(super) foreign: BTreeSet<PathBuf>,
    /// The last change that a complete plan has included.
    pub(super) covered: Option<Number>,
    /// Whether a run of the whole estate has been admitted.
    pub(super) has_had_run: bool,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct Files {
    pub(super) used: UsedPaths,
    /// Those that were really read or named, and do not merely lie in a module's directory.
    pub(super) read: UsedPaths,
}

/// What `fetch` finds out about a commit without planning it.
#[derive(Clone, Debug, Default)]
pub struct Configuration {
    /// The directories of the estate's modules, and its files of settings.
    pub used: UsedPaths,
    /// Its own variable and backend files.
    pub read: UsedPaths,
    /// The variable and backend files of other estates.
    pub foreign: BTreeSet<PathBuf>,
}

impl Files {
    pub(super) fn add(&mut self, used: &UsedPaths, read: &UsedPaths) {
        self.used.merge(used.clone());
        self.read.merge(read.clone());
    }
}

impl Uses {
    /// Those of the `changed` files that an estate with these `paths` is known to use.
    pub(super) fn own_changes(&self, paths: &[String], changed: &ChangedPaths) -> ChangedPaths {
        let mut own_paths = self.used_by(&self.files, changed);
        for path in paths.iter().map(|path| normalize(Path::new(path))) {
            let counts = |file: &&str| Path::new(file) == path || !self.is_foreign(file);
            own_paths.add(&changed.at(&path).filter(counts).collect());
        }
        own_paths.add(&changed.iter().take(1).filter(|file| file.is_empty()).collect());
        if changed.lists(project_settings::FILE) {
            own_paths.add(&ChangedPaths::from_iter([project_settings::FILE]));
        }
        own_paths
    }

    /// Those of the `changed` files that a commit with these `files` uses.
    fn used_by(&self, files: &Files, changed: &ChangedPaths) -> ChangedPaths {
        let used = files.used.among(changed).filter(|file| !self.is_foreign(file));
        used.chain(files.read.among(changed)).collect()
    }

    fn is_foreign(&self, file: &str) -> bool {
        self.foreign.contains(Path::new(file))
    }
}
