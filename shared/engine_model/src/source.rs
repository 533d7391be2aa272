//! Loads a configuration from a directory, or from the files bundled in a saved plan.

use crate::saved_plan::Bundle;
use crate::state::existing_state::{ConfiguredBackend, WORKSPACES_BESIDE};
use bytes::Bytes;
use language::Dialect;
use language::diagnostics::Diagnostics;
use language::files::{DirectoryEntry, FileKind, FileSystem, Memory};
use language::module::{
    ComputedSources, Configuration, InstalledModules, LoadInputs, LoadOptions, ModuleManifest,
    Queries, Settings, Storage, load,
};
use language::source::Sources;
use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, PoisonError};

/// Name of the dependency lock file.
pub const LOCK_FILE: &str = providers::install::Locks::FILE;
/// An empty file in the bundle of an OpenTofu configuration. A saved plan is read in the dialect
/// that it was made in.
const OPENTOFU_MARKER: &str = ".terraform/opentofu";
/// An empty file in the bundle of a configuration whose dialect a setting has chosen.
const DIALECT_SETTING_MARKER: &str = ".terraform/dialect-setting";

/// A configuration with the files that it was read from.
#[derive(Clone, Debug)]
pub struct Source {
    /// All modules.
    pub configuration: Arc<Configuration>,
    /// Every configuration file, and the lock file if there is one.
    pub bundle: Bundle,
    /// The backend that the root module configures.
    pub backend: ConfiguredBackend,
}

/// Which modules may be used.
#[derive(Clone, Copy, Debug)]
pub enum Modules<'a> {
    /// Any module at a local path.
    All,
    /// Only the modules in this manifest of installed modules.
    Installed(&'a ModuleManifest),
}

/// Loads the configuration whose root module is the current directory of the files in `inputs`.
/// After errors, the result holds whatever could be parsed. Variable files stay out of the bundle.
pub fn read(
    inputs: &LoadInputs<'_>,
    modules: Modules<'_>,
    queries: Queries,
) -> (Source, Diagnostics) {
    read_into(Arc::new(Sources::new()), inputs, modules, queries)
}

/// Like [`read`], but registers the files in `sources`, which other configurations may share.
pub fn read_into(
    sources: Arc<Sources>,
    inputs: &LoadInputs<'_>,
    modules: Modules<'_>,
    queries: Queries,
) -> (Source, Diagnostics) {
    let files = inputs.files;
    let noting = Noting { files, read: Mutex::default() };
    let installed = match modules {
        Modules::All => InstalledModules::Local,
        Modules::Installed(manifest) => InstalledModules::Listed(manifest),
    };
    let options = LoadOptions { installed, queries };
    let (configuration, diagnostics) = load(&noting, Path::new("."), sources, options, inputs);
    let mut read = noting.read.into_inner().unwrap_or_else(PoisonError::into_inner);
    let folders: BTreeSet<PathBuf> =
        read.keys().filter_map(|file| Some(Path::new(&**file).parent()?.into())).collect();
    for node in configuration
        .modules()
        .filter(|node| !node.path.is_root() && !folders.contains(&node.module.directory))
    {
        // A bundle holds only files, so a module directory without any needs a placeholder.
        read.insert(bundled_name(&node.module.directory.join(".keep")), Bytes::new());
    }
    if let Ok(lock) = files.read(Path::new(LOCK_FILE)) {
        read.insert(LOCK_FILE.into(), lock.into());
    }
    if let Modules::Installed(manifest) = modules {
        // Even a local module's directory does not follow from its source, which may cross a link.
        read.insert(ModuleManifest::PATH.into(), manifest.to_json().into());
    }
    if configuration.dialect() == Dialect::OpenTofu {
        read.insert(OPENTOFU_MARKER.into(), Bytes::new());
    }
    if inputs.dialect.is_some() {
        read.insert(DIALECT_SETTING_MARKER.into(), Bytes::new());
    }
    if !configuration.computed_sources.is_empty()
        && let Ok(json) = serde_json::to_vec(&configuration.computed_sources)
    {
        read.insert(ComputedSources::PATH.into(), json.into());
    }
    let backend = configured_backend(&configuration.root.module.settings);
    let source =
        Source { configuration: Arc::new(configuration), bundle: Bundle { files: read }, backend };
    (source, diagnostics)
}

/// Loads a configuration that was fetched together with its remote modules. If it has any, a module
/// manifest lists them.
pub fn from_fetched(inputs: &LoadInputs<'_>) -> (Source, Diagnostics) {
    let manifest = inputs
        .files
        .read(Path::new(ModuleManifest::PATH))
        .ok()
        .and_then(|text| ModuleManifest::parse(&text).ok());
    read(inputs, manifest.as_ref().map_or(Modules::All, Modules::Installed), Queries::Ignored)
}

/// Loads the configuration in a saved plan. The bundle does not include the files that functions
/// such as `file` read.
pub fn from_bundle(bundle: &Bundle) -> (Source, Diagnostics) {
    let files: Memory =
        bundle.files.iter().map(|(path, content)| (&**path, content.to_vec())).collect();
    let saved = bundle.files.get(ComputedSources::PATH);
    let mut inputs = LoadInputs::new(&files);
    inputs.saved_sources =
        Some(saved.and_then(|json| serde_json::from_slice(json).ok()).unwrap_or_default());
    // The plan either passed the check or was made with the setting that skips it.
    inputs.ignore_required_version = true;
    inputs.dialect = Some(dialect_of(bundle));
    let (source, diagnostics) = from_fetched(&inputs);
    (Source { bundle: bundle.clone(), ..source }, diagnostics)
}

/// The dialect that a saved plan was made in.
pub fn dialect_of(bundle: &Bundle) -> Dialect {
    if bundle.files.contains_key(OPENTOFU_MARKER) { Dialect::OpenTofu } else { Dialect::Terraform }
}

/// The dialect that a configuration was read in, and whether it may replace the estate's.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DialectChoice {
    /// A setting has chosen it, so it replaces the estate's.
    Set(Dialect),
    /// It counts only for an estate that has none.
    Assumed(Dialect),
}

impl DialectChoice {
    pub fn from_bundle(bundle: &Bundle) -> DialectChoice {
        if bundle.files.contains_key(DIALECT_SETTING_MARKER) {
            DialectChoice::Set(dialect_of(bundle))
        } else {
            DialectChoice::Assumed(dialect_of(bundle))
        }
    }

    /// The dialect of an estate that has had `known` so far.
    pub fn over(self, known: Option<Dialect>) -> Dialect {
        match self {
            DialectChoice::Set(dialect) => dialect,
            DialectChoice::Assumed(dialect) => known.unwrap_or(dialect),
        }
    }
}

/// The files that diagnostics from validating or applying a plan refer to. Those read the plan's
/// bundle, which may number its files differently than the directory that was planned.
pub fn sources_of(diagnostics: &Diagnostics, bundle: &Bundle) -> Arc<Sources> {
    if diagnostics.is_empty() {
        Arc::default()
    } else {
        from_bundle(bundle).0.configuration.sources.clone()
    }
}

/// The backend that a root module configures.
pub fn configured_backend(settings: &Settings) -> ConfiguredBackend {
    match &settings.storage {
        None => ConfiguredBackend::None,
        Some(Storage::Cloud(_)) => ConfiguredBackend::Cloud,
        Some(Storage::Backend(backend)) if &*backend.kind == "local" => {
            let text = |name, otherwise: &str| {
                backend
                    .config
                    .attribute(name)
                    .and_then(|a| a.expression.as_text())
                    .map_or_else(|| otherwise.to_owned(), ToString::to_string)
            };
            ConfiguredBackend::Local {
                path: text("path", "terraform.tfstate"),
                workspace_dir: text("workspace_dir", WORKSPACES_BESIDE),
            }
        }
        Some(Storage::Backend(backend)) => {
            ConfiguredBackend::Remote { ty: backend.kind.to_string() }
        }
    }
}

fn bundled_name(path: &Path) -> Arc<str> {
    path.strip_prefix(".").unwrap_or(path).to_string_lossy().replace('\\', "/").into()
}

/// Records every file that is read. Those files make up the bundle.
struct Noting<'a> {
    files: &'a dyn FileSystem,
    read: Mutex<BTreeMap<Arc<str>, Bytes>>,
}

impl FileSystem for Noting<'_> {
    fn read(&self, path: &Path) -> io::Result<Vec<u8>> {
        let content = self.files.read(path)?;
        let mut read = self.read.lock().unwrap_or_else(PoisonError::into_inner);
        read.insert(bundled_name(path), content.clone().into());
        Ok(content)
    }
    fn read_directory(&self, path: &Path) -> io::Result<Vec<DirectoryEntry>> {
        self.files.read_directory(path)
    }
    fn kind(&self, path: &Path) -> io::Result<FileKind> {
        self.files.kind(path)
    }
}
