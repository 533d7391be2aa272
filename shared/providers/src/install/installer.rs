use super::archive::PackageLimits;
use super::cli_config::{CliConfig, InstallationKind, InstallationMethod};
use super::error::InstallError;
use super::event::{InstallEvent, InstallObserver};
use super::hash::PackageHash;
use super::lock::{Locks, ProviderLock};
use super::placing::{Placed, Placing};
use super::platform::Platform;
use super::reported_hashes::TrustedHashSources;
use super::source::{self, Available, Network, PackageLocation, SourceError};
use super::version::{Version, VersionConstraints};
use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use values::address::ProviderAddress;

/// Installs the providers that a configuration requires into a working directory.
#[derive(Clone, Debug)]
pub struct Installer {
    /// The installation methods, development overrides and plugin cache.
    pub config: CliConfig,
    /// The mirrors to search, in order, if the CLI configuration has no installation methods. A
    /// provider that is in one of them is not looked up in its registry.
    pub implied_mirrors: Vec<PathBuf>,
    /// Where packages go: `.terraform/providers`.
    pub directory: PathBuf,
    /// The platform to install for.
    pub platform: Platform,
    /// Access to registries and network mirrors. Without it, only local directories can be used.
    pub network: Option<Network>,
    /// The size limits for a package.
    pub limits: PackageLimits,
}

/// What to install.
#[derive(Clone, Copy, Debug)]
pub struct InstallRequest<'a> {
    /// The required providers, each with the combined constraints of all modules.
    pub requirements: &'a BTreeMap<ProviderAddress, VersionConstraints>,
    /// The current lock file's content, or the default if there is none.
    pub locks: &'a Locks,
    /// How strictly the lock file applies.
    pub mode: InstallMode,
    /// The sources whose reported checksums for other platforms are locked too.
    pub trusted: &'a TrustedHashSources,
}

/// How strictly the lock file applies to an installation.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum InstallMode {
    /// Locked versions are kept, and their packages must match the locked checksums.
    #[default]
    Locked,
    /// The newest versions are chosen. If such a version is already locked, its package must still
    /// match the locked checksums.
    Upgrade,
    /// Locked versions are kept. Their packages are not compared with the lock file, and their
    /// checksums are added to it.
    RecordChecksums,
}

/// A version that was chosen.
struct Chosen<'a> {
    provider: &'a ProviderAddress,
    constraints: &'a VersionConstraints,
    version: Version,
    /// The lock entry, if it is for this version.
    lock: Option<&'a ProviderLock>,
}

impl Installer {
    /// Installs the missing providers. Returns the new lock file's content, without providers that
    /// are no longer required.
    ///
    /// # Errors
    /// One error for each provider that failed. The others are still installed.
    pub async fn install(
        &self,
        request: InstallRequest<'_>,
        observer: &mut dyn InstallObserver,
    ) -> Result<Locks, Vec<InstallError>> {
        let mut locks = Locks::default();
        let mut errors = Vec::new();
        let mut chosen = Vec::new();
        for (provider, constraints) in request.requirements {
            match self.choose(provider, constraints, request, observer).await {
                Ok(Some(choice)) => chosen.push(choice),
                Ok(None) => {
                    // Keep the lock entry, for users who do not have the override.
                    if !provider.is_builtin()
                        && let Some(lock) = request.locks.0.get(provider)
                    {
                        locks.0.insert(provider.clone(), lock.clone());
                    }
                }
                Err(error) => errors.push(error),
            }
        }
        for choice in chosen {
            match self.ensure_installed(&choice, request, observer).await {
                Ok(lock) => {
                    locks.0.insert(choice.provider.clone(), lock);
                }
                Err(error) => errors.push(error),
            }
        }
        if errors.is_empty() { Ok(locks) } else { Err(errors) }
    }

    /// Selects the version to install. Returns `None` if the provider needs no installation.
    async fn choose<'a>(
        &self,
        provider: &'a ProviderAddress,
        constraints: &'a VersionConstraints,
        request: InstallRequest<'a>,
        observer: &mut dyn InstallObserver,
    ) -> Result<Option<Chosen<'a>>, InstallError> {
        if provider.is_builtin() {
            if *provider != ProviderAddress::builtin() {
                return Err(InstallError::UnknownBuiltin { provider: provider.clone() });
            }
            if !constraints.is_empty() {
                return Err(InstallError::BuiltinVersion { provider: provider.clone() });
            }
            observer.event(InstallEvent::Builtin { provider });
            return Ok(None);
        }
        if let Some(directory) = self.config.dev_overrides.get(provider) {
            observer.event(InstallEvent::DevOverride { provider, directory });
            return Ok(None);
        }
        if self.config.running.contains_key(provider) {
            observer.event(InstallEvent::Running { provider });
            return Ok(None);
        }
        let lock = request.locks.0.get(provider);
        if request.mode != InstallMode::Upgrade
            && let Some(lock) = lock
        {
            observer.event(InstallEvent::Reusing { provider });
            let version = lock.version.clone();
            if !constraints.allow(&version) {
                return Err(InstallError::LockedOut {
                    provider: provider.clone(),
                    version: Box::new(version),
                    constraints: constraints.to_string(),
                });
            }
            return Ok(Some(Chosen { provider, constraints, version, lock: Some(lock) }));
        }
        observer.event(InstallEvent::Finding { provider, constraints });
        let available = self.available(provider).await?;
        if !available.warnings.is_empty() {
            observer.event(InstallEvent::Warned { provider, warnings: &available.warnings });
        }
        let newest = constraints.newest(&available.versions).cloned();
        let version = newest.ok_or_else(|| no_version(provider, constraints, &available))?;
        let lock = lock.filter(|lock| lock.version == version);
        Ok(Some(Chosen { provider, constraints, version, lock }))
    }

    /// The installation methods that apply to a provider, in order.
    fn install_methods(
        &self,
        provider: &ProviderAddress,
    ) -> Result<Vec<InstallationKind>, InstallError> {
        if let Some(methods) = &self.config.installation {
            let meant = methods.iter().filter(|method| method.handles(provider));
            return Ok(meant.map(|method: &InstallationMethod| method.kind.clone()).collect());
        }
        let mut install_methods = Vec::new();
        for root in &self.implied_mirrors {
            let versions = source::filesystem::versions(root, provider)
                .map_err(|source| SourceError::Directory { path: root.clone(), source });
            if !versions.map_err(|reason| source_error(provider, None, reason))?.is_empty() {
                install_methods.push(InstallationKind::FilesystemMirror(root.clone()));
            }
        }
        if install_methods.is_empty() {
            install_methods.push(InstallationKind::Direct);
        }
        Ok(install_methods)
    }

    /// The versions that the provider's sources offer.
    pub(super) async fn available(
        &self,
        provider: &ProviderAddress,
    ) -> Result<Available, InstallError> {
        let install_methods = self.install_methods(provider)?;
        let mut available = Available::default();
        for install_method in &install_methods {
            let offered = source::versions(install_method, self.network.as_ref(), provider)
                .await
                .map_err(|reason| source_error(provider, None, reason))?;
            let offered = offered.unwrap_or_default();
            available.versions.extend(offered.versions);
            available.warnings.extend(offered.warnings);
        }
        if !available.versions.is_empty() {
            return Ok(available);
        }
        let provider = provider.clone();
        Err(match *install_methods {
            [InstallationKind::Direct] => InstallError::NotInRegistry { provider },
            _ => {
                let searched =
                    install_methods.iter().map(|kind| source::describe(kind, &provider)).collect();
                InstallError::NotFound { provider, searched }
            }
        })
    }

    /// Finds a version's package in the first source that has it.
    pub(super) async fn locate(
        &self,
        provider: &ProviderAddress,
        version: &Version,
    ) -> Result<PackageLocation, InstallError> {
        let install_methods = self.install_methods(provider)?;
        for install_method in &install_methods {
            let network = self.network.as_ref();
            let located =
                source::package(install_method, network, provider, version, &self.platform)
                    .await
                    .map_err(|reason| source_error(provider, Some(version), reason))?;
            if let Some(location) = located {
                return Ok(location);
            }
        }
        Err(InstallError::UnsupportedPlatform {
            provider: provider.clone(),
            version: Box::new(version.clone()),
            platform: Box::new(self.platform.clone()),
            searched: install_methods.iter().map(|kind| source::describe(kind, provider)).collect(),
        })
    }

    /// Ensures that the package is installed, and returns its lock entry.
    async fn ensure_installed(
        &self,
        choice: &Chosen<'_>,
        request: InstallRequest<'_>,
        observer: &mut dyn InstallObserver,
    ) -> Result<ProviderLock, InstallError> {
        let Chosen { provider, constraints, version, lock } = choice;
        let locked = lock
            .map(|lock| &lock.hashes)
            .filter(|hashes| !hashes.is_empty())
            .cloned()
            .unwrap_or_default();
        let lock_with = |hashes: BTreeSet<PackageHash>| ProviderLock {
            version: version.clone(),
            constraints: (*constraints).clone(),
            hashes: hashes.union(&locked).cloned().collect(),
        };
        let placing = Placing {
            provider,
            version,
            root: &self.directory,
            platform: &self.platform,
            limits: self.limits,
            network: self.network.as_ref(),
        };
        // A package without locked checksums is fetched even if one is already installed.
        if !locked.is_empty()
            && placing.installed_hash().await.is_some_and(|hash| locked.contains(&hash))
        {
            observer.event(InstallEvent::AlreadyInstalled { provider, version });
            return Ok(lock_with(BTreeSet::new()));
        }
        let cached = self.cache()?.map(|cache| Placing { root: cache, ..placing.clone() });
        let may_break = self.config.plugin_cache_may_break_dependency_lock_file;
        if (may_break || !locked.is_empty())
            && let Some(cached) = &cached
            && let Some(hash) = cached.installed_hash().await
            && (locked.is_empty() || locked.contains(&hash))
        {
            observer.event(InstallEvent::FromCache { provider, version });
            placing.link(&cached.target()).await?;
            if locked.is_empty() {
                observer.event(InstallEvent::LockedForThisPlatform { provider });
            }
            return Ok(lock_with([hash].into()));
        }
        let location = match self.locate(provider, version).await {
            // No source has the locked version any more, for any platform.
            Err(InstallError::UnsupportedPlatform { .. })
                if lock.is_some()
                    && !self.available(provider).await?.versions.contains(version) =>
            {
                return Err(InstallError::LockedGone {
                    provider: (*provider).clone(),
                    version: Box::new(version.clone()),
                });
            }
            location => location?,
        };
        observer.event(InstallEvent::Installing { provider, version });
        let allowed = match request.mode {
            InstallMode::RecordChecksums => BTreeSet::new(),
            InstallMode::Locked | InstallMode::Upgrade => locked.clone(),
        };
        let destination = cached.as_ref().unwrap_or(&placing);
        let placed = destination.place(&location, &allowed).await;
        if let Err(InstallError::ChecksumMismatch { .. }) = placed {
            // Also remove any installed copy, which does not match the lock file either.
            placing.remove_package().await?;
        }
        let Placed { hash, signed: mut published, authentication } = placed?;
        if let PackageLocation::Remote { reported, .. } = &location
            && request.trusted.trusts(reported)
        {
            published.extend(reported.hashes.iter().cloned());
        }
        if let Some(cached) = &cached {
            placing.link(&cached.target()).await?;
        }
        if published.is_empty() && locked.iter().all(|locked_hash| *locked_hash == hash) {
            observer.event(InstallEvent::LockedForThisPlatform { provider });
        }
        let authentication = &authentication;
        observer.event(InstallEvent::Installed { provider, version, authentication });
        Ok(lock_with(published.into_iter().chain([hash]).collect()))
    }

    /// The plugin cache directory, if one is configured. It is created if necessary.
    fn cache(&self) -> Result<Option<&Path>, InstallError> {
        let Some(cache) = &self.config.plugin_cache_dir else { return Ok(None) };
        std::fs::create_dir_all(cache).map_err(|source| InstallError::NoCache {
            path: cache.display().to_string(),
            source,
        })?;
        Ok(Some(cache))
    }
}

pub(super) fn no_version(
    provider: &ProviderAddress,
    constraints: &VersionConstraints,
    available: &Available,
) -> InstallError {
    /// How many versions the message lists. Large providers have hundreds.
    const NAMED: usize = 10;
    let mut newest: Vec<String> =
        available.versions.iter().rev().take(NAMED).map(Version::to_string).collect();
    if available.versions.len() > NAMED {
        newest.push("older versions".to_owned());
    }
    InstallError::NoVersion {
        provider: provider.clone(),
        constraints: constraints.to_string(),
        available: format!("available versions: {}", newest.join(", ")),
    }
}

fn source_error(
    provider: &ProviderAddress,
    version: Option<&Version>,
    reason: SourceError,
) -> InstallError {
    InstallError::Source {
        provider: provider.clone(),
        version: version.cloned().map(Box::new),
        reason: Box::new(reason),
    }
}
