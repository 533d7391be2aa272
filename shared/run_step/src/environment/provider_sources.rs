//! Downloads provider packages from the sources that a deployment allows. A package is verified,
//! and never unpacked or run.

mod packing;

use super::provider_mirror::{MirrorError, package_key};
use providers::install::{
    CliConfig, DownloadError, InstallError, InstallationKind, Installer, Network, PackageHash,
    PackageLimits, Platform, ProviderLock, SourceError, Version, VersionConstraints,
};
use providers::services::DiscoveryError;
use run_model::deployment::Deployment;
use std::io;
use std::path::{Path, PathBuf};
use tempfile::TempDir;
use values::address::ProviderAddress;

/// The `[[provider_sources]]` of a deployment.
pub struct ProviderSources {
    installer: Installer,
}

/// An archive that has passed its checks. The file is removed when this is dropped.
pub struct VerifiedArchive {
    pub path: PathBuf,
    _staging: TempDir,
}

impl ProviderSources {
    /// The sources of packages for `platform`, reached through `network`.
    pub fn new(deployment: &Deployment, network: Network, platform: Platform) -> ProviderSources {
        let methods = deployment.provider_sources.iter().map(|source| source.0.clone()).collect();
        let installer = Installer {
            config: CliConfig { installation: Some(methods), ..CliConfig::default() },
            implied_mirrors: Vec::new(),
            // No directory is needed, because packages are only downloaded and never installed.
            directory: PathBuf::new(),
            platform,
            network: Some(network),
            limits: PackageLimits::default(),
        };
        ProviderSources { installer }
    }

    /// The newest version that the allowed sources have and that meets the constraints.
    ///
    /// # Errors
    /// If there is none, or a source fails.
    pub async fn newest(
        &self,
        provider: &ProviderAddress,
        constraints: &VersionConstraints,
    ) -> Result<Version, MirrorError> {
        self.installer.newest(provider, constraints).await.map_err(classify)
    }

    /// The archive of a locked version, verified against its source's signature or checksums and
    /// against the lock. It is staged in a temporary folder under `scratch`.
    pub async fn download(
        &self,
        scratch: &Path,
        provider: &ProviderAddress,
        lock: &ProviderLock,
    ) -> Result<VerifiedArchive, MirrorError> {
        let failed = |source| MirrorError::Files { path: scratch.display().to_string(), source };
        std::fs::create_dir_all(scratch).map_err(failed)?;
        let staging = tempfile::tempdir_in(scratch).map_err(failed)?;
        let version = &lock.version;
        let platform = &self.installer.platform;
        let archive = staging.path().join(package_key(provider, &version.to_string(), platform));
        let unpacked = self.unpacked(provider, version);
        if unpacked.is_none() {
            self.installer
                .mirror_package(staging.path(), provider, version)
                .await
                .map_err(classify)?;
        }
        let locked = lock.clone();
        let file = archive.clone();
        let verify = move || {
            unpacked.map_or(Ok(()), |folder| packing::pack(&folder, &file))?;
            matches_lock(&file, &locked)
        };
        let matches = tokio::task::spawn_blocking(verify).await;
        if !matches.unwrap_or_else(|error| Err(io::Error::other(error))).map_err(failed)? {
            let provider = provider.clone();
            let version = Box::new(version.clone());
            return Err(Box::new(InstallError::ChecksumMismatch { provider, version }).into());
        }
        Ok(VerifiedArchive { path: archive, _staging: staging })
    }

    /// The folder of a package that a filesystem mirror keeps unpacked.
    fn unpacked(&self, provider: &ProviderAddress, version: &Version) -> Option<PathBuf> {
        let ProviderAddress { host, namespace, ty } = provider;
        let relative = format!("{host}/{namespace}/{ty}/{version}/{}", self.installer.platform);
        self.installer
            .config
            .installation
            .iter()
            .flatten()
            .filter(|method| method.handles(provider))
            .find_map(|method| match &method.kind {
                InstallationKind::FilesystemMirror(root) => {
                    Some(root.join(&relative)).filter(|folder| folder.is_dir())
                }
                InstallationKind::NetworkMirror(_) | InstallationKind::Direct => None,
            })
    }
}

fn matches_lock(archive: &Path, lock: &ProviderLock) -> io::Result<bool> {
    Ok(lock.hashes.is_empty()
        || lock.hashes.contains(&PackageHash::of_archive_bytes(archive)?)
        || lock.hashes.contains(&PackageHash::of_archive_files(archive)?)
        || lock.hashes.contains(&PackageHash::of_archive(archive)?))
}

/// Separates the failures that are worth another attempt.
fn classify(error: InstallError) -> MirrorError {
    let is_busy = |status: &http::StatusCode| retries::is_transient(status.as_u16());
    let is_transient = match &error {
        InstallError::Download { reason: DownloadError::Https(error), .. } => error.is_retryable(),
        InstallError::Download { reason: DownloadError::Refused { status, .. }, .. } => {
            is_busy(status)
        }
        InstallError::Source { reason, .. } => match &**reason {
            SourceError::Discovery(DiscoveryError::Unreachable { source, .. }) => {
                source.is_retryable()
            }
            SourceError::Discovery(DiscoveryError::Refused { status, .. }) => is_busy(status),
            SourceError::Query { .. } => true,
            _ => false,
        },
        _ => false,
    };
    if is_transient {
        MirrorError::Unavailable(Box::new(error))
    } else {
        MirrorError::Install(Box::new(error))
    }
}
