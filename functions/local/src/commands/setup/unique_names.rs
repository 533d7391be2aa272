//! Gives each directory a name that no other's estates have.

use super::environments::Environments;
use super::names::{
    Folders, MAX_NAME_LENGTH, MIN_NAME_LENGTH, SUFFIX_LENGTH, estate, name_length_limit, shortened,
    whole_name,
};
use engine_model::state::existing_state::DEFAULT_WORKSPACE;
use project_settings::paths::normalize;
use project_settings::{EstateTable, Project};
use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

/// The names of estates, by their environment.
type ByEnvironment = BTreeMap<Option<String>, String>;

/// The names of one directory's estates.
pub(super) struct Names {
    pub(super) base: String,
    /// Those that are not derived from `base`.
    pub(super) own: ByEnvironment,
}

/// Chooses names so that no two estates have the same. An estate of the `former` project keeps its
/// name, because its records are stored under it.
pub(super) fn choose(
    directories: &BTreeMap<PathBuf, Environments>,
    former: &Project,
) -> BTreeMap<PathBuf, Names> {
    let folders = Folders::new(directories.keys().map(PathBuf::as_path));
    let mut short_names = BTreeMap::<String, usize>::new();
    for path in directories.keys() {
        *short_names.entry(folders.short_name(path)).or_default() += 1;
    }
    let mut former_tables = BTreeMap::<PathBuf, Vec<&EstateTable>>::new();
    for table in former.estates.values() {
        former_tables.entry(normalize(&table.directory)).or_default().push(table);
    }
    let mut ordered = Vec::new();
    let mut taken = BTreeSet::new();
    for (path, environments) in directories {
        let tables = former_tables.remove(path).unwrap_or_default();
        let kept = kept_names(environments, tables);
        taken.extend(kept.values().cloned());
        ordered.push((path, environments, kept));
    }
    ordered.sort_by_key(|(_, _, kept)| kept.is_empty());

    let mut names = BTreeMap::new();
    for (path, environments, mut kept) in ordered {
        let new_estates = |base: &str| -> Vec<String> {
            let all = environments.all().map(|(environment, _)| environment);
            all.filter(|environment| !kept.contains_key(&environment.map(str::to_owned)))
                .map(|environment| estate(base, environment))
                .collect()
        };
        let rooms = environments.all().map(|(environment, settings)| {
            let suffix = environment.map_or(0, |name| name.len() + 1);
            name_length_limit(settings.workspace.as_deref()).saturating_sub(suffix)
        });
        // An estate for which no name is short enough must not shorten the others.
        let room = rooms.filter(|room| *room >= MIN_NAME_LENGTH).min().unwrap_or(MAX_NAME_LENGTH);
        let full_name = whole_name(&path.to_string_lossy());
        let short = Some(folders.short_name(path))
            .filter(|name| short_names.get(name) == Some(&1) || path.as_os_str().is_empty());
        let shortened_names =
            short.into_iter().chain([full_name.clone()]).map(|name| shortened(&name, room));
        let numbered =
            (2..).map(|number| format!("{}-{number}", shortened(&full_name, room - SUFFIX_LENGTH)));
        let base = kept
            .iter()
            .find_map(|(environment, name)| base_of(name, environment.as_deref()))
            .into_iter()
            .chain(shortened_names)
            .chain(numbered)
            .find(|base| new_estates(base).iter().all(|name| !taken.contains(name)))
            .unwrap_or_default();
        taken.extend(new_estates(&base));
        kept.retain(|environment, name| *name != estate(&base, environment.as_deref()));
        names.insert(path.clone(), Names { base, own: kept });
    }
    names
}

/// The base from which an estate's name is derived, if there is one.
fn base_of(name: &str, environment: Option<&str>) -> Option<String> {
    let Some(environment) = environment else { return Some(name.to_owned()) };
    match name.strip_suffix(environment)? {
        "" => Some(String::new()),
        start => start.strip_suffix('-').map(str::to_owned),
    }
}

/// The names of the former tables of a directory, for the estates that have their states.
fn kept_names(environments: &Environments, tables: Vec<&EstateTable>) -> ByEnvironment {
    let mut by_state = BTreeMap::<StateKey, Vec<&EstateTable>>::new();
    for table in tables {
        let workspace = table.workspace.clone().unwrap_or_default();
        let key = state_key(workspace.as_str(), &table.backend_files);
        by_state.entry(key).or_default().push(table);
    }
    let mut kept = ByEnvironment::new();
    let mut unmatched = Vec::new();
    for (environment, settings) in environments.all() {
        let workspace = settings.workspace.as_deref().unwrap_or(DEFAULT_WORKSPACE);
        let tables = by_state.entry(state_key(workspace, &settings.backend_files)).or_default();
        if settings.doubt.is_none() && tables.len() == 1 {
            kept.insert(environment.map(str::to_owned), tables.remove(0).name.clone());
        } else {
            unmatched.push(environment);
        }
    }

    // People edit what setup writes, so a table may name its state in another way.
    let mut left: Vec<&EstateTable> = by_state.into_values().flatten().collect();
    for environment in unmatched {
        let is_for_environment = |table: &&EstateTable| match environment {
            Some(_) => {
                table.environment.as_deref() == environment
                    || base_of(&table.name, environment).is_some()
            }
            None => left.len() == 1,
        };
        if let Some(position) = left.iter().position(is_for_environment) {
            kept.insert(environment.map(str::to_owned), left.remove(position).name.clone());
        }
    }
    kept
}

/// The workspace and the backend files that select one of a root module's states.
type StateKey = (String, Vec<PathBuf>);

fn state_key(workspace: &str, backend_files: &[impl AsRef<Path>]) -> StateKey {
    (workspace.to_owned(), backend_files.iter().map(|file| normalize(file.as_ref())).collect())
}
