//! Adds the estates that `plumb.toml` lacks.

use super::document::{Document, WrittenEstate, unusable};
use crate::commands::setup::doubt::Doubt;
use crate::commands::setup::entries::Directory;
use crate::commands::setup::enumeration::first_few;
use crate::commands::setup::environments::EstateSettings;
use crate::commands::setup::files::{key, quoted, relative};
use crate::commands::setup::layout::{self, Layout, OpenQuestions};
use crate::commands::setup::{dependencies, existing_states, root_modules};
use crate::failure::Failure;
use crate::survey::EstateSurvey;
use backends::terraform::BackendReader;
use engine_model::state::existing_state::DEFAULT_WORKSPACE;
use language::files::Disk;
use project_settings::paths::normalize;
use project_settings::{EstateTable, PLACEHOLDER, Project};
use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

/// The layout with the new estates. It has a new text only if something was added.
pub(super) async fn extend(
    root: &Path,
    old: &Project,
    backends: Option<BackendReader>,
) -> Result<Layout, Failure> {
    let path = root.join(project_settings::FILE);
    let mut document = Document::read(&path)?;
    let listed = layout::listed_files(root)?;
    let listed: Vec<&str> = listed.iter().map(String::as_str).collect();
    let config_dirs = root_modules::find(root, &listed);
    let (mut directories, mut notes) =
        layout::directories(root, &listed, &config_dirs, backends.as_ref()).await;
    remove_known(&mut directories, old, &document.original);
    match &backends {
        Some(backends) => notes.extend(
            Box::pin(existing_states::keep_existing(root, &mut directories, backends)).await,
        ),
        None => notes.extend(remove_unconfirmed(&mut directories, &document.original)),
    }
    let joining = name_estates(&mut directories, old, &document);

    let mut estates = layout::survey(root, old);
    for table in directories.iter_mut().flat_map(Directory::define) {
        estates.insert(table.name.clone(), EstateSurvey::read(root, &table, old.language.dialect));
    }
    let declared = old
        .estates
        .values()
        .map(|table| (table.name.clone(), table.depends_on.iter().cloned().collect()));
    let sharing: BTreeSet<String> =
        dependencies::with_same_state(&estates).into_iter().flatten().map(str::to_owned).collect();
    estates.retain(|name, _| old.estates.contains_key(name) || !sharing.contains(name));
    let (upstream, mut unmatched) = dependencies::add_to(declared.collect(), &estates);
    for directory in &mut directories {
        directory.doubt(Doubt::SameState, |name| sharing.contains(name));
        directory.retain(|name, _, settings| {
            if settings.doubt.is_some() {
                return true;
            }
            let Some(member) = joining.get(name) else { return true };
            !document.add_environment(&member.table, &member.environment)
        });
        if directory.estates().next().is_some() {
            let own = unmatched.remove(&normalize(&root.join(&directory.path)));
            directory.environments.notes.extend(own.into_iter().flatten());
            document.append(&directory.text(root, &upstream));
        }
    }
    notes.extend(layout::guess_notes(&directories));

    let text = document.text();
    let project = Project::parse(&text, [], Some(&Disk::new(root)))
        .map_err(|error| unusable(&path, &error))?;
    let has_guesses = directories.iter().any(Directory::has_guesses);
    Ok(Layout {
        estates: layout::survey(root, &project),
        project,
        new_text: (text != document.original).then_some(text),
        notes,
        open: OpenQuestions { has_guesses, ..OpenQuestions::default() },
    })
}

/// The files that several environments of a directory read.
type Shared = BTreeSet<String>;

fn shared_files(directory: &Directory) -> Shared {
    let files = directory
        .environments
        .all()
        .flat_map(|(_, settings)| settings.var_files.iter().chain(&settings.backend_files));
    let mut seen = BTreeSet::new();
    files.filter(|file| !seen.insert(*file)).cloned().collect()
}

/// Removes the new environments of each directory in which an earlier `-workspaces` has found some
/// without a state. Returns a note that names them.
fn remove_unconfirmed(directories: &mut [Directory], text: &str) -> Option<String> {
    let lines: BTreeSet<&str> = text.lines().map(str::trim).collect();
    let mut left_out = Vec::new();
    for directory in directories {
        if !lines.contains(directory.absent_states_comment().as_str()) {
            continue;
        }
        directory.retain(|name, environment, settings| {
            let is_unconfirmed = existing_states::is_unconfirmed(environment, settings);
            if is_unconfirmed {
                left_out.push(name.to_owned());
            }
            !is_unconfirmed
        });
    }
    (!left_out.is_empty()).then(|| {
        format!(
            "Left out, because they may have no state: {}. Add -workspaces to get those that have one. List a new environment in plumb.toml yourself.",
            first_few(&left_out)
        )
    })
}

/// Removes the estates that the file defines under any name, or has as comments.
fn remove_known(directories: &mut [Directory], old: &Project, text: &str) {
    let comments: BTreeSet<&str> =
        text.lines().filter_map(|line| Some(line.trim().strip_prefix('#')?.trim())).collect();
    let mut defined = BTreeMap::<PathBuf, Vec<&EstateTable>>::new();
    for table in old.estates.values() {
        defined.entry(normalize(&table.directory)).or_default().push(table);
    }
    let has_table = |name: &str| comments.contains(format!("[estates.{}]", key(name)).as_str());
    for directory in directories {
        let tables = defined.remove(&directory.path).unwrap_or_default();
        let path = quoted(&relative(&directory.path).unwrap_or_else(|| ".".to_owned()));
        let is_commented =
            tables.is_empty() && comments.contains(format!("directory = {path}").as_str());
        let has_guesses = has_table(&directory.estate(Some(PLACEHOLDER)));
        let shared = shared_files(directory);
        directory.retain(|name, environment, settings| {
            let is_defined =
                tables.iter().any(|table| stands_for(table, environment, settings, &shared));
            let is_guessed = has_guesses && settings.doubt.is_some();
            !(is_defined || is_commented || is_guessed || has_table(name))
        });
    }
}

/// Whether a table of the same directory stands for an estate that setup has found. People edit
/// what setup writes, so the settings need not be equal.
fn stands_for(
    table: &EstateTable,
    environment: Option<&str>,
    detected: &EstateSettings,
    shared: &Shared,
) -> bool {
    let workspace = table.workspace.as_ref().map(|workspace| workspace.as_str().to_owned());
    let files = table.var_files.iter().chain(&table.backend_files);
    environment.is_none()
        || table.environment.as_deref() == environment
        || workspace.is_some() && workspace == detected.workspace
        || has_files_of(files.cloned(), detected, shared)
}

/// Whether `files` include one that only the found estate reads.
fn has_files_of(
    files: impl Iterator<Item = PathBuf>,
    detected: &EstateSettings,
    shared: &Shared,
) -> bool {
    let files: BTreeSet<PathBuf> = files.map(|file| normalize(&file)).collect();
    detected
        .var_files
        .iter()
        .chain(&detected.backend_files)
        .any(|file| !shared.contains(file) && files.contains(&normalize(Path::new(file))))
}

/// A new entry of a table's `environments`.
struct Member {
    table: String,
    environment: String,
}

/// Gives each new estate an unused name. Returns those that an existing table will define, by name.
fn name_estates(
    directories: &mut [Directory],
    old: &Project,
    document: &Document,
) -> BTreeMap<String, Member> {
    let mut taken: BTreeSet<String> = old.estates.keys().cloned().collect();
    let mut joining = BTreeMap::new();
    for directory in directories {
        let is_pattern_taken = document.estates.contains_key(&directory.estate(Some(PLACEHOLDER)));
        let usual_names: Vec<String> = directory.estates().map(|(name, _)| name).collect();
        for (usual, (environment, settings)) in
            usual_names.iter().zip(directory.environments.all_mut())
        {
            let member = document.lists().find_map(|(table, written)| {
                let environment = environment_in(written, &directory.path, environment, settings)?;
                let name = table.replace(PLACEHOLDER, &environment);
                if taken.contains(&name) {
                    return None;
                }
                Some((name, Member { table: table.clone(), environment }))
            });
            let name = if let Some((name, member)) = member {
                // The table says where the state is, so the estate is no longer a guess.
                settings.doubt = None;
                joining.insert(name.clone(), member);
                name
            } else {
                let numbered = (2..).map(|number| format!("{usual}-{number}"));
                std::iter::once(usual.clone())
                    .chain(numbered)
                    .find(|name| !taken.contains(name))
                    .unwrap_or_default()
            };
            taken.insert(name.clone());
            if name != *usual || is_pattern_taken {
                directory.own_names.insert(environment.map(str::to_owned), name);
            }
        }
    }
    joining
}

/// The value of `{env}` with which a table would define an estate that setup has found.
fn environment_in(
    table: &WrittenEstate,
    directory: &Path,
    environment: Option<&str>,
    detected: &EstateSettings,
) -> Option<String> {
    let pattern = relative(Path::new(&table.directory)).unwrap_or_default();
    let directory = directory.to_str()?;
    let Some(environment) = environment else {
        let (before, after) = pattern.split_once(PLACEHOLDER)?;
        let name = directory.strip_prefix(before)?.strip_suffix(after)?;
        return project_settings::check_environment(name).is_ok().then(|| name.to_owned());
    };
    let fill_in = |text: &String| text.replace(PLACEHOLDER, environment);
    let files = table
        .var_files
        .iter()
        .chain(&table.backend_files)
        .filter(|file| file.contains(PLACEHOLDER))
        .map(|file| PathBuf::from(fill_in(file)));
    let workspace = table.workspace.as_ref().map(fill_in);
    let has_state = match detected.workspace.as_deref() {
        Some(detected_workspace) if detected.doubt.is_none() => {
            workspace.as_deref().unwrap_or(DEFAULT_WORKSPACE) == detected_workspace
        }
        _ => has_files_of(files, detected, &Shared::new()),
    };
    (fill_in(&pattern) == directory && has_state).then(|| environment.to_owned())
}
