//! Installs and locks the providers that a configuration requires, and prints the progress.

use crate::cli_config;
use crate::failure::Failure;
use crate::reporter::OutputFormat;
use crate::session::Session;
use backends::RunError;
use engine_model::provider_requirements::version_constraints;
use engine_transaction::estate::{Estate, EstateReading};
use language::Dialect;
use language::diagnostics::{Diagnostic, Diagnostics};
use language::module::Configuration;
use providers::install::{
    CliConfig, InstallError, InstallEvent, InstallMode, InstallObserver, InstallRequest,
    InstallationKind, InstallationMethod, Locks, Platform, VersionConstraints,
};
use records::Opening;
use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::sync::Arc;
use values::address::ProviderAddress;
use values::remedy::PLUMB;

/// The required providers, each with the combined version constraints of all modules.
pub(crate) type Requirements = BTreeMap<ProviderAddress, VersionConstraints>;

/// Where to find the providers of existing objects, which the configuration may no longer require.
#[derive(PartialEq, Eq)]
pub(crate) enum ExistingObjects {
    /// Existing objects are not considered.
    Ignored,
    /// In a state that has not been migrated or read, so every locked provider may be needed.
    Elsewhere,
    /// In the estate's records, or in a Terraform state that was read.
    Read { providers: BTreeSet<ProviderAddress>, dialect: Option<Dialect> },
}

impl ExistingObjects {
    /// # Errors
    /// If the records cannot be read.
    pub(crate) async fn read(estate: &Estate) -> Result<ExistingObjects, Failure> {
        let reading = estate.read().await.map_err(RunError::from)?;
        Ok(ExistingObjects::Read { providers: providers_of(&reading), dialect: reading.dialect() })
    }

    /// The dialect of their estate, if it has one.
    pub(crate) fn dialect(&self) -> Option<Dialect> {
        match self {
            ExistingObjects::Read { dialect, .. } => *dialect,
            ExistingObjects::Ignored | ExistingObjects::Elsewhere => None,
        }
    }
}

/// How `init` installs providers.
pub(crate) struct Options<'f> {
    pub(crate) upgrade: bool,
    /// Whether the lock file must stay unchanged.
    pub(crate) readonly: bool,
    pub(crate) existing: ExistingObjects,
    /// The directories to install from, instead of what the CLI configuration names.
    pub(crate) directories: Vec<&'f str>,
}

/// The providers that a configuration requires.
///
/// # Errors
/// If a version constraint is invalid.
pub(crate) fn requirements(configuration: &Configuration) -> Result<Requirements, Failure> {
    version_constraints(configuration)
        .map_err(|invalid| Failure::Diagnostics(invalid, configuration.sources.clone()))
}

/// The providers of the selected estate's instances, if it has records.
///
/// # Errors
/// If the records cannot be read.
pub(crate) async fn recorded(session: &Session) -> Result<BTreeSet<ProviderAddress>, Failure> {
    match session.estate(Opening::Existing).await? {
        Some((estate, _)) => Ok(providers_of(&estate.read().await.map_err(RunError::from)?)),
        None => Ok(BTreeSet::new()),
    }
}

fn providers_of(reading: &EstateReading) -> BTreeSet<ProviderAddress> {
    let objects = reading
        .state
        .instances
        .values()
        .flat_map(|instance| instance.current.iter().chain(instance.deposed.values()));
    objects.map(|object| object.provider.provider.clone()).collect()
}

/// Installs the providers that the configuration, its tests' modules and existing objects require,
/// and writes the lock file.
///
/// # Errors
/// If a provider cannot be installed, or the lock file must change and is read-only or unwritable.
pub(crate) async fn install(
    session: &Session,
    configuration: &Configuration,
    tested: &[Arc<Configuration>],
    options: &Options<'_>,
) -> Result<(), Failure> {
    let mut requirements = requirements(configuration)?;
    for module in tested {
        for (provider, module_constraints) in self::requirements(module)? {
            let all_constraints = requirements.entry(provider).or_default();
            *all_constraints = all_constraints.clone().and(&module_constraints);
        }
    }
    // An object that the configuration no longer has still needs its provider to be destroyed.
    if let ExistingObjects::Read { providers, .. } = &options.existing {
        for provider in providers {
            requirements.entry(configuration.current_provider(provider)).or_default();
        }
    }
    let locks = session.directory.locks()?;
    let mut config = session.cli_config()?;
    if !options.directories.is_empty() {
        config.installation = Some(from_directories(session, &options.directories));
    }
    let directory = session.directory.package_directory();
    let platform = Platform::current();
    let network = Some(session.network()?);
    let installer = session.directory.installer(config, directory, platform, network);
    let mode = if options.upgrade { InstallMode::Upgrade } else { InstallMode::Locked };
    let mut selected = locks.clone();
    // A provider that moves between the Terraform and OpenTofu registries keeps its version. Its
    // checksums are dropped, because each registry has its own builds.
    for (provider, lock) in &locks.0 {
        let moved = || providers::install::ProviderLock { hashes: BTreeSet::new(), ..lock.clone() };
        selected.0.entry(configuration.current_provider(provider)).or_insert_with(moved);
    }
    let mut install_progress =
        InstallProgress { session, third_party: false, incomplete: BTreeSet::new() };
    let trusted = cli_config::trusted_hash_sources(&session.environment, configuration.dialect())?;
    let request =
        InstallRequest { requirements: &requirements, locks: &selected, mode, trusted: &trusted };
    let new = installer.install(request, &mut install_progress).await;
    if install_progress.third_party {
        say(session, SIGNING);
    }
    let mut new = new.map_err(|errors| Failure::Diagnostics(refused(&errors), Arc::default()))?;
    if options.existing == ExistingObjects::Elsewhere {
        new.0 = locks.0.clone().into_iter().chain(new.0).collect();
    }
    write_locks(session, &locks, &new, options.readonly, &install_progress.incomplete)
}

const SIGNING: &str = "Partner and community providers are signed by their developers.\nIf you'd like to know more about provider signing, you can read about it here:\nhttps://developer.hashicorp.com/terraform/cli/plugins/signing";

fn from_directories(session: &Session, directories: &[&str]) -> Vec<InstallationMethod> {
    let kinds = directories
        .iter()
        .map(|directory| session.directory.path.join(directory))
        .map(|path: PathBuf| InstallationKind::FilesystemMirror(path));
    kinds.map(|kind| InstallationMethod { kind, include: vec![], exclude: vec![] }).collect()
}

fn write_locks(
    session: &Session,
    before: &Locks,
    now: &Locks,
    readonly: bool,
    incomplete: &BTreeSet<String>,
) -> Result<(), Failure> {
    if before.selects_the_same(now) {
        return Ok(());
    }
    if readonly && !before.0.keys().eq(now.0.keys()) {
        let detail = format!(
            "Changes to the required provider dependencies were detected, but the lock file is read-only. To use and record these requirements, run \"{PLUMB} init\" without the \"-lockfile=readonly\" flag."
        );
        return Err(Diagnostic::error("Provider dependency changes detected", detail).into());
    }
    if readonly {
        let detail = format!(
            "Changes to the provider selections were detected, but not saved in the .terraform.lock.hcl file. To record these selections, run \"{PLUMB} init\" without the \"-lockfile=readonly\" flag."
        );
        session.reporter.report([Diagnostic::warning("Provider lock file not updated", detail)]);
        return Ok(());
    }
    session.directory.write_locks(now)?;
    let (code, text) = if before.0.is_empty() {
        (
            "lock_info",
            format!(
                "\nPlumbline has created a lock file .terraform.lock.hcl to record the provider\nselections it made above. Include this file in your version control repository\nso that the same selections are made by default when you run \"{PLUMB} init\" in\nthe future."
            ),
        )
    } else {
        (
            "dependencies_lock_changes_info",
            "\nPlumbline has made some changes to the provider dependency selections recorded\nin the .terraform.lock.hcl file. Review those changes and commit them to your\nversion control system if they represent changes you intended to make.".to_owned(),
        )
    };
    match &session.reporter.output_format {
        OutputFormat::Json(stream) => stream.initialization(code, &text),
        OutputFormat::Human(_) => session.reporter.print(&format!("{text}\n")),
    }
    if !incomplete.is_empty() {
        let list: String = incomplete.iter().map(|name| format!("\n  - {name}")).collect();
        let platform = Platform::current();
        session.reporter.report([Diagnostic::warning(
            "Incomplete lock file information for providers",
            format!(
                "Due to your customized provider installation methods, checksums for the lock file had to be calculated locally for the following providers:{list}\n\nThe current .terraform.lock.hcl file only includes checksums for {platform}, so that these providers cannot be installed on another platform.\n\nTo calculate additional checksums for another platform, run:\n  {PLUMB} providers lock -platform=linux_amd64\n(where linux_amd64 is the platform to generate)"
            ),
        )]);
    }
    Ok(())
}

/// Prints the progress of an installation.
struct InstallProgress<'a> {
    session: &'a Session,
    third_party: bool,
    incomplete: BTreeSet<String>,
}

impl InstallObserver for InstallProgress<'_> {
    fn event(&mut self, event: InstallEvent<'_>) {
        let text = match event {
            InstallEvent::Builtin { provider } => {
                format!("- {} is built in to Plumbline", provider.for_display())
            }
            InstallEvent::DevOverride { provider, directory } => format!(
                "- {} uses the development override in {}",
                provider.for_display(),
                directory.display()
            ),
            InstallEvent::Running { provider } => {
                format!("- {} is already running, so it is not installed", provider.for_display())
            }
            InstallEvent::Reusing { provider } => format!(
                "- Reusing previous version of {} from the dependency lock file",
                provider.for_display()
            ),
            InstallEvent::Finding { provider, constraints } => {
                if constraints.is_empty() {
                    format!("- Finding latest version of {}...", provider.for_display())
                } else {
                    format!(
                        "- Finding {} versions matching \"{constraints}\"...",
                        provider.for_display()
                    )
                }
            }
            InstallEvent::AlreadyInstalled { provider, version } => {
                format!("- Using previously-installed {} v{version}", provider.for_display())
            }
            InstallEvent::FromCache { provider, version } => format!(
                "- Using {} v{version} from the shared cache directory",
                provider.for_display()
            ),
            InstallEvent::Installing { provider, version } => {
                format!("- Installing {} v{version}...", provider.for_display())
            }
            InstallEvent::Installed { provider, version, authentication } => {
                let key = authentication.third_party_key();
                self.third_party |= key.is_some();
                let key = key.map(|key| format!(", key ID {key}")).unwrap_or_default();
                format!("- Installed {} v{version} ({authentication}{key})", provider.for_display())
            }
            InstallEvent::Warned { provider, warnings } => {
                let lines: Vec<String> = warnings.iter().map(|line| format!("- {line}")).collect();
                self.session.reporter.report([Diagnostic::warning(
                    "Additional provider information from registry",
                    format!(
                        "The remote registry returned warnings for {provider}:\n{}",
                        lines.join("\n")
                    ),
                )]);
                return;
            }
            InstallEvent::LockedForThisPlatform { provider } => {
                self.incomplete.insert(provider.for_display());
                return;
            }
        };
        say(self.session, &text);
    }
}

pub(crate) fn say(session: &Session, text: &str) {
    match &session.reporter.output_format {
        OutputFormat::Json(stream) => stream.log(text),
        OutputFormat::Human(_) => session.reporter.print(&format!("{text}\n")),
    }
}

/// Converts installation errors to diagnostics.
pub(crate) fn refused(errors: &[InstallError]) -> Diagnostics {
    errors
        .iter()
        .map(|error| {
            // If the message ends with a command, add no full stop, so that the command can be
            // copied.
            let text = error.to_string();
            let detail = if text.lines().last().is_some_and(|last| last.starts_with(' ')) {
                text
            } else {
                format!("{}.", text.trim_end_matches('.'))
            };
            Diagnostic::error(error.summary(), detail)
        })
        .collect()
}

/// Restricts a CLI configuration to one installation method, without overrides or a plugin cache.
pub(crate) fn only(config: CliConfig, kind: InstallationKind) -> CliConfig {
    let method = InstallationMethod { kind, include: vec![], exclude: vec![] };
    CliConfig {
        installation: Some(vec![method]),
        dev_overrides: BTreeMap::new(),
        running: BTreeMap::new(),
        plugin_cache_dir: None,
        ..config
    }
}
