//! Installs remote modules into a run's source archive.

use super::scanned_modules;
use language::diagnostics::{Diagnostic, Diagnostics};
use language::module::{
    Configuration, LoadInputs, LoadOptions, ModuleManifest, ModuleSource, load, read_module,
};
use language::source::Sources;

use crate::size_limits::SizeLimits;
use modules::bundle::{BundleFile, BundleFiles, folder_files};
use modules::{
    GITHUB, GitLogin, GitProgram, PackageCache, PackageSources, Reach, ReadyClients,
    S3ModuleObjects,
};
use providers::https::{Https, HttpsClient, Netrc, Proxies};
use providers::services::{Credentials, Services, Token};
use run_model::deployment::{DeployedEstate, Deployment};
use run_step::environment::checkout_folder;
use run_step::environment::child_environment::Inherit;
use run_step::environment::estate_inputs::InputReader;
use run_step::environment::function::{FunctionEnvironmentError, OpenBundle};
use run_step::error::StepError;
use run_step::remote_modules::{self, FOLDER, RootModule};
use run_step::step::Step;
use run_step::variables;
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// The environment variables that git inherits, besides those of proxies. They exclude the
/// function's credentials.
const GIT_VARIABLES: [&str; 6] =
    ["PATH", "HOME", "LANG", "LD_LIBRARY_PATH", "SSL_CERT_FILE", "GIT_EXEC_PATH"];

/// Network access for downloading modules.
pub struct ModuleNetwork {
    /// The HTTP client.
    pub https: Arc<dyn Https>,
    /// The kinds of location that module sources may point to.
    pub reach: Reach,
}

impl ModuleNetwork {
    /// Allows only encrypted, remote module sources. Anyone who can push to the repository chooses
    /// these addresses, and must not be able to reach local services such as the Lambda runtime
    /// API.
    pub fn remote(client: HttpsClient) -> ModuleNetwork {
        ModuleNetwork { https: Arc::new(client.https_only()), reach: Reach::Networks }
    }
}

/// The tokens for registries of modules and providers: the environment's `TF_TOKEN_*` and the
/// estate's own.
pub(super) async fn registry_credentials(
    step: &mut Step<'_>,
    deployment: &Deployment,
) -> Result<Credentials, FunctionEnvironmentError> {
    let environment = step.environment;
    let table = &step.settings(deployment)?.modules;
    let mut reader = InputReader::new(environment);
    let variables = environment.variables.iter().map(|(name, value)| (&**name, &**value));
    let mut credentials = Credentials::of_environment(variables);
    for (host, name) in &table.registries {
        let token = reader.secret(name).await?;
        step.redactor.of_secret(&token);
        // Invalid hosts were rejected when the settings were loaded.
        if let Ok(host) = host.parse() {
            credentials.insert(host, Token::new(token.expose().trim()));
        }
    }
    Ok(credentials)
}

/// The module sources for a run, with the estate's credentials.
async fn package_sources(
    step: &mut Step<'_>,
    network: &ModuleNetwork,
) -> Result<PackageSources<'static>, FunctionEnvironmentError> {
    let environment = step.environment;
    let deployment = environment.deployment().await?;
    let credentials = registry_credentials(step, &deployment).await?;
    let settings = step.settings(&deployment)?;
    let table = &settings.modules;
    let mut reader = InputReader::new(environment);
    let mut logins = Vec::new();
    for (host, login) in &table.git {
        let password = reader.secret(&login.token).await?;
        step.redactor.of_secret(&password);
        logins.push(GitLogin { host: host.clone(), username: login.username.clone(), password });
    }
    let names = [&GIT_VARIABLES[..], &Proxies::VARIABLES[..]].concat();
    let checkout = checkout_folder::root(environment, settings);
    let variables = step.child_environment(&checkout, Inherit::Only(&names));
    let https = network.https.clone();
    Ok(PackageSources {
        clients: Box::new(ReadyClients {
            services: Arc::new(Services::new(https.clone(), credentials)),
            https,
        }),
        netrc: Netrc::default(),
        objects: Arc::new(S3ModuleObjects(environment.store_environment.clone())),
        github_token: logins
            .iter()
            .find(|login| login.host == GITHUB)
            .map(|login| login.password.clone()),
        git: GitProgram::find(variables.into_iter().collect(), false)
            .map(|git| git.with_logins(logins)),
        reach: network.reach,
        bounds: SizeLimits::for_function(environment).checkout(),
    })
}

/// The diagnostics of a module installation, with their sources.
pub(super) struct InstallDiagnostics {
    pub(crate) diagnostics: Diagnostics,
    pub(crate) sources: Arc<Sources>,
}

/// Installs the remote modules of an estate in its unpacked `files`, and adds them and the module
/// manifest to those. Does nothing if all modules are local and none is behind a link.
///
/// # Errors
/// If local files cannot be read or written, or a download fails transiently.
pub(super) async fn add(
    step: &mut Step<'_>,
    network: &ModuleNetwork,
    bundle: &OpenBundle,
    settings: &DeployedEstate,
    files: &mut BundleFiles,
) -> Result<InstallDiagnostics, StepError> {
    let disk = bundle.files();
    let sources = Arc::new(Sources::with_module_cache());
    let inputs = variables::load_inputs(&*disk, bundle, &step.environment.variables, settings);
    let (configuration, _) =
        load(&*disk, Path::new("."), sources.clone(), LoadOptions::default(), &inputs);
    let cache = Arc::new(scanned_modules::cache(step, settings));
    let installed = install(step, network, bundle, &configuration, &inputs, cache).await?;
    let Some((manifest, diagnostics)) = installed else {
        return Ok(InstallDiagnostics { diagnostics: Diagnostics::new(), sources });
    };
    if diagnostics.has_errors() {
        return Ok(InstallDiagnostics { diagnostics, sources });
    }
    let folder = bundle.directory.strip_prefix(&bundle.root).unwrap_or(Path::new("")).join(FOLDER);
    let bounds = SizeLimits::for_function(step.environment).checkout();
    let mut installed_files = match bundle.root.join(&folder) {
        fetched if fetched.is_dir() => folder_files(&fetched, bounds)?,
        // Nothing was installed if all calls are local or in invalid files. The caller reports
        // such files when it loads the archive.
        _ => Vec::new(),
    };
    let manifest = manifest.to_json().into_bytes();
    installed_files
        .push(("modules.json".into(), BundleFile { content: manifest.into(), executable: false }));
    let below = |path: PathBuf| folder.join(path).to_string_lossy().into_owned();
    files.extend(installed_files.into_iter().map(|(path, file)| (below(path), file)));
    Ok(InstallDiagnostics { diagnostics, sources })
}

/// Installs the remote modules of a configuration that was loaded without them. The diagnostics
/// refer to its sources. `None` if no module is remote or linked, or the root module has errors,
/// which loading reports.
pub(super) async fn install(
    step: &mut Step<'_>,
    network: &ModuleNetwork,
    bundle: &OpenBundle,
    configuration: &Configuration,
    inputs: &LoadInputs<'_>,
    cache: Arc<PackageCache>,
) -> Result<Option<(ModuleManifest, Diagnostics)>, StepError> {
    if !calls_elsewhere(configuration) && !calls_through_link(configuration, &bundle.directory) {
        return Ok(None);
    }
    let sources = &*configuration.sources;
    let (module, module_diagnostics) =
        read_module(inputs.dialect(), inputs.files, Path::new(""), sources);
    if module_diagnostics.has_errors() {
        return Ok(None);
    }
    let packages = package_sources(step, network).await?;
    let root = RootModule { module, directory: &bundle.directory, inputs, sources };
    let installing =
        remote_modules::install(root, &packages, ModuleManifest::default(), cache, &step.redactor);
    let installed = Box::pin(installing).await?;
    // The estate's `prepare` command may create the missing files. The plan step then installs the
    // remaining modules.
    let diagnostics = if bundle.settings.is_prepared() {
        installed.diagnostics.into_iter().map(Diagnostic::as_warning).collect()
    } else {
        installed.diagnostics
    };
    Ok(Some((installed.manifest, diagnostics)))
}

/// Whether a module was loaded through a symbolic link. The manifest then names the link's target.
fn calls_through_link(configuration: &Configuration, directory: &Path) -> bool {
    let mut folders = configuration
        .modules()
        .flat_map(|node| node.module.directory.ancestors())
        .filter(|folder| folder.file_name().is_some())
        .map(|folder| directory.join(folder));
    // The marker of a left-out directory is a link too, but leads nowhere.
    folders.any(|folder| folder.is_symlink() && folder.is_dir())
}

/// Whether the configuration calls a registry or remote module.
fn calls_elsewhere(configuration: &Configuration) -> bool {
    configuration.modules().any(|node| {
        node.module.module_calls.values().any(|call| {
            matches!(call.source, Some(ModuleSource::Registry(_) | ModuleSource::Remote(_)))
        })
    })
}
