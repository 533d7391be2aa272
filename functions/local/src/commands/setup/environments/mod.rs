//! Works out the environments of a root module: which files each reads, and what keeps their states
//! apart.

mod candidates;
mod workspaces;

pub(super) use candidates::{SettingsFile, read_all};

use super::doubt::Doubt;
use super::enumeration::enumeration;
use super::files::list;
use super::root_modules::ConfigDirectories;
use super::state_files;
use backends::terraform::BackendSettings;
use candidates::{Candidate, Kind, Role, is_part_of};
use engine_model::state::existing_state::DEFAULT_WORKSPACE;
use language::encoding;
use language::files::Disk;
use language::module::Module;
use language::source::Sources;
use language::variables::{VariableInputs, given_values};
use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

/// The settings of one estate of a root module. Paths are relative to the module.
#[derive(Clone, Default, PartialEq, Eq)]
pub(super) struct EstateSettings {
    pub(super) workspace: Option<String>,
    pub(super) var_files: Vec<String>,
    pub(super) backend_files: Vec<String>,
    /// Set if the estate is only a guess.
    pub(super) doubt: Option<Doubt>,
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
    /// Whether it may have states in workspaces that its backend can list.
    pub(super) is_unlisted: bool,
    /// Questions that setup left open, for comments in `plumb.toml`.
    pub(super) notes: Vec<String>,
}

/// A root module whose environments are wanted.
pub(super) struct Root<'a> {
    pub(super) repository: &'a Path,
    /// Relative to the repository.
    pub(super) directory: &'a Path,
    pub(super) module: &'a Module,
    /// The workspaces that have a state according to the backend or to `atlantis.yaml`.
    pub(super) listed_workspaces: Option<BTreeSet<String>>,
}

/// A module gets an estate for each state that its backend block, a backend file or a listed
/// workspace names. Variable files alone prove no state, so they give only guesses.
pub(super) fn find(
    root: &Root<'_>,
    files: &[SettingsFile],
    config_dirs: &ConfigDirectories,
) -> Environments {
    let candidates =
        candidates::for_module(root.repository, (root.directory, root.module), files, config_dirs);
    let block = BackendSettings::of_storage(root.module.settings.storage.as_ref());
    let backend_environments = names(&candidates, Kind::Backend);
    let variable_environments = names(&candidates, Kind::Variables);
    let workspaces = root.workspaces(&block);
    let may_have_workspaces = workspaces.is_none() && root.uses_workspace(&block);
    let has_backend_file = !backend_environments.is_empty()
        || !root.settings(&candidates, None).backend_files.is_empty();
    let missing = if has_backend_file { Vec::new() } else { block.missing_settings() };
    // A module that is itself one environment reads only that one's files. The others belong to
    // sibling modules.
    let block_environment =
        block.location().0.remove("workspaces.name").and_then(|name| {
            root.environments_of([name.as_str()], &candidates).into_values().next()
        });
    let in_path = root.directory.iter().rev().filter_map(|part| part.to_str());
    let own_environment =
        block_environment.as_deref().into_iter().chain(in_path).find(|part| {
            backend_environments.contains(part) || variable_environments.contains(part)
        });
    let mut environments = Environments::default();
    if own_environment.is_none() {
        for &name in &backend_environments {
            environments.named.insert(name.to_owned(), root.settings(&candidates, Some(name)));
        }
    }
    let has_alternatives = own_environment.is_none() && !variable_environments.is_empty();
    if let Some(workspace_names) = workspaces
        .as_ref()
        .filter(|workspace_names| workspace_names.iter().any(|name| name != DEFAULT_WORKSPACE))
    {
        root.add_workspaces(workspace_names, &candidates, &mut environments);
    } else if !environments.named.is_empty() {
        if may_have_workspaces {
            environments.add_note(
                "uses workspaces. If its states are not in the default one, set `workspace`.",
            );
        }
    } else if has_alternatives && may_have_workspaces {
        // Without a prefix in the backend, HCP Terraform needs the component in each name.
        let prefix = match root.directory.file_name() {
            Some(component) if block.kind == "cloud" => format!("{}-", component.display()),
            _ => String::new(),
        };
        environments.named = root.guesses(&candidates, Doubt::Workspaces, Some(&prefix));
    } else if has_alternatives && !missing.is_empty() {
        environments.named = root.guesses(&candidates, Doubt::BackendSettings, None);
    } else {
        let mut plain = root.settings(&candidates, own_environment);
        if may_have_workspaces && block.kind != BackendSettings::LOCAL {
            if is_for_workspaces(&block) {
                plain.workspace = Some(String::new());
                plain.doubt = Some(Doubt::Workspaces);
            } else {
                plain.workspace = Some(DEFAULT_WORKSPACE.to_owned());
                environments.add_note(
                    "reads terraform.workspace, but has an estate only for the default one.",
                );
            }
        }
        environments.plain = Some(plain);
    }
    if !missing.is_empty() {
        environments.add_note(&format!(
            "has a backend without {}. Set backend_config to what you pass to -backend-config.",
            enumeration(&missing)
        ));
        environments.missing_settings = missing;
    }
    let mut unused = environments.unused(&candidates);
    unused.retain(|candidate| {
        own_environment.is_none()
            || !environments.named.is_empty()
            || candidate.environment().is_none()
    });
    let has_other_environments =
        unused.iter().any(|candidate| matches!(candidate.role, Role::Alternative(_)));
    environments.is_unlisted = workspaces.is_none()
        && can_be_listed(&block)
        && (may_have_workspaces || has_other_environments);
    if !unused.is_empty() {
        environments.add_note(&format!(
            "has files that no estate reads. Add those that it needs to var_files or backend_files: {}",
            list(unused.iter().map(|candidate| &candidate.path))
        ));
    }
    environments
}

/// Whether a remote backend has all settings that it needs to list its workspaces, and may have
/// several.
pub(super) fn can_be_listed(block: &BackendSettings) -> bool {
    block.has_workspaces() && block.missing_settings().is_empty() && !has_one_workspace(block)
}

fn has_one_workspace(block: &BackendSettings) -> bool {
    block.location().0.contains_key("workspaces.name")
}

/// Whether a backend has settings that only named workspaces use.
fn is_for_workspaces(block: &BackendSettings) -> bool {
    let location = block.location().0;
    let settings = ["workspace_key_prefix", "workspace_dir", "workspaces.prefix"];
    settings.iter().any(|name| location.contains_key(*name))
        || block.kind == "cloud" && !has_one_workspace(block)
}

/// The paths of the files of one kind that an environment reads: the shared ones, then its own.
fn files_of(candidates: &[Candidate<'_>], kind: Kind, environment: Option<&str>) -> Vec<String> {
    let mut shared = Vec::new();
    let mut own = Vec::new();
    for candidate in candidates.iter().filter(|candidate| candidate.kind == kind) {
        if candidate.role.is_shared_with(environment) {
            shared.push(candidate);
        } else if environment.is_some() && candidate.environment() == environment {
            own.push(candidate);
        }
    }
    shared.sort_by_key(|candidate| candidate.role != Role::Shared);
    shared.into_iter().chain(own).map(|candidate| candidate.path.clone()).collect()
}

/// The environments that files of one kind are for. A backend file names one even if there is no
/// other, unless the variable files do not know that name.
fn names<'c>(candidates: &'c [Candidate<'_>], kind: Kind) -> BTreeSet<&'c str> {
    let has_variables = |name: &str| {
        candidates.iter().any(|candidate| {
            candidate.kind == Kind::Variables && candidate.environment() == Some(name)
        })
    };
    let has_parts = |folder: &str| {
        candidates.iter().filter_map(Candidate::environment).any(|name| is_part_of(name, folder))
    };
    candidates
        .iter()
        .filter(|candidate| candidate.kind == kind)
        .filter_map(|candidate| match &candidate.role {
            Role::Alternative(name) => Some(name.as_str()),
            Role::Single(Some(name)) if kind == Kind::Backend && has_variables(name) => {
                Some(name.as_str())
            }
            Role::SharedIn(name) if !has_parts(name) => Some(name.as_str()),
            Role::Single(_) | Role::Shared | Role::SharedIn(_) => None,
        })
        .collect()
}

impl Environments {
    /// The estates, each with the name of its environment.
    pub(super) fn all(&self) -> impl Iterator<Item = (Option<&str>, &EstateSettings)> {
        let named_settings =
            self.named.iter().map(|(name, settings)| (Some(name.as_str()), settings));
        self.plain.iter().map(|settings| (None, settings)).chain(named_settings)
    }

    pub(super) fn all_mut(&mut self) -> impl Iterator<Item = (Option<&str>, &mut EstateSettings)> {
        let named_settings =
            self.named.iter_mut().map(|(name, settings)| (Some(name.as_str()), settings));
        self.plain.iter_mut().map(|settings| (None, settings)).chain(named_settings)
    }

    fn add_note(&mut self, predicate: &str) {
        self.notes.push(format!("This root module {predicate}"));
    }

    /// The files that no estate reads.
    fn unused<'c, 'f>(&self, candidates: &'c [Candidate<'f>]) -> Vec<&'c Candidate<'f>> {
        let used: BTreeSet<&String> = self
            .all()
            .flat_map(|(_, settings)| settings.var_files.iter().chain(&settings.backend_files))
            .collect();
        candidates.iter().filter(|candidate| !used.contains(&candidate.path)).collect()
    }
}

impl Root<'_> {
    /// The environment of each workspace.
    fn environments_of<'w>(
        &self,
        names: impl IntoIterator<Item = &'w str>,
        candidates: &[Candidate<'_>],
    ) -> BTreeMap<&'w str, String> {
        let with_files = candidates.iter().filter_map(Candidate::environment).collect();
        workspaces::environments(self.directory, &names.into_iter().collect(), &with_files)
    }

    /// Adds an estate for each workspace, unless a backend file has defined its environment.
    fn add_workspaces(
        &self,
        workspace_names: &BTreeSet<String>,
        candidates: &[Candidate<'_>],
        environments: &mut Environments,
    ) {
        for (workspace, name) in
            self.environments_of(workspace_names.iter().map(String::as_str), candidates)
        {
            let has_own_file =
                candidates.iter().any(|candidate| candidate.environment() == Some(workspace));
            let files = self
                .settings(candidates, Some(if has_own_file { workspace } else { name.as_str() }));
            let settings = EstateSettings { workspace: Some(workspace.to_owned()), ..files };
            let is_named_after_module =
                self.directory.ends_with(workspace) && !workspace_names.contains(DEFAULT_WORKSPACE);
            if workspace == DEFAULT_WORKSPACE || is_named_after_module {
                environments.plain = Some(settings);
            } else {
                environments.named.entry(name).or_insert(settings);
            }
        }
    }

    /// An estate in doubt for each environment that has variable files. With a `workspace_prefix`,
    /// each one gets a workspace that is named after its environment.
    fn guesses(
        &self,
        candidates: &[Candidate<'_>],
        doubt: Doubt,
        workspace_prefix: Option<&str>,
    ) -> BTreeMap<String, EstateSettings> {
        let mut guesses = BTreeMap::new();
        for name in names(candidates, Kind::Variables) {
            let settings = EstateSettings {
                workspace: workspace_prefix.map(|prefix| format!("{prefix}{name}")),
                doubt: Some(doubt),
                ..self.settings(candidates, Some(name))
            };
            guesses.insert(name.to_owned(), settings);
        }
        guesses
    }

    /// The files of one environment, or of a module that has none.
    fn settings(&self, candidates: &[Candidate<'_>], environment: Option<&str>) -> EstateSettings {
        let mut var_files = files_of(candidates, Kind::Variables, environment);
        let mut backend_files = files_of(candidates, Kind::Backend, environment);
        let backend_candidates: Vec<_> =
            candidates.iter().filter(|candidate| candidate.kind == Kind::Backend).collect();
        if let [only] = backend_candidates[..] {
            // A file that overrides a complete block may be for another state than the usual one.
            let block = BackendSettings::of_storage(self.module.settings.storage.as_ref());
            if backend_files.is_empty()
                && (!block.missing_settings().is_empty() || block.names().next().is_none())
            {
                backend_files.push(only.path.clone());
            }
        }
        // A file of no known environment is needed if it is the only one with a value for a
        // required variable.
        for variable in self.missing_variables(&var_files) {
            let setting = candidates
                .iter()
                .filter(|candidate| candidate.kind == Kind::Variables && candidate.sets(&variable));
            if let [only] = setting.collect::<Vec<_>>()[..]
                && only.role.may_serve(environment)
                && !var_files.contains(&only.path)
            {
                var_files.insert(0, only.path.clone());
            }
        }
        EstateSettings { var_files, backend_files, ..EstateSettings::default() }
    }

    fn missing_variables(&self, files: &[String]) -> Vec<std::sync::Arc<str>> {
        let disk = Disk::new(self.repository.join(self.directory));
        let sources = Sources::new();
        let inputs = VariableInputs {
            files: files.iter().map(Into::into).collect(),
            ..VariableInputs::default()
        };
        let (given_values, _) =
            given_values(&self.module.variables, &disk, Path::new(""), &inputs, &sources);
        given_values.resolve(&self.module.variables, &sources).0.missing
    }

    /// The workspaces that have a state, if that is known.
    fn workspaces(&self, block: &BackendSettings) -> Option<BTreeSet<String>> {
        if block.kind != BackendSettings::LOCAL {
            return self.listed_workspaces.clone();
        }
        let directory = self.repository.join(self.directory);
        let mut workspaces = self.listed_workspaces.clone().unwrap_or_default();
        workspaces.extend(state_files::workspaces(&directory, block).into_keys());
        (!workspaces.is_empty()).then_some(workspaces)
    }

    /// Whether the module reads `terraform.workspace`, or its backend has settings that only
    /// workspaces use.
    fn uses_workspace(&self, block: &BackendSettings) -> bool {
        let mut files = std::fs::read_dir(self.repository.join(self.directory))
            .into_iter()
            .flatten()
            .flatten()
            .filter(|entry| {
                language::Dialect::OpenTofu.is_module_file(&entry.file_name().to_string_lossy())
            });
        is_for_workspaces(block)
            || !has_one_workspace(block) && files.any(|file| reads_workspace(&file.path()))
    }
}

/// Whether a configuration file has `terraform.workspace` outside a comment line.
fn reads_workspace(path: &Path) -> bool {
    let bytes = match std::fs::read(path) {
        Ok(bytes) => bytes,
        Err(error) => {
            tracing::warn!("{} was not searched for terraform.workspace: {error}", path.display());
            return false;
        }
    };
    // Terraform accepts any bytes in a comment, so such a file is searched too.
    let text = encoding::decode(&bytes).unwrap_or_else(|_| String::from_utf8_lossy(&bytes));
    text.lines().any(|line| {
        line.contains("terraform.workspace") && !line.trim_start().starts_with(['#', '/'])
    })
}
