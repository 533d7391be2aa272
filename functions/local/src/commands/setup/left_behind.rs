//! Names the states that `migrate -all` does not migrate, each with the lines of `plumb.toml` or
//! the command that takes it along.

use super::layout::{Layout, listed_files, shown};
use super::state_files::{self, Content};
use super::unmigrated_state::{command_line, local_stores, migrate_store};
use super::{names, root_modules};
use crate::session::Session;
use crate::survey::EstateSurvey;
use backends::resolver::{Location, estates_in};
use backends::terraform::BackendSettings;
use engine_model::record_format::key::{Decoded, EstateName, decode};
use engine_model::state::existing_state::DEFAULT_WORKSPACE;
use project_settings::paths::normalize;
use project_settings::workspace::{WorkspaceName, workspace_of};
use project_settings::{EstateTable, Project, StoreTable};
use serde_json::json;
use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use values::quote::shell_word;

pub(crate) struct LeftBehind<'a> {
    /// The directory of `plumb.toml`.
    root: &'a Path,
    project: &'a Project,
    /// The advice for each state, by the state's description.
    advice: BTreeMap<String, String>,
    /// The names of the estates that exist or were proposed.
    names: BTreeSet<String>,
}

/// A directory with a configuration and no estate.
pub(crate) struct UnlistedModule {
    table: EstateTable,
    backend: BackendSettings,
    /// Whether setup takes it for a root module or a unit.
    is_root: bool,
}

impl<'a> LeftBehind<'a> {
    pub(crate) fn new(root: &'a Path, project: &'a Project) -> LeftBehind<'a> {
        let names = project.estates.keys().cloned().collect();
        LeftBehind { root, project, advice: BTreeMap::new(), names }
    }

    /// The list, which is empty if nothing is left behind.
    pub(crate) fn text(&self) -> String {
        if self.advice.is_empty() {
            return String::new();
        }
        let mut text = "These states are left behind:\n".to_owned();
        text.extend(self.advice.iter().map(|(state, advice)| format!("  {state}. {advice}\n")));
        text + "\n"
    }

    /// Adds a Terraform state in another workspace of an estate's backend.
    pub(crate) fn add_workspace(&mut self, table: &EstateTable, workspace: &str) {
        self.add_for_command(table, workspace, "migrate");
    }

    fn add_for_command(&mut self, table: &EstateTable, workspace: &str, command: &str) {
        let advice = if let Err(error) = WorkspaceName::new(workspace) {
            format!("Move it to another workspace with Terraform: {error}.")
        } else if table.workspace.is_none() {
            format!(
                "Run:\n    TF_WORKSPACE={} {}",
                shell_word(workspace),
                command_line(table, command)
            )
        } else {
            self.new_estate(table, Some(workspace))
        };
        self.advice.insert(format!("The workspace {workspace:?} next to {}", table.name), advice);
    }

    /// The advice to define an estate with the directory and the backend of `template`.
    fn new_estate(&mut self, template: &EstateTable, workspace: Option<&str>) -> String {
        let suffix =
            workspace.filter(|name| *name != DEFAULT_WORKSPACE).map(|name| format!("-{name}"));
        let module = names::Folders::default().short_name(&normalize(&template.directory));
        let preferred_name = names::plain_name(&(module + &suffix.unwrap_or_default()));
        let mut name = preferred_name.clone();
        let mut number = 1;
        while !self.names.insert(name.clone()) {
            number += 1;
            name = format!("{preferred_name}-{number}");
        }
        let directory = template.directory.to_string_lossy();
        let directory = if directory.is_empty() { "." } else { &*directory };
        let mut lines = vec![
            "Add this to plumb.toml with its var_files, and run \"plumb migrate -all\":".to_owned(),
            format!("[estates.{}]", json!(name)),
            format!("directory = {}", json!(directory)),
        ];
        lines.extend(workspace.map(|name| format!("workspace = {}", json!(name))));
        if template.terragrunt {
            lines.push("terragrunt = true".to_owned());
        }
        // The values may be secret.
        if template.configures_backend() {
            lines.push(format!("# Copy backend_config and backend_files from {}.", template.name));
        }
        lines.join("\n    ")
    }

    /// Adds the state files of the workspaces that have no estate.
    pub(super) fn add_local_workspaces(&mut self, layout: &Layout) {
        let local: Vec<_> = layout
            .surveyed()
            .filter(|(_, survey)| survey.backend.kind == BackendSettings::LOCAL)
            .collect();
        let digest = |survey: &EstateSurvey, workspace: &WorkspaceName| {
            survey.backend.state_digest(workspace, &survey.directory)
        };
        let mut seen: BTreeSet<_> =
            local.iter().map(|(_, survey)| digest(survey, &survey.workspace)).collect();
        let mut listed = BTreeSet::new();
        for (table, survey) in local {
            if !listed.insert(digest(survey, &WorkspaceName::default())) {
                continue;
            }
            for (name, content) in state_files::workspaces(&survey.directory, &survey.backend) {
                let workspace = WorkspaceName::new(&name).ok();
                if content == Content::Unmigrated
                    && workspace.is_none_or(|workspace| seen.insert(digest(survey, &workspace)))
                {
                    self.add_workspace(table, &name);
                }
            }
        }
    }

    /// Adds the workspaces that have no estate, and records outside the project's shared store.
    pub(crate) async fn add_local_records(&mut self, session: &Session) {
        for records in stray_records(session, self.root, self.project).await.values() {
            self.add_records(records);
        }
    }

    pub(crate) fn add_records(&mut self, records: &[StrayRecords<'_>]) {
        for StrayRecords { table, workspace, store } in records {
            self.add_for_command(table, workspace.as_str(), &migrate_store(store));
        }
    }

    /// The directories that have a configuration and no estate. Empty outside a git repository.
    pub(crate) fn modules_without_estate(&self) -> Vec<UnlistedModule> {
        let real = |path: &Path| self.root.join(path).canonicalize().ok();
        let known_directories: BTreeSet<_> =
            self.project.estates.values().map(|table| real(&table.directory)).collect();
        let files = listed_files(self.root).unwrap_or_default();
        let files: Vec<&str> = files.iter().map(String::as_str).collect();
        let config_dirs = root_modules::find(self.root, &files);
        let mut modules = Vec::new();
        for path in &config_dirs.directories {
            if known_directories.contains(&real(path)) {
                continue;
            }
            let terragrunt = config_dirs.units.contains_key(path);
            let table =
                EstateTable { directory: path.clone(), terragrunt, ..EstateTable::default() };
            let backend =
                EstateSurvey::read(self.root, &table, self.project.language.dialect).backend;
            let is_root = terragrunt || config_dirs.roots.contains_key(path);
            modules.push(UnlistedModule { table, backend, is_root });
        }
        modules
    }

    /// Adds the state files of modules without an estate.
    pub(crate) fn add_local_modules(&mut self, modules: &[UnlistedModule]) {
        let local = modules.iter().filter(|module| module.backend.kind == BackendSettings::LOCAL);
        for UnlistedModule { table, backend, .. } in local {
            let states = state_files::workspaces(&self.root.join(&table.directory), backend);
            let has_named = states.keys().any(|name| name != DEFAULT_WORKSPACE);
            for name in states.keys() {
                let advice = self.new_estate(table, has_named.then_some(name.as_str()));
                let state = format!("The workspace {name:?} in {}", shown(&table.directory));
                self.advice.insert(state, advice);
            }
        }
    }

    /// Adds the root modules without an estate that have a shared backend, which is not contacted.
    pub(crate) fn add_shared_modules(&mut self, modules: &[UnlistedModule]) {
        for UnlistedModule { table, backend, is_root } in modules {
            if *is_root && backend.kind != BackendSettings::LOCAL {
                let advice = self.new_estate(table, None);
                let directory = shown(&table.directory);
                let state = format!("Any state in the {} backend of {directory}", backend.kind);
                self.advice.insert(state, advice);
            }
        }
    }
}

/// The records of a workspace that has no estate, outside the project's shared store.
pub(crate) struct StrayRecords<'a> {
    /// An estate of the same directory.
    table: &'a EstateTable,
    workspace: WorkspaceName,
    store: String,
}

/// The stray records in the directory of each estate.
pub(crate) async fn stray_records<'a>(
    session: &Session,
    root: &Path,
    project: &'a Project,
) -> BTreeMap<&'a Path, Vec<StrayRecords<'a>>> {
    let mut stray = BTreeMap::<&Path, Vec<_>>::new();
    if matches!(&project.store, StoreTable::Dir(table) if table.path.is_none()) {
        return stray;
    }
    let mut directories = BTreeMap::<&Path, (&EstateTable, BTreeSet<WorkspaceName>)>::new();
    for table in project.estates.values() {
        let entry = directories.entry(table.directory.as_path());
        let (_, defined) = entry.or_insert((table, BTreeSet::new()));
        defined.insert(table.workspace.clone().unwrap_or_default());
    }
    for (table, defined) in directories.into_values() {
        let survey = EstateSurvey::read(root, table, project.language.dialect);
        for from in local_stores(root, project, &survey) {
            let recorded_workspaces =
                workspaces_with_records(session, &survey.directory.join(&from)).await;
            for workspace in recorded_workspaces.difference(&defined) {
                let records =
                    StrayRecords { table, workspace: workspace.clone(), store: from.clone() };
                stray.entry(table.directory.as_path()).or_default().push(records);
            }
        }
    }
    stray
}

/// The workspaces that have records in a root module's own directory store.
async fn workspaces_with_records(session: &Session, store: &Path) -> BTreeSet<WorkspaceName> {
    let mut workspaces = BTreeSet::new();
    for folder in estates_in(store) {
        let Some(Decoded::Text(name)) = decode(&folder) else { continue };
        let Ok(estate) = EstateName::new(&name) else { continue };
        let location = Location::in_directory(store.to_owned(), estate);
        if matches!(session.resolver().records(&location).await, Ok(Some(_))) {
            let workspace = workspace_of(&name);
            workspaces.extend(WorkspaceName::new(workspace).ok());
        }
    }
    workspaces
}
