//! The estates of a repository: those that setup finds, or those of an existing `plumb.toml`.

use super::dependencies::{self, Dependencies};
use super::entries::Directory;
use super::environments::{self, Environments, EstateSettings, Root};
use super::estates::EstateSurvey;
use super::root_modules::{self, Found};
use super::store::Store;
use super::{NOT_GENERATED, names, repository_key, terragrunt};
use crate::failure::Failure;
use crate::git;
use backends::terraform::{BackendError, BackendReader, BackendSettings};
use engine_model::state::existing_state::DEFAULT_WORKSPACE;
use language::encoding;
use language::files::Disk;
use language::module::Module;
use project_settings::paths::normalize;
use project_settings::{Project, StoreTable};
use providers::install::Locks;
use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

/// The estates of the repository, and the `plumb.toml` that defines them.
pub(super) struct Layout {
    pub(super) project: Project,
    /// The text to write, unless the existing file is kept.
    pub(super) new_text: Option<String>,
    pub(super) estates: BTreeMap<String, EstateSurvey>,
    pub(super) notes: Vec<String>,
}

/// The files that git knows or would add, except hidden ones.
fn listed_files(root: &Path) -> Result<Vec<String>, Failure> {
    let listed = git::run(root, &["ls-files", "-z", "--cached", "--others", "--exclude-standard"]);
    let listed = listed.map_err(|error| Failure::of("Failed to list the files", &error))?;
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
    let found = root_modules::find(root, &listed);
    let mut notes = skipped_notes(&found, &listed);
    if found.roots.is_empty() && found.units.is_empty() {
        let detail =
            format!("{} has no directory with a root module. {}", root.display(), notes.join(" "));
        return Err(Failure::error("No root modules found", detail.trim_end()));
    }
    let files = environments::read_all(root, &listed, &found);
    let alone =
        || Environments { plain: Some(EstateSettings::default()), ..Environments::default() };
    let mut directories: BTreeMap<PathBuf, Environments> =
        found.units.keys().map(|path| (path.clone(), alone())).collect();
    for (directory, module) in &found.roots {
        let listed_workspaces = match &backends {
            Some(backends) => workspaces(backends, module).await.map_err(|error| {
                let detail = format!("The backend of {directory:?} could not be listed: {error}. Check your credentials, or omit -workspaces.");
                Failure::error("Failed to list the workspaces", detail)
            })?,
            None => None,
        };
        let module = Root { repository: root, directory, module, listed_workspaces };
        directories.insert(directory.clone(), environments::find(&module, &files, &found));
    }
    let former = read(root).unwrap_or_default();
    let names = names::choose(&directories, &former);
    let mut entries = Vec::new();
    for ((path, environments), name) in directories.iter().zip(names.values()) {
        entries.push(Directory {
            path,
            name,
            is_unit: found.units.contains_key(path),
            environments,
        });
        let shown = if path.as_os_str().is_empty() { Path::new(".") } else { path };
        notes.extend(environments.notes.iter().map(|note| format!("{shown:?} {note}")));
    }
    entries.sort_by_key(|entry| entry.name);
    let tables = |dependencies: &Dependencies| -> String {
        entries.iter().map(|entry| entry.text(root, dependencies)).collect()
    };
    let parse = |text: &str| {
        Project::parse(text, [], Some(&Disk::new(root)))
            .map_err(|error| Failure::of(NOT_GENERATED, &error))
    };
    // Remote states depend on each estate's variables, so the estates are defined before their dependencies are known.
    let estates = survey(root, &parse(&tables(&Dependencies::new()))?);
    let dependencies = dependencies::find(&estates, &mut notes);
    let store = match bucket {
        Some(bucket) => Store::of_stack(bucket),
        None => Store::of_server(estates.values(), &repository_key(root)),
    };
    notes.extend(store.note().filter(|_| bucket.is_none()));
    let text = format!(
        "{}\n# An estate's name is part of every key in the store. Change it only before the first apply.{}",
        store.text(),
        tables(&dependencies)
    );
    let project = parse(&text)?;
    Ok(Layout { project, new_text: Some(text), estates, notes })
}

/// The workspaces that have a state in a module's remote backend. `None` if the backend is local, incomplete, or lists none.
async fn workspaces(
    backends: &BackendReader,
    module: &Module,
) -> Result<Option<BTreeSet<String>>, BackendError> {
    let backend = BackendSettings::of_storage(module.settings.storage.as_ref());
    if backend.kind == BackendSettings::LOCAL || !backend.missing_settings().is_empty() {
        return Ok(None);
    }
    let mut names = Box::pin(backends.workspaces(&backend)).await?;
    if names.is_empty() {
        return Ok(None);
    }
    names.remove(DEFAULT_WORKSPACE);
    // HCP Terraform has no default workspace. Elsewhere, `terraform init` may have left an empty state in it.
    if !["cloud", "remote"].contains(&&*backend.kind) {
        let file = Box::pin(backends.read(&backend, DEFAULT_WORKSPACE)).await?.file;
        names.extend(
            file.filter(|file| !is_empty_state(file)).map(|_| DEFAULT_WORKSPACE.to_owned()),
        );
    }
    Ok(Some(names))
}

fn is_empty_state(file: &[u8]) -> bool {
    serde_json::from_slice::<serde_json::Value>(file).is_ok_and(|state| {
        state["resources"].as_array().is_some_and(Vec::is_empty)
            && state["outputs"].as_object().is_none_or(serde_json::Map::is_empty)
    })
}

fn skipped_notes(found: &Found, listed: &[&str]) -> Vec<String> {
    let mut by_reason = BTreeMap::<&str, Vec<String>>::new();
    for (path, reason) in &found.skipped {
        by_reason.entry(reason).or_default().push(format!("{path:?}"));
    }
    let skipped = by_reason.into_iter().map(|(reason, paths)| match &paths[..] {
        [path] => {
            format!("Skipped {path}: {reason}. If it is a root module, add it to plumb.toml.")
        }
        _ => format!(
            "Skipped each of these, because {reason}. Add any root modules to plumb.toml:\n  {}",
            paths.join("\n  ")
        ),
    });
    let stacks =
        listed.iter().filter(|file| file.rsplit('/').next() == Some(terragrunt::STACK_FILE));
    let stacks = stacks.map(|file| format!("{file:?} generates Terragrunt units, which have no estates. Runs can use only committed units."));
    skipped.chain(stacks).collect()
}

fn read(root: &Path) -> Result<Project, String> {
    let text = encoding::read_to_string(&root.join(project_settings::FILE))
        .map_err(|error| error.to_string())?;
    Project::parse(&text, [], Some(&Disk::new(root))).map_err(|error| error.to_string())
}

fn survey(root: &Path, project: &Project) -> BTreeMap<String, EstateSurvey> {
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
        return Err(invalid("It defines no estates.".to_owned()));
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
    let known: BTreeSet<PathBuf> =
        project.estates.values().map(|it| normalize(&it.directory)).collect();
    let listed = listed_files(root)?;
    let found = root_modules::find(root, &listed.iter().map(String::as_str).collect::<Vec<_>>());
    let new = found.roots.keys().chain(found.units.keys()).filter(|path| !known.contains(*path));
    let notes =
        new.map(|path| format!("{path:?} looks like a root module, but is not in plumb.toml."));
    let notes = notes.collect();
    Ok(Layout { project, new_text: None, estates, notes })
}

impl Layout {
    /// Lists the steps that remain before the Terragrunt units can run.
    pub(super) fn terragrunt_notes(&self, is_stack: bool) -> Vec<String> {
        let units = || self.estates.iter().filter(|(_, estate)| estate.is_unit());
        let unlocked = units().filter(|(_, estate)| !estate.directory.join(Locks::FILE).exists());
        let unlocked: Vec<&str> = unlocked.map(|(name, _)| name.as_str()).collect();
        let mut notes = Vec::new();
        if !unlocked.is_empty() {
            notes.push(format!(
                "These Terragrunt units have no {}, which runs need in the unit's directory if it uses any provider: {}. Run \"terragrunt init\" in each, and commit the file.",
                Locks::FILE,
                unlocked.join(", ")
            ));
        }
        if is_stack && units().next().is_some() {
            notes.push(
                "A stack has no Terragrunt of its own. Add [tools.terragrunt] to deployment.toml."
                    .to_owned(),
            );
        }
        notes
    }
}
