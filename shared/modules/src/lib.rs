//! Installs modules from registries, archives, git repositories, S3 and folders, and writes
//! Terraform's module manifest.
//!
//! Packages are untrusted: sizes and counts are limited, paths and links cannot leave a package,
//! git never gets user input as an option or command, and messages contain no credentials.

mod address;
pub mod bundle;
mod cache;
mod checksum;
mod copying;
mod error;
mod folder;
mod git;
mod http;
mod objects;
mod packages;
mod paths;
mod pinned;
pub mod rate_limit;
mod reach;
mod registry;
mod walk;

pub use address::masked;
pub use cache::PackageCache;
pub use error::PackageError;
pub use git::{GitLogin, GitProgram};
pub use objects::{ModuleObjects, ObjectLocation, S3ModuleObjects};
pub use packages::{GITHUB, PackageClients, PackageSources, ReadyClients};
pub use pinned::PinnedPackages;
pub use reach::Reach;
pub use registry::RegistryError;

use language::diagnostics::Diagnostics;
use language::files::FileSystem;
use language::module::test_file::TestFile;
use language::module::{LoadInputs, Module, ModuleManifest};
use language::source::Sources;
use language::version::Version;
use std::path::Path;
use std::sync::Arc;

/// Installs the modules of one root module.
pub struct ModuleInstaller<'a> {
    /// The root module's files: relative paths start in its folder.
    pub files: &'a dyn FileSystem,
    /// The root module's folder, as an absolute path.
    pub root: &'a Path,
    /// The folder for installed modules, relative to the root module's folder or absolute.
    pub directory: &'a Path,
    /// The root module's test files, whose `run` blocks may name their own modules.
    pub tests: &'a [TestFile],
    pub packages: &'a PackageSources<'a>,
    /// Whether to fetch installed modules again, in the newest allowed versions.
    pub upgrade: bool,
    /// Responses and packages that need not be requested again.
    pub cache: Arc<PackageCache>,
}

/// Receives progress events from an installation.
pub trait ModuleInstallObserver: Send {
    /// Called before a module's package is downloaded.
    fn downloading(&mut self, key: &str, package: &str, version: Option<&Version>);
    /// An installed module is about to be replaced. The observer must save this manifest, which
    /// omits it. Otherwise a crash could leave the new files recorded under the old version.
    ///
    /// # Errors
    /// If the manifest cannot be saved. The module is then not replaced.
    fn superseding(&mut self, _: &ModuleManifest) -> std::io::Result<()> {
        Ok(())
    }
    /// A module has been installed in `directory`.
    fn installed(&mut self, key: &str, directory: &Path);
}

/// The result of an installation.
#[derive(Debug)]
pub struct ModuleInstallation {
    /// The modules that are now installed, even if there were errors.
    pub manifest: ModuleManifest,
    /// The installation's errors and warnings.
    pub diagnostics: Diagnostics,
    /// Whether all failures were temporary, such as hosts that did not respond.
    pub is_retryable: bool,
    /// Diagnostics from parsing the modules' own files.
    pub in_files: Diagnostics,
}

impl ModuleInstaller<'_> {
    /// Recursively installs the modules that a root module calls, unless `manifest` shows them as
    /// installed. The spans of diagnostics refer to `sources`.
    pub async fn install(
        &self,
        root: Arc<Module>,
        sources: &Sources,
        inputs: &LoadInputs<'_>,
        manifest: ModuleManifest,
        observer: &mut dyn ModuleInstallObserver,
    ) -> ModuleInstallation {
        walk::Walk::new(self, sources, inputs, manifest, observer).run(root).await
    }
}
