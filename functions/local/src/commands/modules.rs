//! Installs modules for `plumb init` and `plumb get`.

use crate::failure::Failure;
use crate::provider_installation::say;
use crate::session::Session;
use language::diagnostics::Diagnostics;
use language::module::test_file::TestFile;
use language::module::{Module, ModuleManifest};
use language::source::Sources;
use language::version::Version;
use modules::bundle::Bounds;
use modules::{
    GitProgram, ModuleInstallObserver, ModuleInstaller, PackageClients, PackageError,
    PackageSources, Reach, S3ModuleObjects,
};
use providers::https::Https;
use providers::services::Services;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

/// The time limit for a response, and for each chunk of an archive.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(60);

/// The limits for a package. They are higher than a deployment's, because the user chose the
/// sources.
const BOUNDS: Bounds = Bounds { bytes: 1 << 30, entries: 200_000, path: 1024 };

/// Warnings that have not been reported yet. `in_files` come from the modules' own files, and are
/// produced again when the configuration is loaded.
pub(super) struct Noticed {
    pub(super) installing: Diagnostics,
    pub(super) in_files: Diagnostics,
}

/// Installs the modules that a root module and its tests call, and writes the manifest.
///
/// # Errors
/// If a module could not be installed. The manifest still lists those that were.
pub(super) async fn install(
    session: &Session,
    root: Arc<Module>,
    tests: &[TestFile],
    sources: &Arc<Sources>,
    upgrade: bool,
    may_ask: bool,
) -> Result<Noticed, Failure> {
    let packages = packages(session, may_ask);
    let directory = session.directory.modules();
    let installer = ModuleInstaller { tests, upgrade, ..installer(session, &directory, &packages) };
    let unwritable = |error| {
        Failure::error(
            "Failed to install modules",
            format!("Cannot write to the directory {}: {error}.", directory.display()),
        )
    };
    let _held = session.directory.hold_modules().map_err(unwritable)?;
    // An unreadable manifest is replaced.
    let before = session.directory.manifest().unwrap_or_default();
    let inputs = session.load_inputs();
    let installed =
        installer.install(root, sources, &inputs, before, &mut InstallProgress { session }).await;
    session.directory.write_manifest(&installed.manifest).map_err(unwritable)?;
    let mut installing = installed.diagnostics;
    let in_files = installed.in_files;
    if installing.has_errors() || in_files.has_errors() {
        installing.extend(in_files);
        return Err(Failure::Diagnostics(installing, sources.clone()));
    }
    Ok(Noticed { installing, in_files })
}

/// Copies a module into the working directory, for `init -from-module`.
///
/// # Errors
/// If the directory is not empty, or the module cannot be fetched.
pub(super) async fn copy(session: &Session, address: &str, may_ask: bool) -> Result<(), Failure> {
    if !session.directory.is_empty()? {
        return Err(Failure::error(
            "Can't populate non-empty directory",
            "The working directory contains files that the module could overwrite. Use -from-module in an empty directory, or omit it to initialize the existing configuration.",
        ));
    }
    let packages = packages(session, may_ask);
    let directory = session.directory.modules();
    let installer = installer(session, &directory, &packages);
    let sources = Arc::new(Sources::new());
    let diagnostics =
        installer.copy_to_root(address, &sources, &mut InstallProgress { session }).await;
    if diagnostics.has_errors() {
        return Err(Failure::Diagnostics(diagnostics, sources));
    }
    session.reporter.diagnostics(&diagnostics, &sources);
    Ok(())
}

fn installer<'a>(
    session: &'a Session,
    directory: &'a Path,
    packages: &'a PackageSources<'a>,
) -> ModuleInstaller<'a> {
    ModuleInstaller {
        files: &*session.directory.files,
        root: &session.directory.path,
        directory,
        tests: &[],
        packages,
        upgrade: false,
        cache: Arc::default(),
    }
}

fn packages(session: &Session, may_ask: bool) -> PackageSources<'_> {
    PackageSources {
        clients: Box::new(SessionClients {
            session,
            https: Arc::new(session.https(REQUEST_TIMEOUT).with_plain_http()),
        }),
        netrc: session.netrc(),
        objects: Arc::new(S3ModuleObjects(session.store_environment())),
        git: GitProgram::find(session.environment.inherited.clone(), may_ask),
        reach: Reach::Everything,
        github_token: None,
        bounds: BOUNDS,
    }
}

/// Network clients that read the CLI configuration only once a registry is needed.
struct SessionClients<'a> {
    session: &'a Session,
    https: Arc<dyn Https>,
}

impl PackageClients for SessionClients<'_> {
    fn services(&self) -> Result<Arc<Services>, PackageError> {
        self.session.services().map_err(|failure| match failure {
            Failure::Diagnostics(diagnostics, _) => {
                let texts = diagnostics
                    .iter()
                    .map(|diagnostic| format!("{}: {}", diagnostic.summary, diagnostic.detail));
                PackageError::Clients(texts.collect::<Vec<_>>().join("; "))
            }
            _ => PackageError::Clients("the CLI configuration is invalid".to_owned()),
        })
    }

    fn https(&self) -> Arc<dyn Https> {
        self.https.clone()
    }
}

/// Prints the progress of an installation.
struct InstallProgress<'a> {
    session: &'a Session,
}

impl ModuleInstallObserver for InstallProgress<'_> {
    fn downloading(&mut self, key: &str, package: &str, version: Option<&Version>) {
        let version = version.map(|version| format!(" {version}")).unwrap_or_default();
        say(self.session, &format!("Downloading {package}{version} for {key}..."));
    }

    fn superseding(&mut self, manifest: &ModuleManifest) -> std::io::Result<()> {
        self.session.directory.write_manifest(manifest)
    }

    fn installed(&mut self, key: &str, directory: &Path) {
        say(self.session, &format!("- {key} in {}", directory.display()));
    }
}
