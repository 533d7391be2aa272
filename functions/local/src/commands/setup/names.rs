//! Names the estates after their directories.

use project_settings::unnamed_estate;
use std::collections::{BTreeMap, BTreeSet};
use std::ffi::OsStr;
use std::path::Path;

/// Folders that say only what kind of files they hold.
const TOOLING: [&str; 5] = ["iac", "src", "terraform", "terragrunt", "tf"];
/// Folders that only group root modules.
const CONTAINERS: [&str; 6] =
    ["accounts", "components", "deployments", "layers", "projects", "stacks"];
/// Folders that group environments, so that the folder below is the name of one.
const ENVIRONMENTS: [&str; 4] = ["env", "environment", "environments", "envs"];
/// Folders that often only group root modules, but may also name an environment or a component.
const AMBIGUOUS: [&str; 6] = ["deploy", "domains", "infra", "infrastructure", "live", "services"];
/// The maximum length of a [`plain_name`]. It leaves room for a numeric suffix within the 63
/// characters of a Kubernetes label.
pub(super) const MAX_NAME_LENGTH: usize = 56;
/// The maximum length of the name that records are stored under: `ESTATE..WORKSPACE`.
const MAX_STORED_NAME_LENGTH: usize = 100;
/// No name is shortened to less than this.
pub(super) const MIN_NAME_LENGTH: usize = 8;
/// The length of the suffix that tells equal names apart.
pub(super) const SUFFIX_LENGTH: usize = 3;

/// The maximum length of the name of an estate in a workspace.
pub(super) fn name_length_limit(workspace: Option<&str>) -> usize {
    MAX_STORED_NAME_LENGTH.saturating_sub(workspace.map_or(0, |name| name.len() + "..".len()))
}

/// The last words of an ASCII name that fit into `room`.
pub(super) fn shortened(name: &str, room: usize) -> String {
    let start = name.len().saturating_sub(room.max(MIN_NAME_LENGTH - SUFFIX_LENGTH));
    let word = name.match_indices('-').map(|(at, _)| at + 1).find(|at| *at >= start);
    let start = word.filter(|at| start > 0 && *at < name.len()).unwrap_or(start);
    name.get(start..).unwrap_or(name).to_owned()
}

/// The name of an estate of a directory whose name is `base`. That is empty for the top of the
/// repository.
pub(super) fn estate(base: &str, environment: Option<&str>) -> String {
    match (base, environment) {
        ("", None) => unnamed_estate().map(|name| name.to_string()).unwrap_or_default(),
        ("", Some(environment)) => environment.to_owned(),
        (_, None) => base.to_owned(),
        (_, Some(environment)) => format!("{base}-{environment}"),
    }
}

/// The folders that lead to a repository's root modules.
#[derive(Default)]
pub(super) struct Folders<'a> {
    roots: BTreeSet<&'a Path>,
    /// For each folder, how many of its subfolders group root modules under a name of their own.
    named_groups: BTreeMap<&'a Path, usize>,
    /// For each folder, how many of its subfolders are root modules.
    root_counts: BTreeMap<&'a Path, usize>,
}

impl<'a> Folders<'a> {
    pub(super) fn new(roots: impl Iterator<Item = &'a Path>) -> Folders<'a> {
        let mut folders = Folders { roots: roots.collect(), ..Folders::default() };
        let groups: BTreeSet<&Path> =
            folders.roots.iter().flat_map(|root| root.ancestors().skip(1)).collect();
        for group in groups {
            if let Some(parent) = group.parent()
                && !is_container(group)
                && !is_named(group, &AMBIGUOUS)
            {
                *folders.named_groups.entry(parent).or_default() += 1;
            }
        }
        for parent in folders.roots.iter().filter_map(|root| root.parent()) {
            *folders.root_counts.entry(parent).or_default() += 1;
        }
        folders
    }

    /// The path without the folders that only group root modules, and without one that repeats the
    /// one above it. The names of root modules and environments stay.
    pub(super) fn short_name(&self, root: &Path) -> String {
        let Some(parent) = root.parent() else { return String::new() };
        let mut kept: Vec<&Path> =
            parent.ancestors().filter(|folder| self.is_name(folder)).collect();
        kept.reverse();
        // In `api/terraform`, the root module is `api`.
        let is_alone = self.root_counts.get(parent).is_none_or(|count| *count == 1);
        if kept.is_empty() || !is_alone || !is_named(root, &TOOLING) {
            kept.push(root);
        }
        let mut parts: Vec<_> = kept
            .iter()
            .filter_map(|folder| folder.file_name())
            .map(OsStr::to_string_lossy)
            .collect();
        parts.dedup();
        whole_name(&parts.join("/"))
    }

    /// Whether a folder above a root module belongs in its name.
    fn is_name(&self, folder: &Path) -> bool {
        let Some(parent) = folder.parent() else { return false };
        if is_named(folder, &TOOLING) {
            return false;
        }
        if self.roots.contains(folder) || is_named(parent, &ENVIRONMENTS) {
            return true;
        }
        // Beside `staging/`, `live/` is an environment.
        if is_named(folder, &AMBIGUOUS) {
            return self.named_groups.contains_key(parent);
        }
        !is_container(folder)
    }
}

fn is_container(folder: &Path) -> bool {
    is_named(folder, &TOOLING) || is_named(folder, &CONTAINERS) || is_named(folder, &ENVIRONMENTS)
}

fn is_named(folder: &Path, names: &[&str]) -> bool {
    names.iter().any(|name| folder.ends_with(name))
}

/// Reduces text to letters, digits, `_` and `-`. It keeps the start of a path, which often names
/// the account or the environment that patterns such as `prod-*` select.
pub(super) fn whole_name(text: &str) -> String {
    let words: Vec<&str> = text
        .split(|c: char| !c.is_ascii_alphanumeric() && c != '_')
        .filter(|word| !word.is_empty())
        .collect();
    if words.is_empty() { "estate".to_owned() } else { words.join("-") }
}

/// The last [`MAX_NAME_LENGTH`] characters of the [`whole_name`].
pub(super) fn plain_name(text: &str) -> String {
    let name = whole_name(text);
    name[name.len().saturating_sub(MAX_NAME_LENGTH)..].trim_start_matches('-').to_owned()
}
