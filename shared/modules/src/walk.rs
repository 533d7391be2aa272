//! Walks the tree of module calls and installs each module.

use super::address::masked;
use super::error::PackageError;
use super::packages::{Package, PackageKind};
use super::paths::{clean_join, follow_links};
use super::registry::{Choice, RegistryError};
use super::{ModuleInstallObserver, ModuleInstallation, ModuleInstaller, folder};
use language::diagnostics::{Diagnostic, Diagnostics};
use language::files::FileKind;
use language::module::{
    EarlyScope, LoadInputs, Module, ModuleCall, ModuleManifest, ModuleRecord, ModuleSource,
    RegistryModule, RemoteModule, module_key, read_module,
};
use language::source::Sources;
use language::version::Version;
use std::collections::HashMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use values::address::ModulePath;

/// The limit on nested packages. A server could otherwise generate new ones forever.
const MAX_PACKAGE_DEPTH: usize = 50;

/// A loaded module whose calls are being installed.
struct Caller<'a> {
    path: ModulePath,
    module: Arc<Module>,
    /// The scope for evaluating module sources. `None` for a test file or a command, because the
    /// modules that they name are root modules.
    scope: Option<Arc<EarlyScope<'a>>>,
    /// The module's source and identity. `None` for the root module.
    source: Option<(ModuleSource, Identity)>,
    parent: Option<Arc<Caller<'a>>>,
}

/// Identifies a module's files, for detecting cycles.
#[derive(Clone, PartialEq, Eq)]
enum Identity {
    Folder(PathBuf),
    Package(RemoteModule),
}

impl<'a> Caller<'a> {
    /// A caller that is not a module: a test file or a command.
    fn outside(path: ModulePath, calls: impl IntoIterator<Item = ModuleCall>) -> Arc<Self> {
        let module_calls = calls.into_iter().map(|call| (call.name.clone(), call)).collect();
        let module = Arc::new(Module { module_calls, ..Module::default() });
        Arc::new(Caller { path, module, scope: None, source: None, parent: None })
    }

    /// This module and its ancestors, nearest first.
    fn ancestors(self: &Arc<Self>) -> impl Iterator<Item = &Arc<Self>> {
        std::iter::successors(Some(self), |caller| caller.parent.as_ref())
    }
}

pub(super) struct Walk<'a> {
    installer: &'a ModuleInstaller<'a>,
    sources: &'a Sources,
    dialect: language::Dialect,
    inputs: &'a LoadInputs<'a>,
    manifest: ModuleManifest,
    observer: &'a mut dyn ModuleInstallObserver,
    diagnostics: Diagnostics,
    in_files: Diagnostics,
    /// The numbers of temporary and of permanent failures.
    temporary_failures: usize,
    permanent_failures: usize,
    /// Folders that packages were fetched into.
    fetched: HashMap<Package, PathBuf>,
}

impl<'a> Walk<'a> {
    pub(super) fn new(
        installer: &'a ModuleInstaller<'a>,
        sources: &'a Sources,
        inputs: &'a LoadInputs<'a>,
        manifest: ModuleManifest,
        observer: &'a mut dyn ModuleInstallObserver,
    ) -> Walk<'a> {
        Walk {
            installer,
            sources,
            dialect: inputs.dialect(),
            inputs,
            manifest,
            observer,
            diagnostics: Diagnostics::new(),
            in_files: Diagnostics::new(),
            temporary_failures: 0,
            permanent_failures: 0,
            fetched: HashMap::new(),
        }
    }

    pub(super) async fn run(mut self, root: Arc<Module>) -> ModuleInstallation {
        self.manifest.insert(ModuleRecord {
            key: String::new(),
            source: String::new(),
            version: None,
            directory: ".".into(),
        });
        let scope = Some(EarlyScope::root(root.clone(), self.inputs, self.sources));
        let root =
            Caller { path: ModulePath::root(), module: root, scope, source: None, parent: None };
        let mut waiting = Vec::new();
        for file in self.installer.tests.iter().rev() {
            let calls = file.runs.iter().filter_map(|run| run.module.clone());
            push_calls(&mut waiting, Caller::outside(file.manifest_path(), calls));
        }
        push_calls(&mut waiting, self.resolve_calls(root));
        while let Some((caller, name)) = waiting.pop() {
            let Some(call) = caller.module.module_calls.get(&name) else { continue };
            if let Some(child) = self.call(&caller, call).await {
                push_calls(&mut waiting, self.resolve_calls(child));
            }
        }
        ModuleInstallation {
            manifest: self.manifest,
            diagnostics: self.diagnostics,
            is_retryable: self.temporary_failures > 0 && self.permanent_failures == 0,
            in_files: self.in_files,
        }
    }

    /// Evaluates the sources and versions of a module's calls.
    fn resolve_calls(&mut self, mut caller: Caller<'a>) -> Arc<Caller<'a>> {
        if let Some(scope) = &caller.scope {
            let (module, diagnostics) = scope.resolve_calls();
            caller.module = module;
            self.permanent_failures += usize::from(diagnostics.has_errors());
            self.diagnostics.extend(diagnostics);
        }
        Arc::new(caller)
    }

    /// Installs one module, but not the modules that it calls. Returns its folder, or `None` after
    /// an error.
    pub(super) async fn install_one(mut self, call: &ModuleCall) -> (Option<PathBuf>, Diagnostics) {
        let called = self.call(&Caller::outside(ModulePath::root(), []), call).await;
        (called.map(|called| called.module.directory.clone()), self.diagnostics)
    }

    /// Installs and reads the module of a call. Returns `None` after an error.
    async fn call(&mut self, caller: &Arc<Caller<'a>>, call: &ModuleCall) -> Option<Caller<'a>> {
        let source = call.source.clone()?;
        // A module call's name becomes a folder name. An invalid name has already been reported.
        let is_name = |c: char| c.is_alphanumeric() || c == '_' || c == '-';
        if call.name.is_empty() || !call.name.chars().all(is_name) {
            return None;
        }
        let path = caller.path.child(call.name.clone());
        let installed = self.installed(&path, &source, call);
        let (directory, identity) = match installed {
            Some(directory) => {
                let identity = match &source {
                    ModuleSource::Remote(remote) => Identity::Package(remote.clone()),
                    _ => Identity::Folder(directory.clone()),
                };
                (directory, identity)
            }
            None => {
                // As in Terraform, modules that are no longer called stay in the manifest.
                let was_installed = self.manifest.get(&path).is_some();
                self.manifest.remove_with_descendants(&path);
                if was_installed && let Err(error) = self.observer.superseding(&self.manifest) {
                    let detail = format!(
                        "The manifest in {} cannot be written: {error}.",
                        self.installer.directory.display()
                    );
                    self.refuse(Refusal::new(call, "Failed to update module manifest", detail));
                    return None;
                }
                let installed = match &source {
                    ModuleSource::Local(relative) => self.local(caller, call, relative),
                    ModuleSource::Remote(remote) => {
                        self.remote(caller, call, &path, remote, PackageKind::Source, None).await
                    }
                    ModuleSource::Registry(module) => {
                        self.registry(caller, call, &path, module).await
                    }
                };
                let (directory, version, identity) = match installed {
                    Ok(installed) => installed,
                    Err(refusal) => {
                        self.refuse(refusal);
                        return None;
                    }
                };
                let key = module_key(&path);
                self.observer.installed(&key, &directory);
                self.manifest.insert(ModuleRecord {
                    key,
                    source: source.to_string(),
                    version: version.map(|version| version.to_string()),
                    directory: directory.clone(),
                });
                (directory, identity)
            }
        };
        if let Err(refusal) = check_for_cycle(caller, call, &identity) {
            self.manifest.remove_with_descendants(&path);
            self.refuse(refusal);
            return None;
        }
        let at = if directory == Path::new(".") { PathBuf::new() } else { directory };
        let (module, diagnostics) =
            read_module(self.dialect, self.installer.files, &at, self.sources);
        self.in_files.extend(diagnostics);
        let module = Arc::new(module);
        let scope = match &caller.scope {
            Some(scope) => scope.child(&call.name, module.clone()),
            None => EarlyScope::root(module.clone(), self.inputs, self.sources),
        };
        Some(Caller {
            path,
            module,
            scope: Some(scope),
            source: Some((source, identity)),
            parent: Some(caller.clone()),
        })
    }

    fn refuse(&mut self, refusal: Refusal) {
        if refusal.is_retryable {
            self.temporary_failures += 1;
        } else {
            self.permanent_failures += 1;
        }
        self.diagnostics.push(*refusal.diagnostic);
    }

    /// The module's directory, if it is installed and up to date.
    fn installed(
        &self,
        path: &ModulePath,
        source: &ModuleSource,
        call: &ModuleCall,
    ) -> Option<PathBuf> {
        let record = self.manifest.get(path)?;
        let acceptable = match (record.installed_version(), &call.version) {
            (Some(version), Some(requirement)) => requirement.constraints.matches(&version),
            (None, Some(_)) => false,
            (_, None) => true,
        };
        let directory_exists =
            matches!(self.installer.files.kind(&record.directory), Ok(FileKind::Directory));
        let current = !self.installer.upgrade && record.source == source.to_string();
        (current && acceptable && directory_exists).then(|| record.directory.clone())
    }

    fn local(
        &mut self,
        caller: &Arc<Caller<'_>>,
        call: &ModuleCall,
        relative: &str,
    ) -> Installation {
        if let Some(escaped) = escapes_package(caller, relative, self.installer.directory) {
            return Err(escaped_error(&caller.path.child(call.name.clone()), &escaped).into());
        }
        let caller_directory =
            self.manifest.get(&caller.path).map_or(Path::new("."), |record| &record.directory);
        let joined = clean_join(caller_directory, relative);
        let directory = follow_links(self.installer.root, &joined);
        if let Err(cause) = &directory {
            let detail = format!("The path {} cannot be resolved: {cause}.", joined.display());
            self.diagnostics.push(Diagnostic::error("Unreadable module directory", detail));
        }
        let directory = directory.ok().filter(|directory| {
            matches!(self.installer.files.kind(directory), Ok(FileKind::Directory))
        });
        let Some(directory) = directory else {
            let detail = format!(
                "The directory {} could not be read for module \"{}\" at {}.",
                joined.display(),
                call.name,
                self.place(call)
            );
            return Err(Refusal::new(call, "Unreadable module directory", detail));
        };
        let identity = Identity::Folder(directory.clone());
        Ok((directory, None, identity))
    }

    async fn registry(
        &mut self,
        caller: &Arc<Caller<'_>>,
        call: &ModuleCall,
        path: &ModulePath,
        module: &RegistryModule,
    ) -> Installation {
        let error = |summary: &str, detail: String| Refusal::new(call, summary, detail);
        let name = &call.name;
        let call_site = self.place(call);
        let host = &module.host;
        let package = module.package();
        let response = self.installer.cache.versions(self.installer.packages, module).await;
        let offered = response.map_err(|problem| match &*problem {
            RegistryError::NotFound => error(
                "Module not found",
                format!(
                    "Module \"{name}\" (from {call_site}) cannot be found in the module registry at {host}."
                ),
            ),
            problem => error(
                "Error accessing remote module registry",
                format!(
                    "Failed to retrieve available versions for module \"{name}\" ({call_site}) from {host}: {problem}."
                ),
            )
            .retryable(problem.is_retryable()),
        })?;
        if !offered.known {
            return Err(error(
                "Invalid response from remote module registry",
                format!(
                    "The registry at {host} returned an invalid response when Terraform requested available versions for module \"{name}\" ({call_site})."
                ),
            ));
        }
        for invalid in &offered.invalid {
            let detail = format!(
                "The registry at {host} returned an invalid version string \"{invalid}\" for module \"{name}\" ({call_site}), which Terraform ignored."
            );
            let warning =
                Diagnostic::warning("Invalid response from remote module registry", detail);
            self.diagnostics.push(warning.at(call.span));
        }
        let version = match offered
            .choose(call.version.as_ref().map(|requirement| &requirement.constraints))
        {
            Choice::Version(version) => version,
            Choice::None => {
                return Err(error(
                    "Module has no versions",
                    format!(
                        "Module \"{module}\" ({call_site}) has no versions available on {host}."
                    ),
                ));
            }
            Choice::NoneMatches(newest) => {
                return Err(error(
                    "Unresolvable module version constraint",
                    format!(
                        "There is no available version of module \"{module}\" ({call_site}) which matches the given version constraint. The newest available version is {newest}."
                    ),
                ));
            }
        };
        self.observer.downloading(&module_key(path), &package, Some(&version));
        let packages = self.installer.packages;
        let response =
            self.installer.cache.location(packages, module, &version, self.dialect).await;
        let (location, kind) = response.map_err(|problem| {
            error(
                "Error accessing remote module registry",
                format!(
                    "Failed to retrieve a download URL for {module} {version} from {host}: {problem}"
                ),
            )
            .retryable(problem.is_retryable())
        })?;
        self.remote(caller, call, path, &location, kind, Some(version)).await
    }

    /// Fetches a call's package. `version` is set if it came from a registry.
    async fn remote(
        &mut self,
        caller: &Arc<Caller<'_>>,
        call: &ModuleCall,
        path: &ModulePath,
        remote: &RemoteModule,
        kind: PackageKind,
        version: Option<Version>,
    ) -> Installation {
        let error = |summary: &str, detail: String| Refusal::new(call, summary, detail);
        // Check for a cycle before fetching anything.
        let identity = Identity::Package(remote.clone());
        check_for_cycle(caller, call, &identity)?;
        let key = module_key(path);
        let shown = masked(&remote.package);
        if version.is_none() {
            self.observer.downloading(&key, &shown, None);
        }
        let directory = self.installer.directory.join(&key);
        let full_path = self.installer.root.join(&directory);
        let package = Package { address: remote.package.clone(), kind };
        let linked = self.installer.cache.link(self.installer.packages, &package, &full_path).await;
        let fetched = match linked {
            Some(linked) => linked,
            None => self.fetch(&package, &full_path).await.map_err(Arc::new),
        };
        let left_out = fetched.map_err(|problem| {
            let ending = if version.is_some() { "." } else { "" };
            error(
                "Failed to download module",
                format!(
                    "Could not download module \"{}\" ({}) source code from \"{shown}\": {problem}{ending}",
                    call.name,
                    self.place(call)
                ),
            )
            .retryable(problem.is_retryable())
        })?;
        for link in left_out {
            let detail = format!(
                "The symbolic link {link} in the package \"{shown}\" was skipped, because its target is missing or outside the package."
            );
            self.diagnostics
                .push(Diagnostic::warning("Symbolic link skipped", detail).at(call.span));
        }
        let inside = folder::subdirectory(&full_path, &remote.subdirectory);
        let inside = inside.map_err(|problem| match (&version, &problem) {
            (Some(_), PackageError::NoSubdirectory { path }) => error(
                "Unreadable module subdirectory",
                format!(
                    "The directory {}/{path} does not exist. The target submodule {path} does not exist within the target module.",
                    directory.display()
                ),
            ),
            _ => error("Failed to expand subdir globs", problem.to_string()),
        })?;
        let directory =
            if inside.as_os_str().is_empty() { directory } else { directory.join(inside) };
        Ok((directory, version, identity))
    }

    /// Fetches a package into a folder, or copies an earlier download of it. The folder is never
    /// left partly written.
    async fn fetch(&mut self, package: &Package, to: &Path) -> Result<Vec<String>, PackageError> {
        let failed =
            |path: &Path, source| PackageError::Files { path: path.display().to_string(), source };
        let partial = self.installer.root.join(self.installer.directory).join(".partial");
        let parent = partial.parent().map_or(Ok(()), fs::create_dir_all);
        parent.and_then(|()| folder::remove(&partial)).map_err(|e| failed(&partial, e))?;
        let packages = self.installer.packages;
        let fetched = match self.fetched.get(package) {
            Some(earlier_copy) => folder::copy(earlier_copy, &partial, packages.bounds),
            None => self.installer.cache.fetch(packages, package, &partial).await,
        };
        if fetched.is_err() {
            // Clean up, but report the original error.
            let _ = folder::remove(&partial);
        }
        let left_out = fetched?;
        folder::remove(to).map_err(|e| failed(to, e))?;
        fs::rename(&partial, to).map_err(|e| failed(to, e))?;
        self.fetched.insert(package.clone(), to.to_owned());
        Ok(left_out)
    }

    /// The `FILE:LINE` of a call, for messages.
    fn place(&self, call: &ModuleCall) -> String {
        let file = call.span.file;
        let at = call.span.start;
        format!("{}:{}", self.sources.name(file), self.sources.position(file, at).line)
    }
}

/// An installed module's directory, version and identity.
type Installation = Result<(PathBuf, Option<Version>, Identity), Refusal>;

/// The reason why a called module could not be installed.
struct Refusal {
    diagnostic: Box<Diagnostic>,
    /// Whether a retry may succeed.
    is_retryable: bool,
}

impl From<Diagnostic> for Refusal {
    fn from(diagnostic: Diagnostic) -> Refusal {
        Refusal { diagnostic: Box::new(diagnostic), is_retryable: false }
    }
}

impl Refusal {
    fn new(call: &ModuleCall, summary: &str, detail: String) -> Refusal {
        Diagnostic::error(summary, detail).at(call.span).into()
    }

    fn retryable(self, is_retryable: bool) -> Refusal {
        Refusal { is_retryable, ..self }
    }
}

/// Pushes a module's calls so that they are popped in order of name.
fn push_calls<'a>(waiting: &mut Vec<(Arc<Caller<'a>>, Arc<str>)>, caller: Arc<Caller<'a>>) {
    let mut names: Vec<Arc<str>> = caller.module.module_calls.keys().cloned().collect();
    names.sort_unstable_by(|a, b| b.cmp(a));
    waiting.extend(names.into_iter().map(|name| (caller.clone(), name)));
}

/// Fails if a call leads back to one of its ancestors, or packages are nested too deeply.
fn check_for_cycle(
    caller: &Arc<Caller<'_>>,
    call: &ModuleCall,
    identity: &Identity,
) -> Result<(), Refusal> {
    let refused = |detail: String| Err(Refusal::new(call, "Module calls itself", detail));
    let is_root = matches!(identity, Identity::Folder(folder) if folder == Path::new("."));
    let calls_itself = caller.ancestors().any(|ancestor| match &ancestor.source {
        Some((_, ancestor_identity)) => ancestor_identity == identity,
        // The module of a test's `run` block may call the module under test.
        None => is_root && ancestor.path.is_root(),
    });
    if calls_itself {
        let description = match identity {
            Identity::Folder(folder) => folder.display().to_string(),
            Identity::Package(package) => masked(&package.to_string()),
        };
        return refused(format!(
            "The module in {description} calls itself, directly or through other modules. Remove one of the calls."
        ));
    }
    let packages = caller.ancestors().filter(|caller| {
        matches!(&caller.source, Some((ModuleSource::Registry(_) | ModuleSource::Remote(_), _)))
    });
    if packages.count() >= MAX_PACKAGE_DEPTH {
        refused(format!(
            "Module packages are nested more than {MAX_PACKAGE_DEPTH} levels deep. Check for a module that calls itself."
        ))
    } else {
        Ok(())
    }
}

/// Returns the enclosing package if a relative source path escapes it.
fn escapes_package(
    caller: &Arc<Caller<'_>>,
    relative: &str,
    packages: &Path,
) -> Option<ModuleSource> {
    let mut steps = vec![relative.to_owned()];
    for caller in caller.ancestors() {
        let (source, _) = caller.source.as_ref()?;
        if let ModuleSource::Local(path) = source {
            steps.push(path.to_string());
            continue;
        }
        // Measure the depth from the module's folder: a registry may have named a subdirectory that
        // the `source` argument does not.
        let package = clean_join(packages, &module_key(&caller.path));
        let inside = clean_join(&caller.module.directory, "");
        let mut depth = inside.strip_prefix(package).map_or(0, |path| path.components().count());
        for part in steps.iter().rev().flat_map(|step| step.split('/')) {
            match part {
                "" | "." => {}
                ".." => match depth.checked_sub(1) {
                    Some(less) => depth = less,
                    None => return Some(source.clone()),
                },
                _ => depth += 1,
            }
        }
        return None;
    }
    None
}

fn escaped_error(path: &ModulePath, package: &ModuleSource) -> Diagnostic {
    let (address, is_absolute) = match package {
        ModuleSource::Remote(module) => {
            (masked(&module.package), module.package.starts_with("file://"))
        }
        ModuleSource::Registry(module) => (module.package(), false),
        ModuleSource::Local(path) => (path.to_string(), false),
    };
    let advice = if is_absolute {
        "\n\nTerraform treats absolute filesystem paths as external modules which establish a new module package. To treat this directory as part of the same package as its caller, use a local path starting with either \"./\" or \"../\"."
    } else {
        ""
    };
    Diagnostic::error(
        "Local module path escapes module package",
        format!(
            "The given source directory for {path} would be outside of its containing package \"{address}\". Local source addresses starting with \"../\" must stay within the same package that the calling module belongs to.{advice}"
        ),
    )
}
