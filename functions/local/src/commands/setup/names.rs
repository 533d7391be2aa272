//! Names the estates after their directories.

use super::environments::Environments;
use project_settings::paths::normalize;
use project_settings::{Project, unnamed_estate};
use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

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
const LONGEST_NAME: usize = 56;

/// The name of an estate of a directory whose name is `base`. That is empty for the top of the repository.
pub(super) fn estate(base: &str, environment: Option<&str>) -> String {
    match (base, environment) {
        ("", None) => unnamed_estate().map(|name| name.to_string()).unwrap_or_default(),
        ("", Some(environment)) => environment.to_owned(),
        (_, None) => base.to_owned(),
        (_, Some(environment)) => format!("{base}-{environment}"),
    }
}

/// Chooses the base name of each directory, so that no two estates have the same name. An estate that is alone in its directory keeps
/// its name in the `former` project, because its records are stored under it.
pub(super) fn choose(
    directories: &BTreeMap<PathBuf, Environments>,
    former: &Project,
) -> BTreeMap<PathBuf, String> {
    let mut short_names = BTreeMap::<String, usize>::new();
    directories.keys().for_each(|path| *short_names.entry(short(path)).or_default() += 1);
    let mut former_names = BTreeMap::<PathBuf, Vec<&String>>::new();
    for (name, table) in &former.estates {
        former_names.entry(normalize(&table.directory)).or_default().push(name);
    }
    let kept = |path: &PathBuf, found: &Environments| match former_names.get(path)?[..] {
        [only] if found.plain.is_some() => Some(only.clone()),
        _ => None,
    };
    let mut ordered: Vec<_> =
        directories.iter().map(|(path, found)| (path, found, kept(path, found))).collect();
    ordered.sort_by_key(|(_, _, kept)| kept.is_none());
    let (mut taken, mut bases) = (BTreeSet::new(), BTreeMap::new());
    for (path, found, kept) in ordered {
        let estates = |base: &str| -> Vec<String> {
            let named = found.named.keys().map(|name| Some(name.as_str()));
            found.plain.iter().map(|_| None).chain(named).map(|it| estate(base, it)).collect()
        };
        let whole = plain_name(&path.to_string_lossy());
        let short = Some(short(path))
            .filter(|name| short_names.get(name) == Some(&1) || path.as_os_str().is_empty());
        let numbered = (2..).map(|number| format!("{whole}-{number}"));
        let mut choices = kept.into_iter().chain(short).chain([whole.clone()]).chain(numbered);
        let base = choices
            .find(|base| estates(base).iter().all(|it| !taken.contains(it)))
            .unwrap_or_default();
        taken.extend(estates(&base));
        bases.insert(path.clone(), base);
    }
    bases
}

/// The path without grouping folders, and without a folder that only repeats the one above it.
fn short(path: &Path) -> String {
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

/// Reduces text to letters, digits, `_` and `-`, and keeps its last [`LONGEST_NAME`] characters.
pub(super) fn plain_name(text: &str) -> String {
    let words = text.split(|c: char| !c.is_ascii_alphanumeric() && c != '_');
    let name = words.filter(|word| !word.is_empty()).collect::<Vec<_>>().join("-");
    match name[name.len().saturating_sub(LONGEST_NAME)..].trim_start_matches('-') {
        "" => "estate".to_owned(),
        name => name.to_owned(),
    }
}
