//! Installs a root module's remote modules into its checkout.

use crate::error::StepError;
use language::module::{LoadInputs, Module, ModuleManifest};
use language::source::Sources;
use language::version::Version;
use modules::{
    ModuleInstallObserver, ModuleInstallation, ModuleInstaller, PackageCache, PackageSources,
};
use redaction::Redactor;
use std::path::Path;
use std::sync::Arc;

/// The install directory, relative to the root module.
pub const FOLDER: &str = ".terraform/modules";

/// A root module in a checkout.
pub struct RootModule<'a> {
    pub module: Module,
    pub directory: &'a Path,
    pub inputs: &'a LoadInputs<'a>,
    pub sources: &'a Sources,
}

/// Installs the modules that `manifest` does not list.
///
/// # Errors
/// If a retry may succeed. Other failures are in the result's diagnostics.
pub async fn install(
    root: RootModule<'_>,
    packages: &PackageSources<'_>,
    manifest: ModuleManifest,
    cache: Arc<PackageCache>,
    redactor: &Redactor,
) -> Result<ModuleInstallation, StepError> {
    let RootModule { module, directory, inputs, sources } = root;
    let installer = ModuleInstaller {
        tests: &[],
        files: inputs.files,
        root: directory,
        directory: Path::new(FOLDER),
        packages,
        upgrade: false,
        cache,
    };
    let installed =
        installer.install(Arc::new(module), sources, inputs, manifest, &mut Unobserved).await;
    if installed.is_retryable {
        let texts: Vec<_> = installed
            .diagnostics
            .iter()
            .filter(|diagnostic| diagnostic.is_error())
            .map(|error| format!("{}: {}", error.summary, error.detail))
            .collect();
        return Err(StepError::Modules(redactor.conceal(&texts.join("\n"))));
    }
    Ok(installed)
}

struct Unobserved;

impl ModuleInstallObserver for Unobserved {
    fn downloading(&mut self, _key: &str, _package: &str, _version: Option<&Version>) {}
    fn installed(&mut self, _key: &str, _directory: &Path) {}
}
