//! Works out which estates read the state of which others.

use super::enumeration::{enumeration, first_few};
use crate::survey::EstateSurvey;
use crate::working_directory::STATE_FILE;
use backends::terraform::BackendSettings;
use engine_model::state::existing_state::DEFAULT_WORKSPACE;
use project_settings::Project;
use project_settings::paths::normalize;
use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

/// The upstream estates of each estate. There are no cycles.
pub(crate) type Dependencies = BTreeMap<String, BTreeSet<String>>;

/// The settings that identify a state.
type StateId = BTreeMap<String, String>;

/// Notes for `plumb.toml`, by the absolute path of the directory that they are about.
pub(super) type Notes = BTreeMap<PathBuf, Vec<String>>;

/// The estates of each state.
fn owners(estates: &BTreeMap<String, EstateSurvey>) -> BTreeMap<StateId, Vec<&str>> {
    let mut owners = BTreeMap::<StateId, Vec<&str>>::new();
    for (name, estate) in estates {
        let id = state_id(&estate.backend, estate.workspace.as_str(), &estate.directory);
        owners.entry(id).or_default().push(name);
    }
    owners
}

/// The groups of estates whose backends are complete and name the same state.
pub(super) fn with_same_state(estates: &BTreeMap<String, EstateSurvey>) -> Vec<Vec<&str>> {
    let is_known = |name: &&str| {
        estates.get(*name).is_some_and(|estate| {
            !estate.is_unit()
                && estate.backend.missing_settings().is_empty()
                && estate.backend.names().next().is_some()
        })
    };
    owners(estates)
        .into_values()
        .filter(|names| names.len() > 1 && names.iter().all(is_known))
        .collect()
}

/// Matches each `terraform_remote_state` with the one estate that has its state, and each
/// Terragrunt dependency with its unit. The notes explain the others.
pub(super) fn find(estates: &BTreeMap<String, EstateSurvey>) -> (Dependencies, Notes) {
    add_to(Dependencies::new(), estates)
}

/// The `depends_on` of each estate, and the further dependencies that its files show.
pub(crate) fn for_project(root: &Path, project: &Project) -> Dependencies {
    let mut declared = Dependencies::new();
    let mut estates = BTreeMap::new();
    for (name, table) in &project.estates {
        declared.insert(name.clone(), table.depends_on.iter().cloned().collect());
        estates.insert(name.clone(), EstateSurvey::read(root, table, project.language.dialect));
    }
    add_to(declared, &estates).0
}

pub(super) fn add_to(
    mut dependencies: Dependencies,
    estates: &BTreeMap<String, EstateSurvey>,
) -> (Dependencies, Notes) {
    let owners = owners(estates);
    let units: BTreeMap<&Path, &str> = estates
        .iter()
        .filter(|(_, estate)| estate.is_unit())
        .map(|(name, estate)| (&*estate.directory, name.as_str()))
        .collect();
    let mut notes = Notes::new();
    let mut note = |directory: &Path, text: String| {
        notes.entry(directory.to_owned()).or_default().push(text);
    };
    // The environments of a directory usually share one note.
    let mut readers = BTreeMap::<(&Path, Vec<String>), Vec<&str>>::new();
    for (name, estate) in estates {
        let state_dependencies = estate.remote_states.iter().map(|(address, state)| {
            let owner = state.as_ref().and_then(|state| {
                let mut id = state_id(&state.backend, &state.workspace, &estate.directory);
                // Backends often get their bucket from -backend-config.
                if !owners.contains_key(&id) {
                    id.remove("bucket");
                }
                owners.get(&id).filter(|owners| owners.len() == 1).map(|owners| owners[0])
            });
            owner.ok_or_else(|| address.clone())
        });
        let unit_dependencies =
            estate.unit.iter().flat_map(|unit| &unit.dependencies).map(|path| {
                let folder = path.file_name().unwrap_or_default();
                units
                    .get(&**path)
                    .copied()
                    .ok_or_else(|| format!("a dependency on the folder {folder:?}"))
            });
        let mut unmatched = Vec::new();
        for owner in state_dependencies.chain(unit_dependencies) {
            match owner {
                Ok(owner) if reaches(&dependencies, owner, name) => note(
                    &estate.directory,
                    format!(
                        "{name} reads the state of {owner}, which would make a cycle, so depends_on does not list it."
                    ),
                ),
                Ok(owner) => {
                    dependencies.entry(name.clone()).or_default().insert(owner.to_owned());
                }
                Err(description) => unmatched.push(description),
            }
        }
        if !unmatched.is_empty() {
            readers.entry((&estate.directory, unmatched)).or_default().push(name);
        }
        if let Some(unit) = estate.unit.as_ref().filter(|unit| !unit.unread.is_empty()) {
            note(
                &estate.directory,
                format!(
                    "Only Terragrunt can evaluate {} of {name}, so its depends_on may be incomplete. Runs also learn their dependencies when they plan.",
                    unit.unread.join(" and ")
                ),
            );
        }
    }
    for ((directory, unmatched), names) in &readers {
        note(directory, unmatched_note(names, unmatched));
    }
    (dependencies, notes)
}

fn unmatched_note(names: &[&str], unmatched: &[String]) -> String {
    let have = if names.len() == 1 { "has" } else { "have" };
    let were = if unmatched.len() == 1 { "was" } else { "were" };
    format!(
        "{} {have} {}, which {were} not matched to an estate. Add any estate that is read to depends_on.",
        first_few(names),
        enumeration(unmatched)
    )
}

fn state_id(backend: &BackendSettings, workspace: &str, directory: &Path) -> StateId {
    // A `cloud` block is read through the `remote` backend.
    if backend.is_hcp()
        && let Some(id) = backend.state_id(workspace)
    {
        return StateId::from([("hcp".to_owned(), id)]);
    }
    let mut id = backend.location().0;
    id.entry("prefix".to_owned())
        .and_modify(|prefix| *prefix = prefix.trim_matches('/').to_owned());
    if backend.kind == BackendSettings::LOCAL {
        let path = normalize(&directory.join(backend.string("path").unwrap_or(STATE_FILE)));
        id = StateId::from([("path".to_owned(), path.to_string_lossy().into_owned())]);
    }
    // The prefix does not apply to the default workspace, and `env:` is the same as none.
    id.retain(|name, value| {
        name != "workspace_key_prefix" || workspace != DEFAULT_WORKSPACE && value != "env:"
    });
    id.insert("workspace".to_owned(), workspace.to_owned());
    id
}

/// Whether `from` is `to` or depends on it.
fn reaches(dependencies: &Dependencies, from: &str, to: &str) -> bool {
    let mut pending = vec![from];
    let mut seen = BTreeSet::from([from]);
    while let Some(estate) = pending.pop() {
        let upstream = dependencies.get(estate).into_iter().flatten().map(String::as_str);
        pending.extend(upstream.filter(|upstream| seen.insert(upstream)));
    }
    seen.contains(to)
}
