//! Finds the `plumb.toml` that applies to a directory, and selects the directory's estate.

use crate::environment::ProcessEnvironment;
use crate::failure::Failure;
use backends::terraform::{BackendSettings, estate_backend};
use language::encoding;
use language::files::Disk;
use project_settings::workspace::{WorkspaceError, WorkspaceName};
use project_settings::{EstateSelection, EstateTable, Project, ProjectError, SelectedEstate};
use std::io;
use std::path::{Path, PathBuf};

/// A parsed `plumb.toml`, with the estate that a directory selects.
#[derive(Clone, Debug)]
pub(crate) struct LocatedProject {
    pub(crate) project: Project,
    /// The folder of `plumb.toml`, which its paths are relative to.
    pub(crate) root: PathBuf,
    pub(crate) estate: SelectedEstate,
    /// Whether the store was set explicitly. If not, it depends on the backend.
    pub(crate) names_store: bool,
}

impl LocatedProject {
    /// Searches the directory and its parents, up to the top of the repository or the home
    /// directory.
    ///
    /// # Errors
    /// If the file is unreadable or invalid, or does not determine the directory's estate.
    pub(crate) fn find(
        directory: &Path,
        name: Option<&str>,
        environment: &ProcessEnvironment,
    ) -> Result<LocatedProject, Failure> {
        let (root, text) = read(directory, environment.home().as_deref())?;
        let file = root.join(project_settings::FILE);
        let invalid = |error: ProjectError| invalid(&file, &error);
        let project = Project::parse(&text, environment.variables(), Some(&Disk::new(&root)))
            .map_err(invalid)?;
        let relative = directory.strip_prefix(&root).unwrap_or(Path::new(""));
        // The estate's `directory` may be a symbolic link to the working directory.
        let estate_directory =
            name.and_then(|name| project.estates.get(name)).map(|table| &*table.directory);
        let leads_here =
            |path: &&Path| root.join(path).canonicalize().is_ok_and(|target| target == directory);
        let relative = estate_directory.filter(leads_here).unwrap_or(relative);
        let selection = EstateSelection { directory: relative, name };
        let estate = project.select(selection).map_err(|error| unselected(&file, &error))?;
        // Otherwise a renamed root module would silently lose its variable files and policies.
        if estate.settings.is_none()
            && let Some((name, table)) =
                project.estates.iter().find(|(_, table)| !root.join(&table.directory).is_dir())
        {
            let detail = format!(
                "In {}: the directory {:?} of the estate {name} does not exist, and no estate has this directory. If it was renamed, correct `directory` under [estates.{name}]. Otherwise remove that estate, or add one for this directory.",
                file.display(),
                table.directory,
            );
            return Err(Failure::error("The directory of an estate is missing", detail));
        }
        let names_store = Project::names_store(&text, environment.variables());
        Ok(LocatedProject { project, root, estate, names_store })
    }

    /// Selects a workspace of the estate. Each workspace is an estate with its own name.
    ///
    /// # Errors
    /// If the workspace cannot form a valid estate name.
    pub(crate) fn in_workspace(self, workspace: &WorkspaceName) -> Result<LocatedProject, Failure> {
        let name = workspace.estate(&self.estate.name, &self.project).map_err(invalid_workspace)?;
        let estate = SelectedEstate { name, ..self.estate };
        Ok(LocatedProject { estate, ..self })
    }

    /// The estate's table, which is empty for an unlisted directory.
    pub(crate) fn table(&self) -> EstateTable {
        self.estate.settings.clone().unwrap_or_default()
    }

    /// The backend settings that `plumb.toml` gives the estate. `kind` is the type of its backend
    /// block, if it has one.
    ///
    /// # Errors
    /// If a backend file is unreadable or invalid, or there are settings and no block.
    pub(crate) fn backend(&self, kind: Option<&str>) -> Result<BackendSettings, Failure> {
        let table = self.table();
        estate_backend(&table, kind, &Disk::new(self.root.join(&table.directory)))
            .map_err(|error| invalid(&self.root.join(project_settings::FILE), &error))
    }

    /// The estate's `var_files`, relative to its directory.
    pub(crate) fn var_files(&self) -> &[PathBuf] {
        self.estate.settings.as_ref().map_or(&[], |settings| &settings.var_files)
    }
}

/// Finds a directory's project and its root folder, without selecting an estate.
///
/// # Errors
/// If `plumb.toml` is unreadable or invalid.
pub(crate) fn locate(
    directory: &Path,
    environment: &ProcessEnvironment,
) -> Result<(PathBuf, Project), Failure> {
    let (root, text) = read(directory, environment.home().as_deref())?;
    let project = Project::parse(&text, environment.variables(), Some(&Disk::new(&root)))
        .map_err(|error| invalid(&root.join(project_settings::FILE), &error))?;
    Ok((root, project))
}

/// Reads a project from any file, without overrides from the environment.
///
/// # Errors
/// If the file is unreadable or invalid.
pub(crate) fn from_file(file: &Path) -> Result<Project, Failure> {
    let text = encoding::read_to_string(file).map_err(|error| unreadable(file, &error))?;
    Project::parse(&text, [], None).map_err(|error| invalid(file, &error))
}

fn unreadable(file: &Path, error: &io::Error) -> Failure {
    Failure::error(
        format!("Failed to read {}", project_settings::FILE),
        format!("The file {} could not be read: {error}.", file.display()),
    )
}

fn invalid(file: &Path, error: &ProjectError) -> Failure {
    Failure::error(
        format!("Invalid {}", project_settings::FILE),
        format!("In {}: {}", file.display(), error.to_string().trim_end()),
    )
}

/// The file is valid, or absent, but does not say which estate to use.
fn unselected(file: &Path, error: &ProjectError) -> Failure {
    let file_status = if file.exists() {
        format!("Using {}", file.display())
    } else {
        format!("No {} was found", project_settings::FILE)
    };
    Failure::error("Failed to select an estate", format!("{file_status}: {error}"))
}

/// The folder and text of the nearest `plumb.toml`. If there is none, the directory itself and an
/// empty text.
fn read(directory: &Path, home: Option<&Path>) -> Result<(PathBuf, String), Failure> {
    for folder in directory.ancestors() {
        let file = folder.join(project_settings::FILE);
        match encoding::read_to_string(&file) {
            Ok(text) => return Ok((folder.to_owned(), text)),
            Err(error) if error.kind() == io::ErrorKind::NotFound => {}
            Err(error) => return Err(unreadable(&file, &error)),
        }
        // A file further up does not belong to this repository or user.
        if home == Some(folder) || folder.join(".git").exists() {
            break;
        }
    }
    Ok((directory.to_owned(), String::new()))
}

/// The error for an invalid workspace name.
pub(crate) fn invalid_workspace(error: WorkspaceError) -> Failure {
    Failure::from_error("Invalid workspace name", &error)
}
