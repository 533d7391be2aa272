//! Detects state that is stored next to a root module on this machine. It is usually not committed,
//! so a run would not see it and would plan to create everything again.

use super::state_files::{self, Content};
use crate::session::Session;
use crate::survey::EstateSurvey;
use crate::terragrunt;
use crate::working_directory::{STATE_FILE, STORE};
use backends::pointer::Pointer;
use backends::resolver::{Location, estates_in};
use backends::terraform::{BackendReader, BackendSettings, Confinement, NEXT_TO_STATE};
use engine_model::record_format::key::{Decoded, EstateName, decode};
use engine_model::state::existing_state::WORKSPACES_BESIDE;
use language::files::{ConfinedDisk, Disk};
use project_settings::paths::normalize;
use project_settings::workspace::{WorkspaceName, workspace_of};
use project_settings::{EstateTable, Project, StoreTable};
use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;
use values::quote::shell_word;

/// A state or records that an estate has on this machine, and not in the project's store.
pub(crate) enum Unmigrated {
    /// A state file of Terraform.
    State,
    /// Records in this directory, which is relative to the estate's.
    Records(String),
}

/// The command that moves what [`find`] finds into the project's store.
pub(crate) async fn migration(
    session: &Session,
    (root, project): (&Path, &Project),
    estate: &str,
    survey: &EstateSurvey,
) -> Option<String> {
    let command = match find(session, (root, project), estate, survey).await? {
        Unmigrated::State => "migrate".to_owned(),
        Unmigrated::Records(from) => migrate_store(&from),
    };
    Some(command_line(project.estates.get(estate)?, &command))
}

/// An estate's local state. `None` if there is none, or the store already has records of the
/// estate.
pub(crate) async fn find(
    session: &Session,
    (root, project): (&Path, &Project),
    estate: &str,
    survey: &EstateSurvey,
) -> Option<Unmigrated> {
    let EstateSurvey { backend, workspace, directory, .. } = survey;
    let relative = &project.estates.get(estate)?.directory;
    let own_store = directory.join(STORE);
    let in_store = || has_records(session, (root, project), (estate, workspace), &own_store);
    for from in local_stores(root, project, survey) {
        if holds_records(session, &directory.join(&from), workspace).await {
            return (in_store().await != Some(true)).then_some(Unmigrated::Records(from));
        }
    }
    if backend.kind != BackendSettings::LOCAL {
        return None;
    }
    let file = backend.string("path").unwrap_or(STATE_FILE);
    let workspaces = backend.string("workspace_dir").unwrap_or(WORKSPACES_BESIDE);
    let own_content = Content::read(&directory.join(workspace.state_file(file, workspaces)));
    // The user may mean another workspace's state, unless other estates cover those workspaces.
    let may_mean_other = || {
        workspace.is_default()
            && state_files::workspaces(directory, backend).into_values().any(Content::is_filled)
            && !project.shares_directory(relative)
    };
    let has_state = own_content.is_filled()
        || may_mean_other()
        || survey.is_unit() && has_state_below(&directory.join(terragrunt::CACHE));
    let is_unmigrated = if has_state {
        in_store().await != Some(true)
    } else {
        // The pointer then names records in another store, which a run would not see either.
        own_content == Content::OnlyPointer && in_store().await == Some(false)
    };
    is_unmigrated.then_some(Unmigrated::State)
}

/// The directories in which an estate may have records from before the project had its store. They
/// are relative to the estate's.
pub(super) fn local_stores(root: &Path, project: &Project, survey: &EstateSurvey) -> Vec<String> {
    let own_store = survey.directory.join(STORE);
    let is_project_store = matches!(&project.store, StoreTable::Dir(table)
        if table.path.as_ref().is_none_or(|path| normalize(&root.join(path)) == own_store));
    let mut stores = Vec::from_iter((!is_project_store).then(|| STORE.to_owned()));
    if survey.backend.kind == BackendSettings::LOCAL {
        let file = survey.backend.string("path").unwrap_or(STATE_FILE);
        stores.push(format!("{file}{NEXT_TO_STATE}"));
    }
    stores
}

/// The command that adds the pointer to the shared backend of an estate with records. `None` unless
/// the pointer, or the whole state, is known to be missing. `backend_config` is the deployment's.
pub(crate) async fn missing_pointer(
    session: &Session,
    (root, project): (&Path, &Project),
    estate: &str,
    survey: &EstateSurvey,
    backend_config: BTreeMap<String, String>,
) -> Option<String> {
    let backend = &survey.backend;
    let table = project.estates.get(estate)?;
    let own_store = survey.directory.join(STORE);
    let is_writable = BackendReader::supports(&backend.kind);
    if !is_writable
        || !has_records(session, (root, project), (estate, &survey.workspace), &own_store).await?
    {
        return None;
    }
    let files = Arc::new(ConfinedDisk::new(Disk::new(root), &[root]));
    let backends = session.confined_backends(Confinement { files, backend_config });
    if backends.may_run_program(backend) {
        return None;
    }
    let file = backends.read(backend, survey.workspace.as_str()).await.ok()?.file;
    file.is_none_or(|file| Pointer::find(&file).is_none()).then(|| command_line(table, "migrate"))
}

/// Whether a copy in Terragrunt's cache has a state file that is not empty.
fn has_state_below(folder: &Path) -> bool {
    let Ok(entries) = std::fs::read_dir(folder) else { return false };
    entries.flatten().any(|entry| {
        let is_folder = entry.file_type().is_ok_and(|kind| kind.is_dir());
        let name = entry.file_name();
        name == STATE_FILE && Content::read(&entry.path()).is_filled()
            || is_folder && name != ".terraform" && has_state_below(&entry.path())
    })
}

/// A command for an estate, to be run at the top of the repository.
pub(crate) fn command_line(table: &EstateTable, command: &str) -> String {
    let directory = shell_word(&table.directory.to_string_lossy());
    if table.terragrunt {
        format!("terragrunt run --tf-path plumb --working-dir {directory} -- {command}")
    } else {
        format!("plumb -chdir={directory} -estate={} {command}", shell_word(&table.name))
    }
}

/// The arguments that move records from a directory into the project's store, quoted for a shell.
pub(crate) fn migrate_store(from: &str) -> String {
    format!("migrate-store -from={}", shell_word(from))
}

/// Whether a directory store may hold records. An estate that `init` has only created does not
/// count, and neither does another workspace that has moved out.
async fn holds_records(session: &Session, store: &Path, workspace: &WorkspaceName) -> bool {
    for folder in estates_in(store) {
        let Some(Decoded::Text(name)) = decode(&folder) else { return true };
        let is_other = workspace_of(&name) != workspace.as_str();
        let Ok(name) = EstateName::new(&name) else { return true };
        let origin =
            session.resolver().origin(&Location::in_directory(store.to_owned(), name)).await;
        if !origin.is_ok_and(|origin| {
            origin.is_some_and(|origin| !origin.has_history || is_other && origin.moved)
        }) {
            return true;
        }
    }
    false
}

/// Whether the project's store has records of the estate. `None` if the store cannot be read.
async fn has_records(
    session: &Session,
    (root, project): (&Path, &Project),
    (estate, workspace): (&str, &WorkspaceName),
    default: &Path,
) -> Option<bool> {
    let location = location((root, project), (estate, workspace), default)?;
    Some(
        Box::pin(session.resolver().origin(&location))
            .await
            .ok()?
            .is_some_and(|origin| origin.has_history),
    )
}

/// Where an estate's records are in the project's store. `default` is the store of a project that
/// sets none.
pub(crate) fn location(
    (root, project): (&Path, &Project),
    (estate, workspace): (&str, &WorkspaceName),
    default: &Path,
) -> Option<Location> {
    let store = project.store.clone();
    let artifacts = project.artifacts.clone();
    let project = Arc::new(Project { store, artifacts, ..Project::default() });
    let name = workspace.estate(&EstateName::new(estate).ok()?, &project).ok()?;
    Some(Location::in_project(project, root.to_owned(), default.to_owned(), name))
}
