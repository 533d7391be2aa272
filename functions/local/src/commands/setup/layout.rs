//! The estates of a repository: those that setup finds, or those of an existing `plumb.toml`.

use super::atlantis::Atlantis;
use super::doubt::Doubt;
use super::entries::Directory;
use super::enumeration::first_few;
use super::environments::{self, Environments, EstateSettings, Root};
use super::files::{explanation, relative};
use super::root_modules::{self, ConfigDirectories};
use super::store::Store;
use super::{NOT_GENERATED, dependencies, existing_states, repository_key, unique_names};
use crate::failure::Failure;
use crate::survey::EstateSurvey;
use crate::survey::terragrunt;
use backends::error::sentence;
use backends::git;
use backends::terraform::{BackendReader, BackendSettings};
use language::encoding;
use language::files::Disk;
use language::module::Module;
use project_settings::paths::normalize;
use project_settings::{EstateTable, Project, StoreTable};
use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use values::quote::shell_word;

/// The estates of the repository, and the `plumb.toml` that defines them.
pub(super) struct Layout {
    pub(super) project: Project,
    /// The text to write, unless the existing file is kept.
    pub(super) new_text: Option<String>,
    pub(super) estates: BTreeMap<String, EstateSurvey>,
    /// Lines for the summary, one for each kind of finding.
    pub(super) notes: Vec<String>,
    pub(super) open: OpenQuestions,
}

/// The decisions that a new `plumb.toml` leaves to the user.
#[derive(Default)]
pub(super) struct OpenQuestions {
    pub(super) lacks_store: bool,
    pub(super) has_guesses: bool,
    /// The root modules whose backends should be asked for their workspaces.
    pub(super) unlisted: Vec<String>,
    /// How many estates have a shared backend file, and may have no state.
    pub(super) unconfirmed: usize,
}

impl Layout {
    /// The settings and the survey of each estate.
    pub(super) fn surveyed(&self) -> impl Iterator<Item = (&EstateTable, &EstateSurvey)> {
        self.project
            .estates
            .values()
            .filter_map(|table| Some((table, self.estates.get(&table.name)?)))
    }
}

/// A directory of the repository, for a message.
pub(super) fn shown(path: &Path) -> String {
    shell_word(&relative(path).unwrap_or_else(|| ".".to_owned()))
}

/// The files that git knows or would add, except hidden ones.
pub(super) fn listed_files(root: &Path) -> Result<Vec<String>, Failure> {
    let listed = git::run(root, &["ls-files", "-z", "--cached", "--others", "--exclude-standard"])
        .map_err(|error| Failure::from_error("Failed to list the files", &error))?;
    let is_hidden = |file: &str| file.split('/').any(|part| part.starts_with('.'));
    let files = listed.split('\0').filter(|file| !is_hidden(file) && root.join(file).is_file());
    Ok(files.map(str::to_owned).collect())
}

/// Finds the estates. With `backends`, remote backends are asked for their workspaces.
pub(super) async fn new(
    root: &Path,
    bucket: Option<&str>,
    backends: Option<BackendReader>,
) -> Result<Layout, Failure> {
    let listed = listed_files(root)?;
    let listed: Vec<&str> = listed.iter().map(String::as_str).collect();
    let config_dirs = root_modules::find(root, &listed);
    let skipped = skipped_notes(&config_dirs, &listed);
    if config_dirs.roots.is_empty() && config_dirs.units.is_empty() {
        let detail = format!(
            "{} has no directory with a root module. {}",
            root.display(),
            skipped.join(" ")
        );
        return Err(Failure::error("No root modules found", detail.trim_end()));
    }
    let (mut directories, mut remarks) =
        directories(root, &listed, &config_dirs, backends.as_ref()).await;
    if let Some(backends) = &backends {
        remarks.extend(
            Box::pin(existing_states::keep_existing(root, &mut directories, backends)).await,
        );
    }
    // Backends and remote states depend on each estate's files, so the estates are defined before
    // they are compared.
    let mut estates: BTreeMap<String, EstateSurvey> = directories
        .iter_mut()
        .flat_map(Directory::define)
        .map(|table| (table.name.clone(), EstateSurvey::read(root, &table, None)))
        .collect();
    let store = match bucket {
        Some(bucket) => Store::for_stack(bucket),
        None => {
            let blocks: Vec<_> = directories
                .iter()
                .filter(|directory| directory.has_guesses())
                .filter_map(|directory| config_dirs.roots.get(&directory.path))
                .map(block)
                .collect();
            let all_backends = estates.values().map(|estate| &estate.backend).chain(&blocks);
            Store::for_server(all_backends, &repository_key(root))
        }
    };
    doubt_shared_states(&mut directories, &mut estates);
    let (dependencies, mut notes) = dependencies::find(&estates);
    let mut text = store.text();
    text += "\n## An estate's name is part of every key in the store. Change it only before the first apply.";
    for directory in &mut directories {
        let own_notes = notes.remove(&normalize(&root.join(&directory.path)));
        directory.environments.notes.extend(own_notes.into_iter().flatten());
        text += &directory.text(root, &dependencies);
    }
    text.extend(skipped.iter().map(|note| format!("\n{}", explanation(note))));
    let project = Project::parse(&text, [], Some(&Disk::new(root)))
        .map_err(|error| Failure::from_error(NOT_GENERATED, &error))?;
    let unlisted = directories
        .iter()
        .filter(|directory| directory.environments.is_unlisted && backends.is_none());
    let open = OpenQuestions {
        lacks_store: matches!(store, Store::Undecided),
        has_guesses: directories.iter().any(Directory::has_guesses),
        unlisted: unlisted.map(|directory| shown(&directory.path)).collect(),
        unconfirmed: if backends.is_some() {
            0
        } else {
            existing_states::count_unconfirmed(&directories)
        },
    };
    let mut notes = summary_notes(&directories, &config_dirs, &listed);
    notes.extend(remarks);
    if bucket.is_none() {
        notes.extend(store.note());
    }
    Ok(Layout { project, new_text: Some(text), estates, notes, open })
}

/// The root modules and units in the order of their names, and notes for the summary.
pub(super) async fn directories(
    root: &Path,
    listed: &[&str],
    config_dirs: &ConfigDirectories,
    backends: Option<&BackendReader>,
) -> (Vec<Directory>, Vec<String>) {
    let mut notes = Vec::new();
    let root_modules = config_dirs.roots.keys().chain(config_dirs.units.keys());
    let root_modules = Vec::from_iter(root_modules.map(PathBuf::as_path));
    let atlantis = Atlantis::read(root, &root_modules).unwrap_or_else(|note| {
        notes.push(note);
        Atlantis::default()
    });
    let files = environments::read_all(root, listed, config_dirs);
    let alone =
        || Environments { plain: Some(EstateSettings::default()), ..Environments::default() };
    let mut environments_by_path: BTreeMap<PathBuf, Environments> =
        config_dirs.units.keys().map(|path| (path.clone(), alone())).collect();
    let mut failed = Vec::new();
    let mut first_error = None;
    for (directory, module) in &config_dirs.roots {
        let listed_workspaces = match backends {
            Some(backends) => existing_states::workspaces(backends, &block(module))
                .await
                .unwrap_or_else(|error| {
                    failed.push(shown(directory));
                    first_error.get_or_insert(error);
                    None
                }),
            None => None,
        };
        let listed_workspaces = listed_workspaces.or_else(|| atlantis.workspaces(directory));
        let module = Root { repository: root, directory, module, listed_workspaces };
        let mut environments = environments::find(&module, &files, config_dirs);
        atlantis.add_variable_files(root, directory, &mut environments);
        environments_by_path.insert(directory.clone(), environments);
    }
    let former = read(root).unwrap_or_default();
    let names = unique_names::choose(&environments_by_path, &former);
    let mut directories: Vec<Directory> = environments_by_path
        .into_iter()
        .zip(names.into_values())
        .map(|((path, environments), names)| Directory {
            is_unit: config_dirs.units.contains_key(&path),
            path,
            name: names.base,
            own_names: names.own,
            has_absent_states: false,
            environments,
        })
        .collect();
    directories.sort_by(|a, b| a.name.cmp(&b.name));
    let note = first_error.map(|error| {
        format!(
            "The workspaces of {} could not be listed. {} Correct that, and run this command again with -add or -overwrite=plumb.toml.",
            first_few(&failed),
            sentence(&error.to_string())
        )
    });
    notes.extend(note.into_iter().chain(atlantis.name(&mut directories, &former)));
    (directories, notes)
}

fn block(module: &Module) -> BackendSettings {
    BackendSettings::of_storage(module.settings.storage.as_ref())
}

/// Turns estates that have the same state into guesses. If root modules share a backend, a
/// workspace belongs to the only one that has a variable file for it.
fn doubt_shared_states(
    directories: &mut [Directory],
    estates: &mut BTreeMap<String, EstateSurvey>,
) {
    let with_file: BTreeSet<String> =
        directories.iter().flat_map(Directory::with_file_for_workspace).collect();
    let mut doubted = BTreeSet::new();
    for mut names in dependencies::with_same_state(estates) {
        if names.iter().filter(|name| with_file.contains(**name)).count() == 1 {
            names.retain(|name| !with_file.contains(*name));
        }
        doubted.extend(names.into_iter().map(str::to_owned));
    }
    for directory in directories {
        directory.doubt(Doubt::SameState, |name| doubted.contains(name));
    }
    estates.retain(|name, _| !doubted.contains(name));
}

/// Names the estates that are written as comments.
pub(super) fn guess_notes(directories: &[Directory]) -> Vec<String> {
    let mut guesses = BTreeMap::<Doubt, Vec<String>>::new();
    for (name, settings) in directories.iter().flat_map(Directory::estates) {
        if let Some(doubt) = settings.doubt {
            guesses.entry(doubt).or_default().push(name);
        }
    }
    guesses
        .iter()
        .map(|(doubt, names)| {
            format!("Written as comments, because {}: {}.", doubt.reason(), first_few(names))
        })
        .collect()
}

/// Points to the comments of the new `plumb.toml`.
fn summary_notes(
    directories: &[Directory],
    config_dirs: &ConfigDirectories,
    listed: &[&str],
) -> Vec<String> {
    let guesses = guess_notes(directories).into_iter();
    let with_notes: Vec<String> = directories
        .iter()
        .filter(|directory| !directory.environments.notes.is_empty())
        .map(|directory| shown(&directory.path))
        .collect();
    let skipped: Vec<String> = config_dirs
        .skipped
        .iter()
        .map(|(path, _)| shown(path))
        .chain(stack_files(listed).map(shell_word))
        .collect();
    let others = [
        ("Skipped, for the reasons in plumb.toml:", skipped),
        ("plumb.toml has notes on", with_notes),
    ];
    let others = others.into_iter().filter(|(_, paths)| !paths.is_empty());
    guesses.chain(others.map(|(start, paths)| format!("{start} {}.", first_few(&paths)))).collect()
}

fn skipped_notes(config_dirs: &ConfigDirectories, listed: &[&str]) -> Vec<String> {
    let mut by_reason = BTreeMap::<&str, Vec<String>>::new();
    for (path, reason) in &config_dirs.skipped {
        by_reason.entry(reason).or_default().push(format!("{path:?}"));
    }
    let skipped = by_reason.into_iter().map(|(reason, paths)| {
        format!(
            "Skipped, because {reason}: {}. Add an estate for any root module.",
            paths.join(", ")
        )
    });
    let stacks = stack_files(listed).map(|file| {
        format!(
            "{file:?} generates Terragrunt units, which have no estates. Runs can use only committed units."
        )
    });
    skipped.chain(stacks).collect()
}

fn stack_files<'a>(listed: &[&'a str]) -> impl Iterator<Item = &'a str> {
    listed.iter().copied().filter(|file| file.rsplit('/').next() == Some(terragrunt::STACK_FILE))
}

fn read(root: &Path) -> Result<Project, String> {
    let text = encoding::read_to_string(&root.join(project_settings::FILE))
        .map_err(|error| error.to_string())?;
    Project::parse(&text, [], Some(&Disk::new(root))).map_err(|error| error.to_string())
}

pub(super) fn survey(root: &Path, project: &Project) -> BTreeMap<String, EstateSurvey> {
    let read = |table| EstateSurvey::read(root, table, project.language.dialect);
    project.estates.iter().map(|(name, table)| (name.clone(), read(table))).collect()
}

/// Reads the estates of the repository's `plumb.toml`.
pub(super) fn existing(root: &Path, bucket: Option<&str>) -> Result<Layout, Failure> {
    let invalid = |problem: String| {
        let detail = format!(
            "{}\n\nCorrect the file, or replace it with -overwrite={}.",
            problem.trim_end(),
            project_settings::FILE
        );
        Failure::error("Cannot use the existing plumb.toml", detail)
    };
    let project = read(root).map_err(invalid)?;
    if project.estates.is_empty() {
        return Err(invalid("It defines no estates. Uncomment or add at least one.".to_owned()));
    }
    let own_bucket = match &project.store {
        StoreTable::S3(table) => Some(table.bucket.as_str()),
        _ => None,
    };
    if let Some(bucket) = bucket.filter(|bucket| own_bucket != Some(bucket)) {
        return Err(invalid(format!(
            "It keeps records elsewhere than in the bucket {bucket}, so the stack would not find them. Move them with \"plumb migrate-store\", and set that bucket in [store.s3]."
        )));
    }
    let estates = survey(root, &project);
    let known_directories: BTreeSet<PathBuf> =
        project.estates.values().map(|table| normalize(&table.directory)).collect();
    let listed = listed_files(root)?;
    let config_dirs =
        root_modules::find(root, &listed.iter().map(String::as_str).collect::<Vec<_>>());
    let new: Vec<String> = config_dirs
        .roots
        .keys()
        .chain(config_dirs.units.keys())
        .filter(|path| !known_directories.contains(*path))
        .map(|path| shown(path))
        .collect();
    let note = format!(
        "Root modules without an estate in plumb.toml: {}. To add them, run \"plumb setup -add\".",
        first_few(&new)
    );
    let notes = Vec::from_iter((!new.is_empty()).then_some(note));
    Ok(Layout { project, new_text: None, estates, notes, open: OpenQuestions::default() })
}
