//! Finds the variable files and backend files that may belong to a root module, and the environment
//! that each is for.

use super::super::root_modules::ConfigDirectories;
use backends::terraform::{BackendSettings, read_backend_file};
use language::files::Disk;
use language::module::Module;
use language::source::Sources;
use language::syntax::{parse_body, parse_json_body};
use project_settings::{check_environment, is_loaded_automatically};
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

/// How many folders below a parent folder of the module a file may be.
const DEPTH: usize = 3;
/// Words in a file's name that say what it is, and not which environment it is for.
const ROLE_WORDS: [&str; 20] = [
    "azurerm",
    "backend",
    "conf",
    "config",
    "cfg",
    "env",
    "gcs",
    "hcl",
    "json",
    "remote",
    "s3",
    "state",
    "terraform",
    "tf",
    "tfbackend",
    "tfstate",
    "tfvars",
    "values",
    "variables",
    "vars",
];
const EXAMPLE_WORDS: [&str; 6] = ["dist", "example", "examples", "sample", "template", "tmpl"];
/// The names of files that all environments read first.
const SHARED: [&str; 7] = ["all", "base", "common", "defaults", "general", "global", "globals"];

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Kind {
    Variables,
    Backend,
}

/// A file of the repository that assigns variables or backend settings.
pub(in crate::commands::setup) struct SettingsFile {
    /// Relative to the repository.
    path: PathBuf,
    /// The nearest folder above it that is a module or a unit.
    module: Option<PathBuf>,
    keys: BTreeSet<String>,
}

/// A file that fits a root module.
pub(super) struct Candidate<'f> {
    file: &'f SettingsFile,
    pub(super) kind: Kind,
    /// Relative to the root module.
    pub(super) path: String,
    pub(super) role: Role,
}

#[derive(Clone, PartialEq, Eq)]
pub(super) enum Role {
    /// Every environment reads it.
    Shared,
    /// The file has a shared name such as `common`, but is in this environment's folder.
    /// Environments named `FOLDER-NAME` read it too.
    SharedIn(String),
    /// One of several files that set the same things, each for another environment. Holds the
    /// environment's name.
    Alternative(String),
    /// No other file sets the same things. Holds the name of its environment, if it may have one.
    Single(Option<String>),
}

impl Role {
    /// Whether an estate may use a file that does not have its environment's name. A file with any
    /// name may be for another one.
    pub(super) fn may_serve(&self, environment: Option<&str>) -> bool {
        match self {
            Role::Shared | Role::Single(None) => true,
            Role::Single(Some(_)) => environment.is_none(),
            Role::SharedIn(_) | Role::Alternative(_) => false,
        }
    }

    /// Whether an estate reads the file before those of its own environment.
    pub(super) fn is_shared_with(&self, environment: Option<&str>) -> bool {
        match self {
            Role::Shared => true,
            Role::SharedIn(folder) => {
                environment.is_some_and(|name| name == folder || is_part_of(name, folder))
            }
            Role::Alternative(_) | Role::Single(_) => false,
        }
    }
}

/// Whether an environment is one of several in a folder, as `prod-eu` is in `prod`.
pub(super) fn is_part_of(environment: &str, folder: &str) -> bool {
    environment.strip_prefix(folder).is_some_and(|rest| rest.starts_with('-'))
}

/// Reads the files among `listed` that may hold variables or backend settings.
pub(in crate::commands::setup) fn read_all(
    root: &Path,
    listed: &[&str],
    config_dirs: &ConfigDirectories,
) -> Vec<SettingsFile> {
    listed.iter().filter_map(|name| read(root, name, config_dirs)).collect()
}

fn read(root: &Path, name: &str, config_dirs: &ConfigDirectories) -> Option<SettingsFile> {
    let path = Path::new(name);
    let module = path.ancestors().skip(1).find(|folder| config_dirs.directories.contains(*folder));
    let below =
        module.and_then(|module| path.strip_prefix(module).ok()).unwrap_or(path).to_str()?;
    let is_settings =
        is_variable_file(name) || mentions_backend(below) && has_backend_extension(name);
    let is_example = below.split(['/', '.', '-', '_']).any(|word| EXAMPLE_WORDS.contains(&word));
    let is_automatic = module.is_some() && !below.contains('/') && is_loaded_automatically(below);
    if !is_settings || is_example || is_automatic {
        return None;
    }
    let sources = Sources::new();
    let parse = if name.ends_with(".json") { parse_json_body } else { parse_body };
    let (body, _) = parse(&sources, sources.add(name, std::fs::read(root.join(path)).ok()?));
    let keys = body.attributes.iter().map(|attribute| attribute.name.to_string()).collect();
    Some(SettingsFile { path: path.to_owned(), module: module.map(Path::to_owned), keys })
}

fn is_variable_file(name: &str) -> bool {
    name.trim_end_matches(".json").ends_with(".tfvars")
}

fn mentions_backend(path: &str) -> bool {
    path.contains("backend") || path.contains("state")
}

fn has_backend_extension(name: &str) -> bool {
    let extension = name.rsplit('.').next().unwrap_or_default();
    ["backend", "cfg", "conf", "config", "hcl", "json", "tfbackend"].contains(&extension)
}

/// The files that fit the root module in `directory`, which is relative to `root`.
pub(super) fn for_module<'f>(
    root: &Path,
    (directory, module): (&Path, &Module),
    files: &'f [SettingsFile],
    config_dirs: &ConfigDirectories,
) -> Vec<Candidate<'f>> {
    let mut fitting = Vec::new();
    for file in files {
        if file.is_in_other_tree(directory, config_dirs) {
            continue;
        }
        let is_inside = file.module.as_deref() == Some(directory);
        if is_inside || file.is_beside(directory, config_dirs) {
            let kinds = file.kinds(root, (directory, module), is_inside);
            fitting.extend(kinds.iter().map(|&kind| (file, kind)));
        }
    }
    let mut candidates = Vec::new();
    for &(file, kind) in &fitting {
        let others: Vec<_> = fitting
            .iter()
            .filter(|(other, of)| *of == kind && other.path != file.path)
            .map(|(other, _)| *other)
            .collect();
        let role = file.role(directory, &others);
        candidates.push(Candidate { file, kind, path: relative(&file.path, directory), role });
    }
    let environments: BTreeSet<String> = candidates
        .iter()
        .filter_map(|candidate| candidate.environment().map(str::to_owned))
        .collect();
    for candidate in candidates.iter_mut().filter(|candidate| candidate.role == Role::Shared) {
        let folder = candidate.file.folder_name(directory).unwrap_or_default();
        if environments.iter().any(|name| name == folder || is_part_of(name, folder)) {
            candidate.role = Role::SharedIn(folder.to_owned());
        }
    }
    candidates
}

impl Candidate<'_> {
    pub(super) fn sets(&self, name: &str) -> bool {
        self.file.keys.contains(name)
    }

    /// The environment that its path names.
    pub(super) fn environment(&self) -> Option<&str> {
        match &self.role {
            Role::SharedIn(name) | Role::Alternative(name) | Role::Single(Some(name)) => Some(name),
            Role::Shared | Role::Single(None) => None,
        }
    }
}

impl SettingsFile {
    /// Whether it is below a folder that has root modules, but not the one in `directory`.
    fn is_in_other_tree(&self, directory: &Path, config_dirs: &ConfigDirectories) -> bool {
        self.path
            .ancestors()
            .skip(1)
            .filter(|folder| !directory.starts_with(folder))
            .any(|folder| config_dirs.roots.keys().any(|other| other.starts_with(folder)))
    }

    /// Whether a file outside the module in `directory` is near it, and belongs to no other root
    /// module.
    fn is_beside(&self, directory: &Path, config_dirs: &ConfigDirectories) -> bool {
        let is_free = self.module.as_ref().is_none_or(|owner| {
            let is_between = self.folder() != owner && directory.starts_with(self.folder());
            is_between || !config_dirs.roots.contains_key(owner)
        });
        let is_near = self
            .path
            .ancestors()
            .skip(1)
            .take(DEPTH + 1)
            .any(|folder| directory.starts_with(folder));
        is_free && is_near && !self.is_for_sibling(directory, config_dirs)
    }

    /// Whether its path names a sibling of the module in `directory`, but not that module.
    fn is_for_sibling(&self, directory: &Path, config_dirs: &ConfigDirectories) -> bool {
        !self.names_module(directory)
            && config_dirs.roots.keys().any(|other| {
                self.names_module(other)
                    && !directory.starts_with(other)
                    && other.parent() == directory.parent()
            })
    }

    fn names_module(&self, directory: &Path) -> bool {
        let Some(name) = directory.file_name() else { return false };
        self.path.iter().any(|part| part == name) || *name == *self.stem()
    }

    /// Classifies the file for a module. A file outside the module's folder needs more evidence.
    fn kinds(
        &self,
        root: &Path,
        (directory, module): (&Path, &Module),
        is_inside: bool,
    ) -> &'static [Kind] {
        let declared =
            self.keys.iter().filter(|key| module.variables.contains_key(key.as_str())).count();
        let Some(name) = self.path.to_str() else { return &[] };
        let block = BackendSettings::of_storage(module.settings.storage.as_ref());
        let settings = read_backend_file(&block.kind, &Disk::new(root), &self.path).ok();
        let location = settings.map(|settings| settings.location()).unwrap_or_default();
        let names_state = location.0.keys().any(|key| key != "type");
        let completes = block.missing_settings().iter().any(|name| location.0.contains_key(*name));
        // A team may pass one file to both `-backend-config` and `-var-file`.
        let is_all_variables = is_variable_file(name) && declared == self.keys.len();
        if completes && is_all_variables && self.is_named_for_backend(directory) {
            return &[Kind::Backend, Kind::Variables];
        }
        let may_be_backend = mentions_backend(name) && declared < self.keys.len() || declared == 0;
        let is_backend = names_state
            && (may_be_backend
                || !is_variable_file(name)
                || self.stem().is_empty() && mentions_backend(name));
        if is_backend {
            let is_usable = module.settings.storage.is_some() && (is_inside || completes);
            return if is_usable { &[Kind::Backend] } else { &[] };
        }
        let is_required = |key: &String| {
            module.variables.get(key.as_str()).is_some_and(|variable| variable.default.is_none())
        };
        let is_needed = SHARED.contains(&self.stem()) && self.keys.iter().any(is_required);
        let is_mostly_declared = 2 * declared > self.keys.len();
        let belongs_to_module = is_inside || is_needed || is_mostly_declared;
        if is_variable_file(name) && belongs_to_module { &[Kind::Variables] } else { &[] }
    }

    /// Whether its name or its folder says "backend". A folder with the module does not count.
    fn is_named_for_backend(&self, directory: &Path) -> bool {
        let file = self.path.file_name().and_then(|name| name.to_str());
        file.into_iter().chain(self.folder_name(directory)).any(|name| name.contains("backend"))
    }

    /// The file's name without the words at both ends that only say what it is.
    fn stem(&self) -> &str {
        let mut stem = self.path.file_name().and_then(|name| name.to_str()).unwrap_or_default();
        let is_separator = |c| ".-_".contains(c);
        while let Some((rest, _)) =
            stem.rsplit_once(is_separator).filter(|(_, word)| ROLE_WORDS.contains(word))
        {
            stem = rest;
        }
        while let Some((_, rest)) =
            stem.split_once(is_separator).filter(|(word, _)| ROLE_WORDS.contains(word))
        {
            stem = rest;
        }
        if ROLE_WORDS.contains(&stem) { "" } else { stem }
    }

    fn folder(&self) -> &Path {
        self.path.parent().unwrap_or(Path::new(""))
    }

    /// The name of its folder, unless that contains the module in `directory`.
    fn folder_name(&self, directory: &Path) -> Option<&str> {
        if directory.starts_with(self.folder()) {
            return None;
        }
        self.folder().file_name()?.to_str()
    }

    /// Files are alternatives if they set mostly the same things, or have the same name in sibling
    /// folders. The part of the path in which they differ names the environment.
    fn role(&self, directory: &Path, others: &[&SettingsFile]) -> Role {
        let parent = self.folder();
        let folder = self.folder_name(directory);
        let stem = Some(self.stem()).filter(|stem| !stem.is_empty());
        let is_shared = SHARED.contains(&self.stem());
        let is_named_after_module = directory.file_name().is_some_and(|name| name == self.stem());
        let is_alike = |other: &SettingsFile| {
            let common = self.keys.intersection(&other.keys).count();
            !SHARED.contains(&other.stem()) && 2 * common >= self.keys.len().min(other.keys.len())
        };
        let by_stem = others.iter().any(|other| other.folder() == parent && is_alike(other));
        // Folders may also divide each environment's files by topic, as in `vars/dev.tfvars` and
        // `secrets/dev.tfvars`.
        let may_be_environment = (is_shared || !by_stem)
            && folder.is_some_and(|name| !SHARED.contains(&name) && !ROLE_WORDS.contains(&name));
        let by_folder = others.iter().any(|other| {
            other.path.file_name() == self.path.file_name()
                && other.folder().parent() == parent.parent()
                && (may_be_environment || is_alike(other))
        });
        let role = match (folder, stem) {
            (Some(folder), _) if is_shared && by_folder => Role::SharedIn(folder.to_owned()),
            _ if is_shared => Role::Shared,
            // As in `variables/prod/MODULE.tfvars`.
            (Some(folder), Some(_)) if is_named_after_module && may_be_environment => {
                let folder = folder.to_owned();
                if by_folder { Role::Alternative(folder) } else { Role::Single(Some(folder)) }
            }
            (Some(folder), Some(stem)) if by_folder && by_stem => {
                Role::Alternative(format!("{folder}-{stem}"))
            }
            (Some(folder), _) if by_folder => Role::Alternative(folder.to_owned()),
            (_, Some(stem)) if by_stem || folder == Some(stem) && !others.is_empty() => {
                Role::Alternative(stem.to_owned())
            }
            (Some(folder), None) if SHARED.contains(&folder) => Role::Shared,
            (Some(folder), None) if ROLE_WORDS.contains(&folder) => Role::Single(None),
            _ => Role::Single(stem.or(folder).map(str::to_owned)),
        };
        match &role {
            Role::SharedIn(name) | Role::Alternative(name) | Role::Single(Some(name))
                if check_environment(name).is_err() =>
            {
                Role::Single(None)
            }
            _ => role,
        }
    }
}

/// A path of the repository, as seen from one of its directories.
fn relative(path: &Path, directory: &Path) -> String {
    let common_ancestor = directory
        .ancestors()
        .enumerate()
        .find_map(|(up, parent)| Some((up, path.strip_prefix(parent).ok()?)));
    let (up, rest) = common_ancestor.unwrap_or((0, path));
    format!("{}{}", "../".repeat(up), rest.display())
}
