//! Finds the root modules and Terragrunt units of a repository.

use super::state_files::Content;
use crate::survey::terragrunt::{self, Unit};
use crate::working_directory::STATE_FILE;
use backends::terraform::BackendSettings;
use language::Dialect;
use language::files::Disk;
use language::module::{Module, ModuleSource, read_module};
use language::source::Sources;
use project_settings::is_loaded_automatically;
use project_settings::paths::normalize;
use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

/// Folders that by convention hold nothing that is deployed, even with a backend.
const NEVER_DEPLOYED: [&str; 9] = [
    "boilerplate",
    "example",
    "examples",
    "fixture",
    "fixtures",
    "skeleton",
    "template",
    "templates",
    "testdata",
];
/// Folders whose modules are deployed only if they have a backend. `test` is also a common name for
/// an environment.
const AUXILIARY: [&str; 3] = ["modules", "test", "tests"];

/// The directories with configuration, relative to the repository.
#[derive(Default)]
pub(super) struct ConfigDirectories {
    pub(super) roots: BTreeMap<PathBuf, Module>,
    pub(super) units: BTreeMap<PathBuf, Unit>,
    /// Directories that nothing calls, and why they still do not count as root modules.
    pub(super) skipped: Vec<(PathBuf, &'static str)>,
    /// Every directory with a module or a unit, whether it counts or not.
    pub(super) directories: BTreeSet<PathBuf>,
}

/// Finds the root modules and units among `files`.
pub(super) fn find(root: &Path, files: &[&str]) -> ConfigDirectories {
    let mut names = BTreeMap::<&Path, Vec<&str>>::new();
    for file in files {
        let (directory, name) = file.rsplit_once('/').unwrap_or(("", *file));
        names.entry(Path::new(directory)).or_default().push(name);
    }
    let directories_with = |is_match: fn(&str) -> bool| -> BTreeSet<&Path> {
        names
            .iter()
            .filter(|(_, names)| names.iter().any(|name| is_match(name)))
            .map(|(path, _)| *path)
            .collect()
    };
    let configured = directories_with(is_module_file);
    let terragrunt_directories = directories_with(terragrunt::is_configuration);
    let uses_terragrunt = !terragrunt_directories.is_empty();
    let mut units = terragrunt::find(root, terragrunt_directories);
    let modules: Vec<(&Path, Module)> =
        configured.iter().map(|path| (*path, read(&root.join(path)))).collect();
    let called: BTreeSet<PathBuf> =
        modules.iter().flat_map(|(path, module)| local_calls(root, path, module)).collect();
    let sources: BTreeSet<PathBuf> =
        units.values().filter_map(|unit| unit.source.clone()).collect();
    let targets =
        files.iter().map(|file| root.join(file)).filter(|file| file.is_symlink()).filter_map(
            |link| link.canonicalize().ok().filter(|target| target.parent() != link.parent()),
        );
    let link_targets: BTreeSet<PathBuf> = targets.collect();

    let directories = configured.iter().map(|path| path.to_path_buf()).chain(units.keys().cloned());
    let mut config_dirs =
        ConfigDirectories { directories: directories.collect(), ..ConfigDirectories::default() };
    for (path, module) in modules {
        let directory = normalize(&root.join(path));
        let has_backend = module.settings.storage.is_some();
        if units.contains_key(path)
            || sources.contains(&directory)
            || !has_backend && called.contains(&directory)
        {
            continue;
        }
        let names = names.get(path).map_or(&[][..], Vec::as_slice);
        let folder = Folder { path, directory, names, module: &module };
        match folder.reason_to_skip(&link_targets, uses_terragrunt) {
            Some(reason) => config_dirs.skipped.push((path.to_owned(), reason)),
            None => {
                config_dirs.roots.insert(path.to_owned(), module);
            }
        }
    }
    let templates = units.extract_if(.., |path, _| is_never_deployed(path));
    config_dirs.skipped.extend(templates.map(|(path, _)| (path, TEMPLATE)));
    ConfigDirectories { units, ..config_dirs }
}

const TEMPLATE: &str = "it looks like a template, an example or a fixture";

/// A directory with a module that nothing calls.
struct Folder<'a> {
    /// Relative to the repository.
    path: &'a Path,
    directory: PathBuf,
    /// The names of its files.
    names: &'a [&'a str],
    module: &'a Module,
}

impl Folder<'_> {
    fn reason_to_skip(
        &self,
        link_targets: &BTreeSet<PathBuf>,
        uses_terragrunt: bool,
    ) -> Option<&'static str> {
        let Folder { path, module, .. } = self;
        let mut files = self
            .names
            .iter()
            .filter(|name| is_module_file(name))
            .map(|name| self.directory.join(name));
        let is_state = |name: &str| {
            name.ends_with(".tfstate")
                && Content::read(&self.directory.join(name)) != Content::Absent
        };
        let is_used_here =
            self.names.iter().any(|name| is_loaded_automatically(name) || is_state(name))
                || is_state(STATE_FILE);
        let backend = BackendSettings::of_storage(module.settings.storage.as_ref());
        if is_never_deployed(path) {
            Some(TEMPLATE)
        } else if !is_used_here && files.all(|file| link_targets.contains(&file)) {
            Some("other folders link to all of its files")
        } else if module.settings.storage.is_some() {
            let is_auxiliary = path.iter().any(|part| part == "modules");
            if uses_terragrunt && is_auxiliary && backend.names().next().is_none() {
                Some("Terragrunt may supply its backend")
            } else {
                None
            }
        } else if path.iter().any(|part| AUXILIARY.iter().any(|name| part == *name)) {
            Some("it has no backend, and looks like a shared module or a test")
        } else if uses_terragrunt {
            Some("Terragrunt may supply its backend")
        } else if !is_used_here
            && self.names.iter().all(|name| self.directory.join(name).is_symlink())
        {
            Some("it has no backend, and holds only links")
        } else {
            let has_content = !(module.resources.is_empty()
                && module.module_calls.is_empty()
                && module.outputs.is_empty());
            if has_content || module.variables.is_empty() {
                None
            } else {
                Some("it has no backend, and only declares variables")
            }
        }
    }
}

fn is_module_file(name: &str) -> bool {
    Dialect::OpenTofu.is_module_file(name)
}

/// Whether the path has a folder such as `_template` or `{{name}}`.
fn is_never_deployed(path: &Path) -> bool {
    path.iter().map(|part| part.to_string_lossy()).any(|part| {
        NEVER_DEPLOYED.contains(&part.trim_matches('_'))
            || part.contains("{{")
            || part.contains("${")
    })
}

/// Reads a module and ignores its errors, which the first plan shows in full.
fn read(directory: &Path) -> Module {
    let files = Disk::new(directory.to_owned());
    read_module(Dialect::detect(&files), &files, Path::new(""), &Sources::new()).0
}

fn local_calls(root: &Path, directory: &Path, module: &Module) -> Vec<PathBuf> {
    module
        .module_calls
        .values()
        .filter_map(|call| match &call.source {
            Some(ModuleSource::Local(path)) => Some(normalize(&root.join(directory).join(&**path))),
            _ => None,
        })
        .collect()
}
