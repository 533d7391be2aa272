//! Names the estates after their directories.

use project_settings::unnamed_estate;
use std::borrow::Cow;
use std::path::Path;

/// Folders that only group root modules, and say nothing about one.
const GROUPING: [&str; 16] = [
    "accounts",
    "components",
    "deploy",
    "deployments",
    "domains",
    "iac",
    "infra",
    "infrastructure",
    "layers",
    "live",
    "projects",
    "src",
    "stacks",
    "terraform",
    "terragrunt",
    "tf",
];
/// Folders that group the environments of the folder above them.
const ENVIRONMENTS: [&str; 3] = ["env", "environments", "envs"];
/// The maximum length of a generated name. It leaves room for a numeric suffix within the 63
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

/// The path without grouping folders, and without a folder that only repeats the one above it.
pub(super) fn short(path: &Path) -> String {
    let mut parts: Vec<_> = path.iter().map(|part| part.to_string_lossy()).collect();
    let Some(last) = parts.pop() else { return String::new() };
    parts.retain(|part| !GROUPING.contains(&&**part));
    if parts.is_empty() || !GROUPING.contains(&&*last) {
        parts.push(last);
    }
    // At the start, such a folder stays: `envs-prod` says more than `prod`.
    let first = parts.first().cloned();
    let is_last = |part: &Cow<'_, str>| path.ends_with(&**part);
    parts.retain(|part| {
        !ENVIRONMENTS.contains(&&**part) || first.as_ref() == Some(part) || is_last(part)
    });
    parts.dedup();
    plain_name(&parts.join("/"))
}

/// Reduces text to letters, digits, `_` and `-`, and keeps its last [`MAX_NAME_LENGTH`] characters.
pub(super) fn plain_name(text: &str) -> String {
    let name = text
        .split(|c: char| !c.is_ascii_alphanumeric() && c != '_')
        .filter(|word| !word.is_empty())
        .collect::<Vec<_>>()
        .join("-");
    match name[name.len().saturating_sub(MAX_NAME_LENGTH)..].trim_start_matches('-') {
        "" => "estate".to_owned(),
        name => name.to_owned(),
    }
}
