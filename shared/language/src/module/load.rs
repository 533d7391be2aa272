//! Loads a root module and all the modules that it calls.

use std::collections::HashMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use values::remedy::PLUMB;

use indexmap::IndexMap;
use values::address::ModulePath;

use super::assemble::assemble;
use super::cache::{DecodedModule, ModuleCache, ModuleTexts};
use super::computed_settings::ComputedProvider;
use super::directory::{file_names, shown_directory};
use super::early::{EarlyScope, distinct};
use super::file::ModuleFile;
use super::load_inputs::{ComputedSources, LoadInputs};
use super::manifest::{ModuleManifest, ModuleRecord, join};
use super::module_call::ModuleCall;
use super::parsing::parse_file;
use super::query_file::is_query_file;
use super::source_address::ModuleSource;
use super::tree::{Configuration, ModuleNode};
use super::{
    Module, Storage, provider_instances, provider_validation, required_version, tofu_files,
};
use crate::Dialect;
use crate::diagnostics::{Diagnostic, Diagnostics};
use crate::dialect::MODULE_FILES;
use crate::files::{FileKind, FileSystem};
use crate::source::Sources;
use crate::syntax::ast::with_stack;

/// Options for loading a configuration.
#[derive(Clone, Copy, Debug, Default)]
pub struct LoadOptions<'a> {
    /// How to find the directories of called modules.
    pub installed: InstalledModules<'a>,
    /// Whether the root module's query files are read too.
    pub queries: Queries,
}

/// Whether query files are read.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Queries {
    /// Query files are skipped.
    #[default]
    Ignored,
    /// The blocks of query files are added to the root module.
    Read,
}

/// How the loader finds the directories of called modules.
#[derive(Clone, Copy, Debug, Default)]
pub enum InstalledModules<'a> {
    /// Follows local paths without a manifest, as `init` does. Any other source counts as not
    /// installed.
    #[default]
    Local,
    /// Uses only the modules that the manifest lists, like every Terraform command other than
    /// `init`.
    Listed(&'a ModuleManifest),
}

/// Loads the module in a directory and all the modules that it calls. It checks everything that
/// needs no provider schema, except references (see
/// [`validate_references`](super::validate_references)).
///
/// After an error, the configuration is incomplete. It can be inspected, but must not be planned.
pub fn load(
    files: &dyn FileSystem,
    directory: &Path,
    sources: Arc<Sources>,
    options: LoadOptions<'_>,
    inputs: &LoadInputs<'_>,
) -> (Configuration, Diagnostics) {
    let dialect = inputs.dialect();
    let mut loader = Loader {
        files,
        dialect,
        sources: &sources,
        options,
        known: HashMap::new(),
        computed_providers: HashMap::new(),
        computed: ComputedSources::default(),
        diagnostics: Diagnostics::new(),
    };
    let (module, diagnostics) = match options.queries {
        Queries::Ignored => loader.module(&join(directory, ".")),
        Queries::Read => loader.read(&join(directory, "."), Queries::Read),
    };
    loader.diagnostics.extend(diagnostics);
    // If the root module has errors, its calls are not loaded.
    let (module, children) = if loader.diagnostics.has_errors() {
        (module, IndexMap::new())
    } else {
        let scope = EarlyScope::root(module, inputs, &sources);
        let module = scope.with_resolved_backend();
        loader.diagnostics.extend(scope.take_warnings());
        loader.children(&EarlyScope::root(module, inputs, &sources), &mut Vec::new())
    };
    let mut diagnostics = loader.diagnostics;
    let computed_sources = loader.computed;
    let root =
        ModuleNode { path: ModulePath::root(), module, children, source: None, call_span: None };
    let configuration = Configuration { root: Arc::new(root), sources, computed_sources };
    if dialect == Dialect::Terraform && inputs.dialect.is_none() {
        diagnostics.extend(tofu_files::unread(files, &configuration.root));
    }
    for check in [provider_instances::validate, provider_validation::validate] {
        if !diagnostics.has_errors() {
            diagnostics.extend(check(&configuration));
        }
    }
    if !diagnostics.has_errors() && !inputs.ignore_required_version {
        diagnostics.extend(required_version::check(&configuration));
    }
    (configuration, diagnostics)
}

/// Reads the module in a directory, but not the modules that it calls. A `source` or `version` that
/// needs early evaluation stays unresolved.
pub fn read_module(
    dialect: Dialect,
    files: &dyn FileSystem,
    directory: &Path,
    sources: &Sources,
) -> (Module, Diagnostics) {
    let decoded = read_files(dialect, files, directory, sources, Queries::Ignored);
    (decoded.module, decoded.diagnostics)
}

fn read_files(
    dialect: Dialect,
    files: &dyn FileSystem,
    directory: &Path,
    sources: &Sources,
    queries: Queries,
) -> DecodedModule {
    let mut diagnostics = Diagnostics::new();
    let shown_path = shown_directory(directory);
    let Some(all_names) = file_names(files, directory) else {
        diagnostics.push(Diagnostic::error(
            "Failed to read module directory",
            format!("Module directory {} does not exist or cannot be read.", shown_path.display()),
        ));
        let module = Module { directory: directory.to_owned(), dialect, ..Module::default() };
        return DecodedModule { module, computed_providers: Vec::new(), diagnostics };
    };
    let mut names = dialect.select_files(&all_names, &MODULE_FILES);
    names.extend(
        all_names.into_iter().filter(|name| queries == Queries::Read && is_query_file(name)),
    );
    names.sort_by_key(|name| (is_override(name), name.clone()));
    let mut contents = Vec::new();
    for name in names {
        let text = files.read(&directory.join(&name)).ok();
        contents.push((name, text));
    }
    let texts = ModuleTexts {
        is_opentofu: dialect == Dialect::OpenTofu,
        directory: directory.to_owned(),
        files: contents,
    };
    let decode = |texts: &ModuleTexts| {
        let mut decoded: Vec<ModuleFile> = Vec::new();
        for (name, text) in &texts.files {
            let path = directory.join(name);
            let text = text.as_deref();
            decoded.extend(decode_file(dialect, text, &path, name, sources, &mut diagnostics));
        }
        let mut computed_providers = Vec::new();
        for file in &mut decoded {
            computed_providers.append(&mut file.settings.computed_providers);
        }
        let (module, assembly_diagnostics) =
            assemble(directory.to_owned(), decoded, sources, dialect);
        diagnostics.extend(assembly_diagnostics);
        computed_providers.retain(|entry| entry.is_used_by(&module));
        // OpenTofu reports an unmet constraint even if the module has other errors.
        if dialect == Dialect::OpenTofu && diagnostics.has_errors() {
            diagnostics.extend(required_version::cause_of_errors(&module, sources));
        }
        DecodedModule { module, computed_providers, diagnostics }
    };
    match sources.cache::<ModuleCache>() {
        Some(cache) => cache.get_or_decode(texts, decode),
        None => decode(&texts),
    }
}

fn decode_file(
    dialect: Dialect,
    text: Option<&[u8]>,
    path: &Path,
    name: &str,
    sources: &Sources,
    diagnostics: &mut Diagnostics,
) -> Option<ModuleFile> {
    let shown = path.to_string_lossy().replace('\\', "/");
    let Some(text) = text else {
        diagnostics.push(Diagnostic::error(
            "Failed to read file",
            format!("The file \"{shown}\" could not be read."),
        ));
        return None;
    };
    let file = sources.add(shown, text);
    let (body, parse_diagnostics) = parse_file(name, sources, file);
    diagnostics.extend(parse_diagnostics);
    let (decoded, decode_diagnostics) = if is_query_file(name) {
        ModuleFile::decode_query(body, sources)
    } else {
        ModuleFile::decode(body, sources, is_override(name), dialect)
    };
    diagnostics.extend(decode_diagnostics);
    Some(decoded)
}

struct Loader<'a> {
    dialect: Dialect,
    files: &'a dyn FileSystem,
    sources: &'a Sources,
    options: LoadOptions<'a>,
    /// The directories already read, so that a module that is called many times is read once.
    known: HashMap<PathBuf, (Arc<Module>, Diagnostics)>,
    /// The entries of `required_providers` that need early evaluation, by directory.
    computed_providers: HashMap<PathBuf, Vec<ComputedProvider>>,
    /// The values that those entries and the sources of module calls evaluated to.
    computed: ComputedSources,
    diagnostics: Diagnostics,
}

impl Loader<'_> {
    /// Reads the module in a directory, or takes it and its diagnostics from the cache.
    fn module(&mut self, directory: &Path) -> (Arc<Module>, Diagnostics) {
        if let Some(cached) = self.known.get(directory) {
            return cached.clone();
        }
        let loaded = self.read(directory, Queries::Ignored);
        self.known.insert(directory.to_owned(), loaded.clone());
        loaded
    }

    fn read(&mut self, directory: &Path, queries: Queries) -> (Arc<Module>, Diagnostics) {
        let decoded = read_files(self.dialect, self.files, directory, self.sources, queries);
        if !decoded.computed_providers.is_empty() {
            self.computed_providers.insert(directory.to_owned(), decoded.computed_providers);
        }
        (Arc::new(decoded.module), decoded.diagnostics)
    }

    /// Evaluates the module calls and provider requirements of a scope's module, and loads the
    /// called modules. Returns the evaluated module.
    fn children(
        &mut self,
        scope: &Arc<EarlyScope<'_>>,
        ancestors: &mut Vec<PathBuf>,
    ) -> (Arc<Module>, IndexMap<Arc<str>, Arc<ModuleNode>>) {
        let (mut module, mut diagnostics) = scope.resolve_calls();
        if let Some(entries) = self.computed_providers.get(&module.directory) {
            // Other calls of the same directory may pass other values, so each gets its own copy.
            let copy = Arc::make_mut(&mut module);
            diagnostics.extend(scope.resolve_providers(copy, entries, &mut self.computed));
        }
        diagnostics.extend(scope.take_warnings());
        self.diagnostics.extend(distinct(diagnostics));
        ancestors.push(module.directory.clone());
        let mut calls: Vec<&ModuleCall> = module.module_calls.values().collect();
        calls.sort_by(|a, b| a.name.cmp(&b.name));
        let mut children = IndexMap::with_capacity(calls.len());
        for call in calls {
            self.computed.insert_call(&scope.path, call);
            let child = with_stack(|| self.child(scope, call, ancestors));
            children.extend(child.map(|node| (call.name.clone(), Arc::new(node))));
        }
        ancestors.pop();
        (module, children)
    }

    fn child(
        &mut self,
        caller: &Arc<EarlyScope<'_>>,
        call: &ModuleCall,
        ancestors: &mut Vec<PathBuf>,
    ) -> Option<ModuleNode> {
        let path = caller.path.child(call.name.clone());
        let directory = self.child_directory(&caller.module, call, &path)?;
        if ancestors.contains(&directory) {
            let detail = format!(
                "The module in {} calls itself, directly or indirectly, which would recurse \
                 forever. Remove one of the calls.",
                shown_directory(&directory).display()
            );
            self.diagnostics.push(Diagnostic::error("Module calls itself", detail).at(call.span));
            return None;
        }
        let kind = self.files.kind(shown_directory(&directory));
        if !matches!(kind, Ok(FileKind::Directory)) {
            let directory = shown_directory(&directory).display();
            let diagnostic = match self.options.installed {
                InstalledModules::Local => Diagnostic::error(
                    "Unreadable module directory",
                    format!(
                        "The directory {directory} could not be read for module \"{}\" at {}:{}.",
                        call.name,
                        self.sources.name(call.span.file),
                        self.sources.position(call.span.file, call.span.start).line
                    ),
                ),
                InstalledModules::Listed(_) => Diagnostic::error(
                    "Module not installed",
                    format!(
                        "This module's local cache directory {directory} could not be read. Run \"{PLUMB} init\" to install all modules required by this configuration."
                    ),
                ),
            };
            self.diagnostics.push(diagnostic.at(call.span));
            return None;
        }
        let (module, diagnostics) = self.module(&directory);
        self.diagnostics.extend(diagnostics);
        let (module, children) = self.children(&caller.child(&call.name, module), ancestors);
        self.check_child(&module);
        Some(ModuleNode {
            path,
            module,
            children,
            source: call.source.clone(),
            call_span: Some(call.span),
        })
    }

    /// The directory of a called module, or `None` after an error.
    fn child_directory(
        &mut self,
        caller: &Module,
        call: &ModuleCall,
        path: &ModulePath,
    ) -> Option<PathBuf> {
        let source = call.source.as_ref()?;
        if let InstalledModules::Listed(manifest) = self.options.installed {
            return installed_directory(manifest, path, call)
                .map_err(|error| self.diagnostics.push(*error))
                .ok();
        }
        match source {
            ModuleSource::Local(relative) => Some(join(&caller.directory, relative)),
            ModuleSource::Registry(_) | ModuleSource::Remote(_) => {
                self.diagnostics.push(not_installed(call));
                None
            }
        }
    }

    fn check_child(&mut self, module: &Module) {
        if let Some(backend) = module.settings.backend() {
            self.diagnostics.push(Diagnostic::warning(
                "Backend configuration ignored",
                "Any selected backend applies to the entire configuration, so Terraform expects backend configurations only in the root module.\n\nThis is a warning rather than an error because it's sometimes convenient to temporarily call a root module as a child module for testing purposes, but this backend configuration block will have no effect.",
            ).at(backend.span));
        }
        if let Some(Storage::Cloud(cloud)) = &module.settings.storage {
            self.diagnostics.push(Diagnostic::warning(
                "Cloud configuration ignored",
                "A cloud block applies to the entire configuration, so it has no effect in a child module. Move it to the root module or remove it.",
            ).at(cloud.span));
        }
    }
}

/// The directory in which a call's module is installed.
///
/// # Errors
/// If it is not installed, or its source or version no longer matches the call.
pub fn installed_directory(
    manifest: &ModuleManifest,
    path: &ModulePath,
    call: &ModuleCall,
) -> Result<PathBuf, Box<Diagnostic>> {
    let installed = manifest.get(path).zip(call.source.as_ref());
    let (record, source) = installed.ok_or_else(|| not_installed(call))?;
    match changed_since(record, source, call) {
        Some(changed) => Err(changed.into()),
        None => Ok(join(Path::new(""), &record.directory.to_string_lossy())),
    }
}

fn not_installed(call: &ModuleCall) -> Diagnostic {
    Diagnostic::error(
        "Module not installed",
        format!("This module is not yet installed. Run \"{PLUMB} init\" to install all modules required by this configuration."),
    )
    .at(call.span)
}

/// An error if the installed module's source or version does not match the call.
fn changed_since(
    record: &ModuleRecord,
    source: &ModuleSource,
    call: &ModuleCall,
) -> Option<Diagnostic> {
    let changed = |summary: &str, detail: String| {
        let detail = format!(
            "{detail} Run \"{PLUMB} init\" to install all modules required by this configuration."
        );
        Some(Diagnostic::error(summary, detail).at(call.source_span.unwrap_or(call.span)))
    };
    if record.source != source.to_string() {
        return changed(
            "Module source has changed",
            "The source address was changed since this module was installed.".to_owned(),
        );
    }
    let requirements = "The version requirements have changed since this module was installed and the installed version";
    match (&call.version, record.installed_version()) {
        (Some(_), None) => changed(
            "Module version requirements have changed",
            format!("{requirements} is no longer acceptable."),
        ),
        (Some(requirement), Some(version)) if !requirement.constraints.matches(&version) => {
            changed(
                "Module version requirements have changed",
                format!("{requirements} ({version}) is no longer acceptable."),
            )
        }
        _ => None,
    }
}

fn is_override(name: &str) -> bool {
    MODULE_FILES
        .iter()
        .flat_map(|(terraform, opentofu)| [terraform, opentofu])
        .filter_map(|suffix| name.strip_suffix(*suffix))
        .any(|base| base == "override" || base.ends_with("_override"))
}
