//! Installs one package: fetches it, verifies it, unpacks it into a staging directory, and renames
//! it into place. A crash therefore leaves a complete package or none. Disk I/O runs on blocking
//! threads.

use super::archive::{ArchiveFile, ArchiveSource, PackageArchive, PackageLimits, UnpackError};
use super::blocking::blocking;
use super::error::{DownloadError, InstallError};
use super::event::Authentication;
use super::hash::PackageHash;
use super::layout;
use super::platform::Platform;
use super::source::{Expected, Network, PackageLocation};
use super::staging::Staging;
use super::unpack::{Unverified, unpack};
use super::version::Version;
use crate::https::{self, HttpsError, retrying};
use std::collections::BTreeSet;
use std::io;
use std::path::{Path, PathBuf};
use values::address::ProviderAddress;

/// One version of a package, and where to install it.
#[derive(Clone)]
pub(super) struct Placing<'a> {
    pub(super) provider: &'a ProviderAddress,
    pub(super) version: &'a Version,
    /// The root directory of all packages.
    pub(super) root: &'a Path,
    pub(super) platform: &'a Platform,
    pub(super) limits: PackageLimits,
    pub(super) network: Option<&'a Network>,
}

/// An installed package.
pub(super) struct Placed {
    /// The `h1:` checksum of the package's files.
    pub(super) hash: PackageHash,
    /// The checksums of all platforms' archives, from the registry's checksum list.
    pub(super) signed: BTreeSet<PackageHash>,
    pub(super) authentication: Authentication,
}

/// A verified package in a staging directory.
pub(super) struct StagedPackage {
    pub(super) directory: PathBuf,
    /// The `h1:` checksum of the package's files.
    pub(super) hash: PackageHash,
}

impl Placing<'_> {
    /// The package's directory.
    pub(super) fn target(&self) -> PathBuf {
        layout::package_directory(self.root, self.provider, self.version, self.platform)
    }

    /// The checksum of the installed package. Returns `None` if it is missing, unreadable or has no
    /// program, and so must be installed again.
    pub(super) async fn installed_hash(&self) -> Option<PackageHash> {
        let target = self.target();
        if !target.is_dir() || layout::executable(&target, self.provider).is_err() {
            return None;
        }
        self.hash_of(target).await.ok()
    }

    /// Installs a package, replacing any existing one. It must match its source's checksum, and one
    /// of `allowed` unless that is empty.
    pub(super) async fn place(
        &self,
        location: &PackageLocation,
        allowed: &BTreeSet<PackageHash>,
    ) -> Result<Placed, InstallError> {
        match location {
            PackageLocation::Unpacked(directory) => {
                let hash = self.hash_of(directory.clone()).await?;
                self.check_locked(allowed, std::slice::from_ref(&hash))?;
                self.check_program(directory)?;
                self.link(directory).await?;
                Ok(Placed {
                    hash,
                    signed: BTreeSet::new(),
                    authentication: Authentication::Unauthenticated,
                })
            }
            PackageLocation::Packed(archive) => {
                let staging = self.staging().await?;
                self.unpacked(&staging, archive, &Expected::Anything, allowed).await
            }
            PackageLocation::Remote { url, expected, .. } => {
                let staging = self.staging().await?;
                let archive = staging.path().join("archive.zip");
                fetch(self.network, url, &archive, self.limits).await.map_err(|failure| {
                    download_error(self.provider, self.version, &archive, failure)
                })?;
                self.unpacked(&staging, &archive, expected, allowed).await
            }
        }
    }

    async fn unpacked(
        &self,
        staging: &Staging,
        archive: &Path,
        expected: &Expected,
        allowed: &BTreeSet<PackageHash>,
    ) -> Result<Placed, InstallError> {
        // Check the archive against the registry's checksum before unpacking it.
        if let Expected::Listed { archive: signed, .. } = expected {
            let file = archive.to_owned();
            let archive_hash = blocking(move || PackageHash::of_archive_bytes(&file))
                .await
                .map_err(|error| self.files(archive, error))?;
            if archive_hash != *signed {
                return Err(self.wrong_package_error(archive_hash, vec![signed.clone()]));
            }
        }
        let file = ArchiveFile::open(archive).map_err(|error| self.files(archive, error))?;
        let archive = self.open(Box::new(file)).await?;
        let package = self.stage(staging, archive, expected, allowed).await?;
        self.move_into_place(&package).await?;
        let (signed, authentication) = match expected {
            Expected::Anything => (BTreeSet::new(), Authentication::Unauthenticated),
            Expected::AnyOf(_) => (BTreeSet::new(), Authentication::VerifiedChecksum),
            Expected::Listed { all, signer, .. } => (
                all.clone(),
                signer.clone().map_or(Authentication::VerifiedChecksum, Authentication::Signed),
            ),
        };
        Ok(Placed { hash: package.hash, signed, authentication })
    }

    pub(super) async fn open<'s>(
        &self,
        source: Box<dyn ArchiveSource + 's>,
    ) -> Result<PackageArchive<'s>, InstallError> {
        PackageArchive::open(source, self.limits).await.map_err(|error| self.unpack_error(error))
    }

    /// Unpacks and verifies an archive. Its programs become executable only if it is the expected
    /// package and is `allowed`.
    pub(super) async fn stage(
        &self,
        staging: &Staging,
        archive: PackageArchive<'_>,
        expected: &Expected,
        allowed: &BTreeSet<PackageHash>,
    ) -> Result<StagedPackage, InstallError> {
        let (files, checksums) = unpack(archive, staging.path().join("package"))
            .await
            .map_err(|error| self.unpack_error(error))?;
        let actual_hashes = checksums.all();
        if let Expected::AnyOf(announced) = expected
            && !is_among(&actual_hashes, announced)
        {
            return Err(self.wrong_package_error(checksums.archive, announced.clone()));
        }
        self.check_locked(allowed, &actual_hashes)?;
        self.accept(files, checksums.files).await
    }

    /// Makes the programs of a package executable, once its files are known to have the checksum
    /// `hash`.
    pub(super) async fn accept(
        &self,
        files: Unverified,
        hash: PackageHash,
    ) -> Result<StagedPackage, InstallError> {
        let directory = files.directory.clone();
        self.check_program(&directory)?;
        blocking(move || files.make_executable())
            .await
            .map_err(|error| self.files(&directory, error))?;
        Ok(StagedPackage { directory, hash })
    }

    pub(super) async fn move_into_place(
        &self,
        package: &StagedPackage,
    ) -> Result<(), InstallError> {
        let target = self.target();
        let from = package.directory.clone();
        let hash = package.hash.clone();
        blocking(move || replace(&target, &from, &hash))
            .await
            .map_err(|error| self.files(&self.target(), error))
    }

    /// Installs a symbolic link to `package`, replacing whatever is there.
    pub(super) async fn link(&self, package: &Path) -> Result<(), InstallError> {
        let staging = self.staging().await?;
        let target = self.target();
        let package = package.to_owned();
        let link = staging.path().join("package");
        let linked = blocking(move || {
            let package = package.canonicalize()?;
            // A cache can also be a mirror. Do not replace the package with a link to itself.
            if target.canonicalize().is_ok_and(|target| target == package) {
                return Ok(());
            }
            std::os::unix::fs::symlink(package, &link)?;
            remove_package(&target)?;
            target.parent().map_or(Ok(()), std::fs::create_dir_all)?;
            std::fs::rename(&link, &target)
        });
        linked.await.map_err(|error| self.files(&self.target(), error))
    }

    /// Removes the installed package, or the link to it.
    pub(super) async fn remove_package(&self) -> Result<(), InstallError> {
        let target = self.target();
        blocking(move || remove_package(&target))
            .await
            .map_err(|error| self.files(&self.target(), error))
    }

    pub(super) async fn staging(&self) -> Result<Staging, InstallError> {
        let directory = layout::provider_directory(self.root, self.provider);
        let parent = directory.clone();
        blocking(move || Staging::new_in(&parent))
            .await
            .map_err(|error| self.files(&directory, error))
    }

    async fn hash_of(&self, directory: PathBuf) -> Result<PackageHash, InstallError> {
        let path = directory.clone();
        blocking(move || PackageHash::of_directory(&directory))
            .await
            .map_err(|error| self.files(&path, error))
    }

    fn check_locked(
        &self,
        allowed: &BTreeSet<PackageHash>,
        hashes: &[PackageHash],
    ) -> Result<(), InstallError> {
        if is_among(hashes, allowed) { Ok(()) } else { Err(self.lock_mismatch_error()) }
    }

    pub(super) fn lock_mismatch_error(&self) -> InstallError {
        let (provider, version) = self.names();
        InstallError::ChecksumMismatch { provider, version }
    }

    pub(super) fn unpack_error(&self, reason: UnpackError) -> InstallError {
        let (provider, version) = self.names();
        match reason {
            UnpackError::Files(error) => self.files(&self.target(), error),
            reason => InstallError::Unpack { provider, version, reason },
        }
    }

    fn check_program(&self, package: &Path) -> Result<(), InstallError> {
        layout::executable(package, self.provider)
            .map(|_| ())
            .map_err(|error| self.files(package, error))
    }

    fn names(&self) -> (ProviderAddress, Box<Version>) {
        (self.provider.clone(), Box::new(self.version.clone()))
    }
    fn wrong_package_error(&self, got: PackageHash, expected: Vec<PackageHash>) -> InstallError {
        let (provider, version) = self.names();
        InstallError::WrongPackage { provider, version, got: Box::new(got), expected }
    }
    fn files(&self, path: &Path, source: io::Error) -> InstallError {
        let provider = self.provider.clone();
        let path = path.display().to_string();
        InstallError::Files { provider, path, source }
    }
}

/// Whether one of the `found` checksums is in `wanted`, or `wanted` is empty.
fn is_among<'h>(
    hashes: &[PackageHash],
    accepted: impl IntoIterator<Item = &'h PackageHash>,
) -> bool {
    let mut accepted = accepted.into_iter().peekable();
    accepted.peek().is_none() || accepted.any(|hash| hashes.contains(hash))
}

/// Why an archive could not be downloaded to a file.
pub(super) enum FetchFailure {
    Files(io::Error),
    Download(DownloadError),
}

/// Downloads an archive to a file. Each retry starts from the beginning. No token is sent, because
/// registries and mirrors can name any host.
pub(super) async fn fetch(
    network: Option<&Network>,
    url: &url::Url,
    file: &Path,
    limits: PackageLimits,
) -> Result<(), FetchFailure> {
    let Some(network) = network else {
        return Err(FetchFailure::Files(io::ErrorKind::NetworkUnreachable.into()));
    };
    let mut retries = network.services.retries();
    loop {
        let mut to = tokio::fs::File::create(file).await.map_err(FetchFailure::Files)?;
        let (transient, error) = match network.services.download(url, limits.archive, &mut to).await
        {
            Ok(answer) if answer.status.is_success() => return Ok(()),
            Ok(answer) => (
                retrying::failure_of(answer.status, None, &answer.headers),
                DownloadError::Refused { url: https::shown(&answer.url), status: answer.status },
            ),
            Err(HttpsError::Write(error)) => return Err(FetchFailure::Files(error)),
            Err(error) => (error.transient(), error.into()),
        };
        // A write that is still in flight must not reach the file of the next attempt.
        drop(to.into_std().await);
        if !retries.again(transient, "the download of a provider").await {
            return Err(FetchFailure::Download(error));
        }
    }
}

/// Converts a failed download to an installation error.
pub(super) fn download_error(
    provider: &ProviderAddress,
    version: &Version,
    archive: &Path,
    failure: FetchFailure,
) -> InstallError {
    let provider = provider.clone();
    let version = Box::new(version.clone());
    match failure {
        FetchFailure::Files(source) => {
            InstallError::Files { provider, path: archive.display().to_string(), source }
        }
        FetchFailure::Download(reason) => InstallError::Download { provider, version, reason },
    }
}

/// Renames a complete package into place.
fn replace(target: &Path, package: &Path, hash: &PackageHash) -> io::Result<()> {
    target.parent().map_or(Ok(()), std::fs::create_dir_all)?;
    let mut again = true;
    loop {
        let Err(error) = std::fs::rename(package, target) else { return Ok(()) };
        // In a shared cache, another process may already have installed the same package, and may
        // be running it.
        if PackageHash::of_directory(target).is_ok_and(|existing| existing == *hash) {
            return Ok(());
        }
        if !std::mem::take(&mut again) {
            return Err(error);
        }
        remove_package(target)?;
    }
}

/// Removes a package, or the link to it.
fn remove_package(target: &Path) -> io::Result<()> {
    let removed = match std::fs::symlink_metadata(target) {
        Ok(metadata) if metadata.is_dir() => std::fs::remove_dir_all(target),
        Ok(_) => std::fs::remove_file(target),
        Err(error) => Err(error),
    };
    removed.or_else(|error| match error.kind() {
        io::ErrorKind::NotFound => Ok(()),
        _ => Err(error),
    })
}
