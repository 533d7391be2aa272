//! Finds the environments of an `[estates.NAME]` table whose name contains `{env}`.

use crate::estate::Entry;
use crate::estate::PLACEHOLDER;
use crate::paths::is_outside;
use crate::paths::normalize;
use language::files::{FileKind, FileSystem};
use std::collections::BTreeSet;
use std::io::ErrorKind;
use std::path::{Path, PathBuf};

/// Checks the name of an environment. It becomes part of estate names, workspace names and paths.
///
/// # Errors
/// If it is not valid in all of those.
pub fn check_environment(name: &str) -> Result<(), String> {
    let is_plain = name.chars().all(|c| c.is_ascii_alphanumeric() || "-_.".contains(c));
    if is_plain && !name.split('.').any(str::is_empty) {
        Ok(())
    } else {
        Err(format!(
            "{name:?} cannot name an environment; use letters, digits, `-`, `_` and single dots between them"
        ))
    }
}

/// Whether Terraform reads a variable file of this name in the root module's directory without
/// being asked to.
pub fn is_loaded_automatically(file_name: &str) -> bool {
    let stem = file_name.trim_end_matches(".json").strip_suffix(".tfvars");
    stem.is_some_and(|stem| stem == "terraform" || stem.ends_with(".auto"))
}

/// The environment names that an `[estates.NAME]` table lists.
pub(crate) fn listed(names: &[String]) -> Result<BTreeSet<String>, String> {
    let mut environments = BTreeSet::new();
    for name in names {
        check_environment(name)?;
        if !environments.insert(name.clone()) {
            return Err(format!("`environments` has {name:?} twice; remove one"));
        }
    }
    if environments.is_empty() {
        Err("`environments` is empty; list some, or remove the table".to_owned())
    } else {
        Ok(environments)
    }
}

/// The environments that have a directory or at least one file of the entry, and those paths. An
/// environment that lacks another of its files still counts, so that its runs fail instead of the
/// estate disappearing.
pub(crate) fn discover(
    entry: &Entry,
    files: &dyn FileSystem,
) -> Result<(BTreeSet<String>, Vec<PathBuf>), String> {
    let directory = entry.directory.as_deref().ok_or("`directory` is missing; set it")?;
    if let Some(file) = entry.files().find(|file| file.contains('*')) {
        return Err(format!("{file:?} contains `*`; write {PLACEHOLDER} in its place"));
    }
    let in_directory = |file: &String| Path::new(directory).join(file);
    let (kind, patterns): (_, Vec<PathBuf>) = if directory.contains(PLACEHOLDER) {
        (FileKind::Directory, vec![directory.into()])
    } else {
        let patterns = entry.files().filter(|file| file.contains(PLACEHOLDER));
        (FileKind::File, patterns.map(in_directory).collect())
    };
    let shared: BTreeSet<PathBuf> =
        entry.files().map(|file| normalize(&in_directory(file))).collect();
    let is_automatic = |path: &Path| {
        path.parent() == Some(&*normalize(Path::new(directory)))
            && is_loaded_automatically(&path.file_name().unwrap_or_default().to_string_lossy())
    };
    let mut environments = BTreeSet::new();
    let mut paths = Vec::new();
    for pattern in &patterns {
        if is_outside(pattern) {
            return Err(format!(
                "{pattern:?} is outside the directory of plumb.toml; use a relative path inside it"
            ));
        }
        for (environment, path) in matches(&normalize(pattern).to_string_lossy(), kind, files)? {
            if !shared.contains(&path) && !is_automatic(&path) {
                environments.insert(environment);
                paths.push(path);
            }
        }
    }
    if !environments.is_empty() {
        return Ok((environments, paths));
    }
    match patterns.first() {
        Some(pattern) => Err(format!(
            "nothing matches {pattern:?}, so the table defines no estate; correct the path, or remove the table"
        )),
        None => Err(format!(
            "no path contains {PLACEHOLDER}, so the environments are not known; list them in `environments`"
        )),
    }
}

/// Each name that makes `pattern` the path of something of this kind, with that path. Only valid
/// names of environments match, so hidden files and copies such as `prod copy.tfvars` do not.
fn matches(
    pattern: &str,
    kind: FileKind,
    files: &dyn FileSystem,
) -> Result<Vec<(String, PathBuf)>, String> {
    let Some((before, after)) = pattern.split_once(PLACEHOLDER) else { return Ok(Vec::new()) };
    let (folder, prefix) = before.rsplit_once('/').unwrap_or((".", before));
    let suffix = after.split('/').next().unwrap_or_default();
    if suffix.contains(PLACEHOLDER) {
        return Err(format!(
            "{pattern:?} has {PLACEHOLDER} twice in one name; list the environments in `environments`"
        ));
    }
    let entries = match files.read_directory(Path::new(folder)) {
        Ok(entries) => entries,
        Err(error) if error.kind() == ErrorKind::NotFound => Vec::new(),
        Err(error) => return Err(format!("the directory {folder:?} cannot be read: {error}")),
    };
    let matches = entries.iter().filter_map(|entry| {
        let name = entry.name.to_string_lossy();
        let environment = name.strip_prefix(prefix)?.strip_suffix(suffix)?;
        let path = PathBuf::from(pattern.replace(PLACEHOLDER, environment));
        let is_valid = check_environment(environment).is_ok();
        (is_valid && files.kind(&path).ok()? == kind).then(|| (environment.to_owned(), path))
    });
    Ok(matches.collect())
}
