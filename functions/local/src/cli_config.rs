//! Reads Terraform's CLI configuration: provider installation methods and credentials for hosts.

use crate::environment::ProcessEnvironment;
use crate::failure::Failure;
use language::Dialect;
use language::diagnostics::Diagnostic;
use providers::install::{CliConfig, CliConfigSurroundings, Platform, TrustedHashSources};
use providers::plugin::RunningPlugin;
use providers::services::{Credentials, CredentialsHelper, HelperSettings};
use std::io;
use std::path::{Path, PathBuf};

/// The variable that names providers which are already running, for example in a debugger.
const RUNNING: &str = "TF_REATTACH_PROVIDERS";
/// The folder in the home directory that holds CLI configuration files and plugins.
const SETTINGS: &str = ".terraform.d";

/// Reads the same configuration as Terraform: the file that `TF_CLI_CONFIG_FILE` names, or else
/// `~/.terraformrc` and the files in `~/.terraform.d`, where `terraform login` stores tokens.
/// Environment variables override the files.
///
/// # Errors
/// If a file is unreadable or invalid.
pub(crate) fn read(
    environment: &ProcessEnvironment,
    working_directory: &Path,
    dialect: Dialect,
) -> Result<CliConfig, Failure> {
    let mut config = CliConfig::default();
    for path in files(environment, dialect) {
        let read = read_file(&path, environment, working_directory, dialect)?;
        config.merge(read).map_err(|error| invalid(&format!("{}: {error}", path.display())))?;
    }
    if let Some(cache) = environment.get("TF_PLUGIN_CACHE_DIR") {
        config.plugin_cache_dir = Some(working_directory.join(cache));
    }
    let may_break = environment.get("TF_PLUGIN_CACHE_MAY_BREAK_DEPENDENCY_LOCK_FILE");
    config.plugin_cache_may_break_dependency_lock_file |=
        may_break.is_some_and(|value| value != "0");
    if let Some(text) = environment.get(RUNNING) {
        config.running = RunningPlugin::parse(text).map_err(|error| {
            let detail = format!("The environment variable {RUNNING} is invalid: {error}. Unset it to use the installed providers.");
            Failure::error("Invalid environment variable", detail)
        })?;
    }
    config.credentials.extend(Credentials::of_environment(environment.variables()));
    Ok(config)
}

/// Reads one configuration file. As in Terraform, a missing file counts as empty.
///
/// # Errors
/// If the file is unreadable or invalid.
pub(crate) fn read_file(
    path: &Path,
    environment: &ProcessEnvironment,
    working_directory: &Path,
    dialect: Dialect,
) -> Result<CliConfig, Failure> {
    let variable = |name: &str| environment.get(name).map(str::to_owned);
    let context = CliConfigSurroundings { working_directory, variable: &variable };
    match std::fs::read(path) {
        Ok(text) => CliConfig::parse(dialect.registry(), &path.to_string_lossy(), &text, context)
            .map_err(|error| invalid(&error)),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(CliConfig::default()),
        Err(error) => Err(unreadable(path, &error)),
    }
}

/// The sources whose checksums for other platforms `init` adds to the lock file.
///
/// # Errors
/// If a file is unreadable or invalid.
pub(crate) fn trusted_hash_sources(
    environment: &ProcessEnvironment,
    dialect: Dialect,
) -> Result<TrustedHashSources, Failure> {
    if dialect == Dialect::Terraform {
        return Ok(TrustedHashSources::default());
    }
    let mut trusted = TrustedHashSources::registries();
    for path in files(environment, dialect) {
        let text = match std::fs::read(&path) {
            Ok(text) => text,
            Err(error) if error.kind() == io::ErrorKind::NotFound => continue,
            Err(error) => return Err(unreadable(&path, &error)),
        };
        trusted.add_mirrors(&path.to_string_lossy(), &text).map_err(|error| invalid(&error))?;
    }
    Ok(trusted)
}

/// The file in which `plumb login` and `terraform login` store tokens.
pub(crate) fn credentials_file(environment: &ProcessEnvironment) -> Option<PathBuf> {
    environment.home().map(|home| home.join(SETTINGS).join("credentials.tfrc.json"))
}

/// Finds the credentials helper program in the directories that Terraform searches.
pub(crate) fn credentials_helper(
    settings: HelperSettings,
    environment: &ProcessEnvironment,
) -> CredentialsHelper {
    let plugins = environment.home().map(|home| home.join(SETTINGS).join("plugins"));
    let platform = Platform::current().to_string();
    let directories = plugins
        .map(|plugins| [plugins.clone(), plugins.join(platform)])
        .into_iter()
        .flatten()
        .collect();
    CredentialsHelper::find(settings, directories, environment.inherited.clone())
}

/// The configuration file that the environment names. A relative path is resolved against the
/// original working directory, before `-chdir`.
fn named_file(environment: &ProcessEnvironment) -> Option<PathBuf> {
    environment
        .get("TF_CLI_CONFIG_FILE")
        .or_else(|| environment.get("TERRAFORM_CONFIG"))
        .map(|name| environment.started_in.join(name))
}

/// A warning if the environment names a configuration file that does not exist.
pub(crate) fn missing_file(environment: &ProcessEnvironment) -> Option<Diagnostic> {
    let path = named_file(environment).filter(|path| !path.exists())?;
    let detail = format!(
        "The file {} does not exist, so no mirrors or credentials were loaded from it. Correct or unset TF_CLI_CONFIG_FILE.",
        path.display()
    );
    Some(Diagnostic::warning("Unable to open CLI configuration file", detail))
}

/// The configuration files to read. Later files take precedence.
pub(crate) fn files(environment: &ProcessEnvironment, dialect: Dialect) -> Vec<PathBuf> {
    if let Some(file) = named_file(environment) {
        return vec![file];
    }
    let Some(home) = environment.home() else { return Vec::new() };
    let mut files: Vec<PathBuf> = std::fs::read_dir(home.join(SETTINGS))
        .into_iter()
        .flatten()
        .flatten()
        .map(|entry| entry.path())
        .filter(|path| {
            let name = path.file_name().map(|name| name.to_string_lossy().into_owned());
            name.is_some_and(|name| name.ends_with(".tfrc") || name.ends_with(".tfrc.json"))
        })
        .collect();
    files.sort();
    let terraform = home.join(".terraformrc");
    let configuration_home = environment.get("XDG_CONFIG_HOME").map(Path::new);
    let mut opentofu = [home.join(".tofurc"), terraform.clone()]
        .into_iter()
        .chain(configuration_home.map(|folder| folder.join("opentofu/tofurc")));
    files.insert(
        0,
        opentofu.find(|file| dialect == Dialect::OpenTofu && file.exists()).unwrap_or(terraform),
    );
    files
}

fn invalid(error: &dyn std::fmt::Display) -> Failure {
    Failure::error("Invalid CLI configuration", format!("{error}."))
}

fn unreadable(path: &Path, error: &io::Error) -> Failure {
    Failure::error(
        "Failed to read CLI configuration",
        format!("The file {} could not be read: {error}.", path.display()),
    )
}
