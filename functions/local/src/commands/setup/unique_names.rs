//! Gives each directory a name that no other's estates have.

use super::environments::Environments;
use super::names::{
    MAX_NAME_LENGTH, MIN_NAME_LENGTH, SUFFIX_LENGTH, estate, name_length_limit, plain_name, short,
    shortened,
};
use project_settings::Project;
use project_settings::paths::normalize;
use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;

/// Chooses the base name of each directory, so that no two estates have the same name. An estate
/// that is alone in its directory keeps its name in the `former` project, because its records are
/// stored under it.
pub(super) fn choose(
    directories: &BTreeMap<PathBuf, Environments>,
    former: &Project,
) -> BTreeMap<PathBuf, String> {
    let mut short_names = BTreeMap::<String, usize>::new();
    for path in directories.keys() {
        *short_names.entry(short(path)).or_default() += 1;
    }
    let mut former_names = BTreeMap::<PathBuf, Vec<&String>>::new();
    for (name, table) in &former.estates {
        former_names.entry(normalize(&table.directory)).or_default().push(name);
    }
    let mut ordered = Vec::new();
    for (path, environments) in directories {
        let kept = match former_names.get(path).map(Vec::as_slice) {
            Some(&[only]) if environments.plain.is_some() => Some(only.clone()),
            _ => None,
        };
        ordered.push((path, environments, kept));
    }
    ordered.sort_by_key(|(_, _, kept)| kept.is_none());
    let mut taken = BTreeSet::new();
    let mut bases = BTreeMap::new();
    for (path, environments, kept) in ordered {
        let estates = |base: &str| -> Vec<String> {
            environments.all().map(|(environment, _)| estate(base, environment)).collect()
        };
        let rooms = environments.all().map(|(environment, settings)| {
            let suffix = environment.map_or(0, |name| name.len() + 1);
            name_length_limit(settings.workspace.as_deref()).saturating_sub(suffix)
        });
        // An estate for which no name is short enough must not shorten the others.
        let room = rooms.filter(|room| *room >= MIN_NAME_LENGTH).min().unwrap_or(MAX_NAME_LENGTH);
        let full_name = plain_name(&path.to_string_lossy());
        let short = Some(short(path))
            .filter(|name| short_names.get(name) == Some(&1) || path.as_os_str().is_empty());
        let shortened_names =
            short.into_iter().chain([full_name.clone()]).map(|name| shortened(&name, room));
        let numbered =
            (2..).map(|number| format!("{}-{number}", shortened(&full_name, room - SUFFIX_LENGTH)));
        let base = kept
            .into_iter()
            .chain(shortened_names)
            .chain(numbered)
            .find(|base| estates(base).iter().all(|name| !taken.contains(name)))
            .unwrap_or_default();
        taken.extend(estates(&base));
        bases.insert(path.clone(), base);
    }
    bases
}
