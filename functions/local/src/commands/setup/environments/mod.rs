//! Works out the environments of a root module: which files each reads, and what keeps their states apart.

mod candidates;

pub(super) use candidates::{SettingsFile, read_all};

use super::enumeration::enumeration;
use super::root_modules::Found;
use crate::working_directory::STATE_FILE;
use backends::terraform::BackendSettings;
use candidates::{Candidate, Kind, Role, is_part_of};
use engine_model::state::existing_state::{DEFAULT_WORKSPACE, WORKSPACES_BESIDE};
use language::files::Disk;
use language::module::Module;
use language::source::Sources;
use language::variables::{VariableInputs, given_values_for};
use project_settings::check_environment;
use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

/// The settings of one estate of a root module. Paths are relative to the module.
#[derive(Clone, Default, PartialEq, Eq)]
pub(super) struct EstateSettings {
    pub(super) workspace: Option<String>,
    pub(super) var_files: Vec<String>,
    pub(super) backend_files: Vec<String>,
}

/// The estates of a root module.
#[derive(Default)]
pub(super) struct Environments {
    /// The estate that is named after the module alone.
    pub(super) plain: Option<EstateSettings>,
    /// The others, by the name of their environment.
    pub(super) named: BTreeMap<String, EstateSettings>,
    /// The backend settings that the user has to add.
    pub(super) missing_settings: Vec<&'static str>,
    /// Questions that setup left open. Each note completes a sentence that starts with the module.
    pub(super) notes: Vec<String>,
}

/// A root module whose environments are wanted.
pub(super) struct Root<'a> {
    pub(super) repository: &'a Path,
    /// Relative to the repository.
    pub(super) directory: &'a Path,
    pub(super) module: &'a Module,
    /// The workspaces that have a state in a remote backend, if they were listed.
    pub(super) listed_workspaces: Option<BTreeSet<String>>,
}

/// A module gets several estates only if something shows how their states differ: backend files, workspaces, or a backend that is
/// incomplete and therefore cannot lead to the wrong state.
pub(super) fn find(root: &Root<'_>, files: &[SettingsFile], found: &Found) -> Environments {
    let candidates = candidates::of(root.repository, (root.directory, root.module), files, found);
    let block = BackendSettings::of_storage(root.module.settings.storage.as_ref());
    let (of_backends, of_variables) =
        (names(&candidates, Kind::Backend), names(&candidates, Kind::Variables));
    let workspaces = root.workspaces(&block);
    let mut found = Environments::default();
    let settings = |name: Option<&str>| root.settings(&candidates, name);
    let in_workspace =
        |name: &str| EstateSettings { workspace: Some(name.to_owned()), ..settings(Some(name)) };
    let has_backend_file = !settings(None).backend_files.is_empty();
    let missing = if has_backend_file { Vec::new() } else { block.missing_settings() };
    let mut in_path = root.directory.iter().rev().filter_map(|part| part.to_str());
    let own = in_path.find(|part| of_backends.contains(part) || of_variables.contains(part));
    let others: Vec<&str> = workspaces
        .iter()
        .flatten()
        .map(String::as_str)
        .filter(|it| *it != DEFAULT_WORKSPACE)
        .collect();
    let files_are_for_workspaces = of_backends.is_empty()
        && !others.is_empty()
        && others.iter().all(|name| of_variables.contains(name));
    if let Some(own) = own.filter(|_| !files_are_for_workspaces) {
        // This module is itself one environment. The files of other environments belong to sibling modules.
        let mut plain = settings(Some(own));
        if !others.is_empty() {
            plain.workspace = Some(DEFAULT_WORKSPACE.to_owned());
            found.notes.push(format!(
                "has the workspaces {others:?}, but an estate only for the default one. Nothing shows which files they read. Add an estate for each to plumb.toml."
            ));
        } else if workspaces.is_none() && root.uses_workspace(&block) {
            found.note_unlisted_workspaces(&mut plain, &block);
        }
        found.plain = Some(plain);
        return found;
    } else if !of_backends.is_empty() {
        found.named =
            of_backends.iter().map(|&name| (name.to_owned(), settings(Some(name)))).collect();
        if root.uses_workspace(&block) {
            found.notes.push("uses terraform.workspace. If its states are not in the default workspace, set `workspace` in plumb.toml.".to_owned());
        }
    } else if let Some(mut workspaces) = workspaces.clone().filter(|_| !others.is_empty()) {
        found.plain = workspaces.remove(DEFAULT_WORKSPACE).then(|| in_workspace(DEFAULT_WORKSPACE));
        for name in workspaces {
            match check_environment(&name) {
                Ok(()) => drop(found.named.insert(name.clone(), in_workspace(&name))),
                Err(_) => found.notes.push(format!(
                    "has the workspace {name:?}. Add an estate for it to plumb.toml."
                )),
            }
        }
    } else if !of_variables.is_empty() && root.uses_workspace(&block) && workspaces.is_none() {
        found.named =
            of_variables.iter().map(|&name| (name.to_owned(), in_workspace(name))).collect();
        found.notes.push(format!(
            "uses workspaces, which are assumed to be named like its variable files.{}",
            list_advice(&block)
        ));
    } else if !of_variables.is_empty() && !missing.is_empty() {
        found.named =
            of_variables.iter().map(|&name| (name.to_owned(), settings(Some(name)))).collect();
    } else {
        let mut plain = settings(None);
        if root.uses_workspace(&block) && workspaces.is_none() {
            found.note_unlisted_workspaces(&mut plain, &block);
        }
        found.plain = Some(plain);
    }
    if of_backends.is_empty() && !missing.is_empty() {
        found.notes.push(format!(
            "has a backend without {}, so its state is not known. Set backend_config in plumb.toml to what you pass to -backend-config.",
            enumeration(&missing)
        ));
        found.missing_settings = missing;
    }
    found.note_unused(&candidates, &block);
    found
}

/// The environments that files of one kind are for. A backend file names one even if there is no other, unless the variable files do not
/// know that name.
fn names<'c>(candidates: &'c [Candidate<'_>], kind: Kind) -> BTreeSet<&'c str> {
    let has_variables = |name: &str| {
        candidates.iter().any(|it| it.kind == Kind::Variables && it.environment() == Some(name))
    };
    let has_parts = |folder: &str| {
        candidates.iter().filter_map(Candidate::environment).any(|name| is_part_of(name, folder))
    };
    let names = candidates.iter().filter(|it| it.kind == kind).filter_map(|it| match &it.role {
        Role::Alternative(name) => Some(name.as_str()),
        Role::Single(Some(name)) if kind == Kind::Backend && has_variables(name) => {
            Some(name.as_str())
        }
        Role::SharedIn(name) if !has_parts(name) => Some(name.as_str()),
        Role::Single(_) | Role::Shared | Role::SharedIn(_) => None,
    });
    names.collect()
}

fn list_advice(block: &BackendSettings) -> &'static str {
    match block.kind == BackendSettings::LOCAL {
        true => "",
        false => {
            " To ask the backend for its workspaces, run \"plumb setup -workspaces -overwrite=plumb.toml -overwrite=deployment.toml\"."
        }
    }
}

impl Environments {
    fn note_unlisted_workspaces(&mut self, estate: &mut EstateSettings, block: &BackendSettings) {
        // A local backend is known to have no other workspace yet, and HCP Terraform has no default one.
        if ![BackendSettings::LOCAL, "cloud", "remote"].contains(&&*block.kind) {
            estate.workspace = Some(DEFAULT_WORKSPACE.to_owned());
        }
        self.notes.push(format!(
            "uses workspaces, and has an estate only for the default one.{}",
            list_advice(block)
        ));
    }

    fn note_unused(&mut self, candidates: &[Candidate<'_>], block: &BackendSettings) {
        let all = || self.plain.iter().chain(self.named.values());
        let is_used = |path: &String| {
            all().any(|it| it.var_files.contains(path) || it.backend_files.contains(path))
        };
        let unused: Vec<&String> =
            candidates.iter().map(|it| &it.path).filter(|path| !is_used(path)).collect();
        if !unused.is_empty() {
            let advice = if self.named.is_empty() { list_advice(block) } else { "" };
            self.notes.push(format!(
                "has files that runs do not read: {unused:?}. Nothing shows which state each is for. List them in var_files or backend_files in plumb.toml, with one estate for each environment, and give each estate its own workspace or backend_config.{advice}"
            ));
        }
    }
}

impl Root<'_> {
    /// The files of one environment, or of a module that has none.
    fn settings(&self, candidates: &[Candidate<'_>], environment: Option<&str>) -> EstateSettings {
        let chosen = |kind: Kind| {
            let of_kind = || candidates.iter().filter(move |it| it.kind == kind);
            let is_shared = |it: &&Candidate<'_>| it.role.is_shared_with(environment);
            let mut shared: Vec<_> = of_kind().filter(is_shared).collect();
            shared.sort_by_key(|it| it.role != Role::Shared);
            let own = of_kind().filter(|it| {
                environment.is_some() && it.environment() == environment && !is_shared(it)
            });
            shared.into_iter().chain(own).map(|it| it.path.clone()).collect::<Vec<_>>()
        };
        let (mut var_files, mut backend_files) = (chosen(Kind::Variables), chosen(Kind::Backend));
        if let [only] =
            candidates.iter().filter(|it| it.kind == Kind::Backend).collect::<Vec<_>>()[..]
        {
            // A file that overrides a complete block may be for another state than the usual one.
            let block = BackendSettings::of_storage(self.module.settings.storage.as_ref());
            if backend_files.is_empty()
                && (!block.missing_settings().is_empty() || block.names().next().is_none())
            {
                backend_files.push(only.path.clone());
            }
        }
        // A file of no known environment is needed if it is the only one with a value for a required variable.
        for variable in self.missing_variables(&var_files) {
            let setting =
                candidates.iter().filter(|it| it.kind == Kind::Variables && it.sets(&variable));
            if let [only] = setting.collect::<Vec<_>>()[..]
                && only.role.may_serve(environment)
                && !var_files.contains(&only.path)
            {
                var_files.insert(0, only.path.clone());
            }
        }
        EstateSettings { workspace: None, var_files, backend_files }
    }

    fn missing_variables(&self, files: &[String]) -> Vec<std::sync::Arc<str>> {
        let (disk, sources) = (Disk::new(self.repository.join(self.directory)), Sources::new());
        let inputs = VariableInputs {
            files: files.iter().map(Into::into).collect(),
            ..VariableInputs::default()
        };
        let (given, _) = given_values_for(self.module, &disk, Path::new(""), &inputs, &sources);
        given.resolve(self.module, &sources).0.missing
    }

    /// The workspaces that have a state, if that is known.
    fn workspaces(&self, block: &BackendSettings) -> Option<BTreeSet<String>> {
        if block.kind != BackendSettings::LOCAL {
            return self.listed_workspaces.clone();
        }
        let directory = self.repository.join(self.directory);
        let folders = std::fs::read_dir(
            directory.join(block.string("workspace_dir").unwrap_or(WORKSPACES_BESIDE)),
        );
        let states =
            folders.ok()?.flatten().filter(|folder| folder.path().join(STATE_FILE).is_file());
        let names = states.filter_map(|folder| folder.file_name().into_string().ok());
        let has_default = directory.join(block.string("path").unwrap_or(STATE_FILE)).is_file();
        Some(names.chain(has_default.then(|| DEFAULT_WORKSPACE.to_owned())).collect())
    }

    /// Whether the module reads `terraform.workspace`, or its backend has settings that only workspaces use.
    fn uses_workspace(&self, block: &BackendSettings) -> bool {
        let location = block.location().0;
        let entries =
            std::fs::read_dir(self.repository.join(self.directory)).into_iter().flatten().flatten();
        let files = entries.filter(|it| {
            language::Dialect::OpenTofu.is_module_file(&it.file_name().to_string_lossy())
        });
        let mut texts = files.filter_map(|file| std::fs::read_to_string(file.path()).ok());
        let reads = |line: &str| {
            line.contains("terraform.workspace") && !line.trim_start().starts_with(['#', '/'])
        };
        let has_one = location.contains_key("workspaces.name");
        ["workspace_key_prefix", "workspace_dir", "workspaces.prefix"]
            .iter()
            .any(|it| location.contains_key(*it))
            || !has_one && texts.any(|text| text.lines().any(reads))
    }
}
