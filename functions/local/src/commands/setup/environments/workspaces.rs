//! Names the environment of a workspace. HCP Terraform needs names that are unique in an
//! organization, so many teams use `COMPONENT-ENVIRONMENT`.

use super::super::names;
use project_settings::check_environment;
use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

const SEPARATORS: [char; 2] = ['-', '_'];

/// The environment of each workspace of the root module in `directory`. No two are equal.
/// `with_files` has the environments that variable files are for.
pub(super) fn environments<'w>(
    directory: &Path,
    workspaces: &BTreeSet<&'w str>,
    with_files: &BTreeSet<&str>,
) -> BTreeMap<&'w str, String> {
    let module = dashed(&names::Folders::default().short_name(directory));
    let folder = directory.file_name().map(|name| dashed(&name.to_string_lossy()));
    let mut matched_files = BTreeMap::<&str, usize>::new();
    for (component, rest) in workspaces.iter().flat_map(|name| splits(name)) {
        *matched_files.entry(component).or_default() += usize::from(with_files.contains(rest));
    }
    // A file's name alone proves nothing: `non-prod` is not the environment `prod`.
    let is_component = |prefix: &str| {
        let words = dashed(prefix);
        module.ends_with(&words)
            || folder.as_ref().is_some_and(|folder| words.ends_with(folder))
            || matched_files.get(prefix).is_some_and(|count| *count > 1)
    };
    let mut taken: BTreeSet<String> = workspaces.iter().map(|&name| name.to_owned()).collect();
    let mut environments = BTreeMap::new();
    for &workspace in workspaces {
        let rests: Vec<&str> = splits(workspace)
            .filter(|(prefix, _)| is_component(prefix))
            .map(|(_, rest)| rest)
            .collect();
        let rest = rests.iter().find(|rest| with_files.contains(**rest)).or(rests.last());
        let name = usable(rest.unwrap_or(&workspace), workspace, module.len());
        let name = if taken.insert(name.clone()) { name } else { workspace.to_owned() };
        environments.insert(workspace, name);
    }
    environments
}

/// Each way to divide a name into a component and the rest.
fn splits(name: &str) -> impl Iterator<Item = (&str, &str)> {
    name.match_indices(SEPARATORS)
        .map(|(at, _)| (&name[..at], &name[at + 1..]))
        .filter(|(component, rest)| !component.is_empty() && !rest.is_empty())
}

/// A name with a dash before each word, so that `ends_with` compares whole words.
fn dashed(name: &str) -> String {
    format!("-{}", name.replace(SEPARATORS, "-").to_ascii_lowercase())
}

/// Makes a name valid, and short enough for an estate in this workspace. The module's name, of
/// length `module`, may take half of the room.
fn usable(name: &str, workspace: &str, module: usize) -> String {
    let valid = match check_environment(name) {
        Ok(()) => name.to_owned(),
        Err(_) => names::plain_name(name),
    };
    let room = names::name_length_limit(Some(workspace));
    names::shortened(
        &valid,
        room.saturating_sub(module.min(room / 2).max(names::MIN_NAME_LENGTH + 1)),
    )
}
