//! Installs locked packages straight from their archives, which are neither stored nor held in
//! memory.

use super::archive::{ArchiveSource, PackageArchive, PackageLimits};
use super::error::InstallError;
use super::hash::PackageHash;
use super::lock::ProviderLock;
use super::parts::{self, PartList};
use super::placing::{Placing, StagedPackage};
use super::platform::Platform;
use super::source::Expected;
use super::verified::{MovedPackage, remembered_hash};
use crate::cache::CacheStore;
use std::fs::File;
use std::path::PathBuf;
use std::sync::Arc;
use values::address::ProviderAddress;

/// Installs into a directory that no other process uses at the same time.
pub struct StreamingInstaller {
    /// The directory of the packages, laid out like `.terraform/providers`.
    pub directory: PathBuf,
    pub platform: Platform,
    /// The largest package that is accepted.
    pub limits: PackageLimits,
    /// Receives the checksum of each installed package. Pass the same store to
    /// [`InstalledProviders::with_checksum_store`](crate::InstalledProviders::with_checksum_store),
    /// so that the package is not hashed again.
    pub checksums: Arc<dyn CacheStore>,
}

impl StreamingInstaller {
    /// Whether the locked package is in place and has not changed since it was hashed. This reads
    /// none of its content.
    pub async fn is_installed(&self, provider: &ProviderAddress, lock: &ProviderLock) -> bool {
        let directory = self.placing(provider, lock).target();
        let hash = remembered_hash(self.checksums.clone(), &directory).await;
        hash.is_some_and(|hash| lock.hashes.contains(&hash))
    }

    /// Reads the list of files at the end of an archive.
    ///
    /// # Errors
    /// If the source fails, or the archive is damaged or exceeds the limits.
    pub async fn open<'a>(
        &self,
        provider: &ProviderAddress,
        lock: &ProviderLock,
        source: impl ArchiveSource + 'a,
    ) -> Result<PackageArchive<'a>, InstallError> {
        self.placing(provider, lock).open(Box::new(source)).await
    }

    /// Removes the installed package of the locked version. Then reads, unpacks and hashes the
    /// archive in one pass, and moves its files into place if the lock has their checksum or the
    /// archive's. Returns the checksum of the files.
    ///
    /// # Errors
    /// If the source fails, or the archive is not the locked package. None of its files remain.
    pub async fn install(
        &self,
        provider: &ProviderAddress,
        lock: &ProviderLock,
        archive: PackageArchive<'_>,
    ) -> Result<PackageHash, InstallError> {
        let placing = self.placing(provider, lock);
        if lock.hashes.is_empty() {
            return Err(placing.lock_mismatch_error());
        }
        placing.remove_package().await?;
        let staging = placing.staging().await?;
        let package = placing.stage(&staging, archive, &Expected::Anything, &lock.hashes).await?;
        self.finish(&placing, package).await
    }

    /// Verifies an archive against the lock, and writes its content to `to` in parts. Nothing is
    /// installed.
    pub async fn split(
        &self,
        provider: &ProviderAddress,
        lock: &ProviderLock,
        archive: PackageArchive<'_>,
        to: File,
    ) -> Result<PartList, InstallError> {
        let placing = self.placing(provider, lock);
        let list = parts::split(archive, to).await.map_err(|error| placing.unpack_error(error))?;
        if list.matches(lock) { Ok(list) } else { Err(placing.lock_mismatch_error()) }
    }

    /// Like [`Self::install`], from what [`Self::split`] has written. `source` may be untrusted,
    /// but **`list` must be authentic**, because only it ties the parts to the lock's checksums.
    pub async fn install_parts(
        &self,
        provider: &ProviderAddress,
        lock: &ProviderLock,
        list: &PartList,
        source: &dyn ArchiveSource,
    ) -> Result<PackageHash, InstallError> {
        let placing = self.placing(provider, lock);
        if !list.matches(lock) {
            return Err(placing.lock_mismatch_error());
        }
        let hash = list.files_hash().ok_or_else(|| placing.lock_mismatch_error())?;
        placing.remove_package().await?;
        let staging = placing.staging().await?;
        let files = parts::join(list, source, staging.path().join("package"))
            .await
            .map_err(|error| placing.unpack_error(error))?;
        self.finish(&placing, placing.accept(files, hash).await?).await
    }

    async fn finish(
        &self,
        placing: &Placing<'_>,
        package: StagedPackage,
    ) -> Result<PackageHash, InstallError> {
        let moved = MovedPackage::before_move(&package.directory, &placing.target()).await;
        placing.move_into_place(&package).await?;
        // If the checksum cannot be cached, the package is hashed again before it runs.
        if let Ok(moved) = moved {
            moved.remember(self.checksums.clone(), &package.hash).await;
        }
        Ok(package.hash)
    }

    fn placing<'a>(&'a self, provider: &'a ProviderAddress, lock: &'a ProviderLock) -> Placing<'a> {
        Placing {
            provider,
            version: &lock.version,
            root: &self.directory,
            platform: &self.platform,
            limits: self.limits,
            network: None,
        }
    }
}
