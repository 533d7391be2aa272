//! Collects paths, which may be absolute or relative to the root module, as paths of the
//! repository.

use super::settings_files;
use crate::environment::function::{OpenBundle, real_path_in};
use project_settings::paths::normalize;
use run_model::used_paths::{Links, UsedPaths};
use std::collections::BTreeSet;
use std::path::{Component, Path, PathBuf};
use std::sync::{Mutex, MutexGuard, PoisonError};
use values::Value;

/// A longer string is content, and is not searched for paths.
const MAX_ARGUMENT_LENGTH: usize = 4_096;
const WILDCARDS: [char; 4] = ['*', '?', '[', '{'];

pub(super) struct Recorder {
    root: PathBuf,
    /// The root module's directory, without the commit's links.
    directory: PathBuf,
    /// The variable and backend files of other estates in it, and the directories above those.
    foreign: BTreeSet<PathBuf>,
    paths: Mutex<UsedPaths>,
}

impl Recorder {
    pub(super) fn new(bundle: &OpenBundle) -> Recorder {
        let root = normalize(&bundle.root);
        let directory = root.join(bundle.real_directory());
        let own_directory = settings_files::own_directory(bundle);
        let others = settings_files::for_other_estates(bundle, &Links::default());
        let foreign = others
            .iter()
            .filter_map(|file| file.strip_prefix(&own_directory).ok())
            .flat_map(Path::ancestors)
            .map(Path::to_owned)
            .collect();
        Recorder { root, directory, foreign, paths: Mutex::default() }
    }

    pub(super) fn paths(&self) -> UsedPaths {
        self.lock().clone()
    }

    /// Adds a file, or a directory with everything below it.
    pub(super) fn add(&self, path: &Path) {
        // Some programs remove `..` from a path before the system resolves it.
        for path in [path, &*self.resolve_parents(path)] {
            if let Some(path) = self.in_repository(path) {
                self.lock().add(path);
            }
        }
    }

    pub(super) fn add_listing(&self, directory: &Path, subdirectories: BTreeSet<String>) {
        if let Some(directory) = self.in_repository(directory) {
            self.lock().add_listing(directory, subdirectories);
        }
    }

    /// Adds the paths that the strings in a value name. A provider may read any of them. A string
    /// that is unknown names the directory that it is known to begin with.
    pub(super) fn add_arguments(&self, value: &Value) {
        let prefix = value.refinement().and_then(|refinement| refinement.string_prefix.as_deref());
        match value.as_str().or_else(|| Some(prefix?.rsplit_once('/')?.0)) {
            Some(text) => self.add_argument(text),
            None => {
                for (_, element) in value.elements().into_iter().flatten() {
                    self.add_arguments(element);
                }
            }
        }
    }

    fn add_argument(&self, text: &str) {
        let may_be_foreign =
            !self.foreign.is_empty() && (1..=MAX_ARGUMENT_LENGTH).contains(&text.len());
        if may_be_foreign && self.foreign.contains(&normalize(Path::new(text))) {
            self.add(Path::new(text));
        }
        // Any other path is in the root module's directory, which counts as used anyway.
        let may_leave =
            |text: &str| text.contains("..") || text.contains(&*self.root.to_string_lossy());
        if text.len() > MAX_ARGUMENT_LENGTH || !may_leave(text) {
            return;
        }
        if !text.contains('\n') {
            self.add(&without_pattern(text));
        }
        // A command line or JSON can name paths too. Its words count only if they exist, and
        // `cd ..` uses no file.
        let words =
            text.split(|character: char| character.is_whitespace() || "\"',;=".contains(character));
        for word in words.filter(|word| may_leave(word)) {
            let path = self.resolve_parents(&without_pattern(word));
            if !self.directory.starts_with(&path) && path.starts_with(&self.root) && path.exists() {
                self.add(&path);
            }
        }
    }

    /// The absolute path without `..`. After a link, `..` leads to the parent of the link's target.
    fn resolve_parents(&self, path: &Path) -> PathBuf {
        let path = self.directory.join(path);
        let resolved =
            path.ancestors().find(|ancestor| ancestor.ends_with("..")).and_then(|start| {
                let real = self.root.join(real_path_in(&self.root, start)?);
                Some(real.join(path.strip_prefix(start).ok()?))
            });
        normalize(resolved.as_deref().unwrap_or(&path))
    }

    fn in_repository(&self, path: &Path) -> Option<PathBuf> {
        let path = normalize(&self.directory.join(path));
        // A commit's paths are UTF-8, and so is the stored list.
        path.strip_prefix(&self.root).ok()?.to_str().map(PathBuf::from)
    }

    fn lock(&self) -> MutexGuard<'_, UsedPaths> {
        self.paths.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// A path or a `file://` URL, up to its first name with a wildcard.
fn without_pattern(text: &str) -> PathBuf {
    let is_plain = |part: &Component<'_>| !part.as_os_str().to_string_lossy().contains(WILDCARDS);
    Path::new(text.strip_prefix("file://").unwrap_or(text))
        .components()
        .take_while(is_plain)
        .collect()
}
