//! Selects the estate for a directory.

use crate::workspace::{SEPARATOR, WorkspaceError, WorkspaceName};
use crate::{EstateTable, Project, ProjectError, StoreTable};
use engine_model::record_format::key::EstateName;
use std::path::{Component, Path};

/// The name of an estate that does not share its store.
const UNNAMED_ESTATE: &str = "default";

/// The input of [`Project::select`].
#[derive(Clone, Copy, Debug)]
pub struct EstateSelection<'a> {
    /// The root module's directory, relative to `plumb.toml`.
    pub directory: &'a Path,
    /// The estate that the user named, if any.
    pub name: Option<&'a str>,
}

/// The estate to work on.
#[derive(Clone, Debug, PartialEq)]
pub struct SelectedEstate {
    pub name: EstateName,
    /// The estate's table in `plumb.toml`. `None` for an unnamed estate, which needs none.
    pub settings: Option<EstateTable>,
}

/// The name of an estate that does not share its store, such as a store next to a Terraform state.
///
/// # Errors
/// Never: the name is valid.
pub fn unnamed_estate() -> Result<EstateName, ProjectError> {
    valid(UNNAMED_ESTATE)
}

impl Project {
    /// Whether several estates have this directory, which is relative to `plumb.toml`.
    pub fn shares_directory(&self, directory: &Path) -> bool {
        let directory = shown(directory);
        self.estates.values().filter(|estate| shown(&estate.directory) == directory).count() > 1
    }

    /// The estate of a directory.
    ///
    /// # Errors
    /// If the directory has no estate, or has several and none was named.
    pub fn select(&self, selection: EstateSelection<'_>) -> Result<SelectedEstate, ProjectError> {
        let directory = shown(selection.directory);
        let in_directory: Vec<&String> = self
            .estates
            .iter()
            .filter(|(_, estate)| shown(&estate.directory) == directory)
            .map(|(name, _)| name)
            .collect();
        let name = match (selection.name, &in_directory[..]) {
            (Some(name), _) => self.check_requested(name, &directory)?,
            (None, [only]) => only,
            (None, []) => return self.select_unlisted(directory),
            (None, _) => {
                let estates = in_directory.into_iter().cloned().collect();
                return Err(ProjectError::Ambiguous { directory, estates });
            }
        };
        let settings = self.estates.get(name).cloned();
        Ok(SelectedEstate { name: valid(name)?, settings })
    }

    fn check_requested<'n>(&self, name: &'n str, directory: &str) -> Result<&'n str, ProjectError> {
        match self.estates.get(name) {
            Some(estate) if shown(&estate.directory) == directory => Ok(name),
            Some(estate) => Err(ProjectError::Selection(format!(
                "the estate {name:?} belongs to the directory {:?}, not {directory:?}; run the command there, or use -chdir",
                shown(&estate.directory)
            ))),
            None if self.estates.is_empty() => Err(ProjectError::Selection(format!(
                "there is no estate {name:?}; define it as [estates.{name}] in plumb.toml, or omit -estate and PLUMB_ESTATE"
            ))),
            None => Err(ProjectError::Selection(format!(
                "plumb.toml has no estate {name:?}; it defines {}",
                self.estates.keys().cloned().collect::<Vec<_>>().join(", ")
            ))),
        }
    }

    /// The estate of a directory that `plumb.toml` does not list. It may go unnamed only if its
    /// store is not shared.
    fn select_unlisted(&self, directory: String) -> Result<SelectedEstate, ProjectError> {
        let store = match &self.store {
            StoreTable::Dir(settings) if settings.path.is_none() => {
                return Ok(SelectedEstate { name: valid(UNNAMED_ESTATE)?, settings: None });
            }
            StoreTable::Dir(_) => "the store directory",
            StoreTable::S3(_) => "the bucket",
            StoreTable::Kubernetes(_) => "the namespace",
        };
        Err(ProjectError::NoEstate { directory, store })
    }
}

fn valid(name: &str) -> Result<EstateName, ProjectError> {
    EstateName::new(name).map_err(|error| ProjectError::Selection(error.to_string()))
}

/// A directory in the form that `plumb.toml` uses, with `.` for the file's own directory.
fn shown(directory: &Path) -> String {
    let text = directory
        .components()
        .filter_map(|part| match part {
            Component::Normal(part) => Some(part.to_string_lossy().into_owned()),
            _ => None,
        })
        .collect::<Vec<_>>()
        .join("/");
    if text.is_empty() { ".".to_owned() } else { text }
}

impl WorkspaceName {
    /// The name of the estate that holds this workspace of the estate `of`.
    ///
    /// # Errors
    /// If the combined name is invalid, or the project defines an estate with that name.
    pub fn estate(&self, of: &EstateName, project: &Project) -> Result<EstateName, WorkspaceError> {
        if self.is_default() {
            return Ok(of.clone());
        }
        let name = format!("{of}{SEPARATOR}{self}");
        if project.estates.contains_key(&name) {
            Err(WorkspaceError::Taken {
                workspace: self.to_string(),
                estate: of.to_string(),
                taken: name,
            })
        } else {
            Ok(EstateName::new(&name)?)
        }
    }
}
