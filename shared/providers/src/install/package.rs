use super::hash::PackageHash;
use super::layout;
use super::lock::{Locks, ProviderLock};
use super::platform::Platform;
use super::version::Version;
use crate::plugin::RunningPlugin;
use std::collections::BTreeMap;
use std::path::PathBuf;
use values::address::ProviderAddress;

/// The packages installed for one working directory, as a lock file selects them.
#[derive(Clone, Debug)]
pub struct ProviderPackages {
    /// Where packages are: `.terraform/providers`.
    pub directory: PathBuf,
    /// The platform whose packages to use.
    pub platform: Platform,
    /// The selected versions.
    pub locks: Locks,
    /// Providers under development: neither versions nor checksums matter.
    pub dev_overrides: BTreeMap<ProviderAddress, PathBuf>,
    /// Providers that are already running, and so need no package.
    pub running: BTreeMap<ProviderAddress, RunningPlugin>,
}

/// An installed package that may be run.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Package {
    /// The provider's executable.
    pub program: PathBuf,
    /// Its version and checksum. `None` for a provider under development.
    pub verified: Option<(Version, PackageHash)>,
}

/// Why a provider's package cannot be run.
#[derive(Debug, thiserror::Error)]
pub enum PackageError {
    /// The provider is not in the lock file, or its package is missing.
    #[error("it is not installed")]
    NotInstalled,
    /// The package does not match the checksums in the lock file.
    #[error("version {version} matches none of the checksums in the dependency lock file")]
    ChecksumMismatch { version: Version },
    /// It cannot be read.
    #[error("its package cannot be read: {0}")]
    Read(#[from] std::io::Error),
}

impl ProviderPackages {
    /// Whether a provider has a development override or is already running, and so needs no lock
    /// entry or package.
    pub fn is_under_development(&self, provider: &ProviderAddress) -> bool {
        self.dev_overrides.contains_key(provider) || self.running.contains_key(provider)
    }

    /// Whether a provider's package directory exists. [`ProviderPackages::verified`] checks its
    /// content.
    pub fn is_present(&self, provider: &ProviderAddress) -> bool {
        if provider.is_builtin() || self.is_under_development(provider) {
            return true;
        }
        self.locks.0.get(provider).is_some_and(|lock| {
            layout::package_directory(&self.directory, provider, &lock.version, &self.platform)
                .is_dir()
        })
    }

    /// Finds a provider's package and verifies it. This reads the whole package, so do not call it
    /// for every start, or on a thread that must not block.
    ///
    /// # Errors
    /// If the package is missing, does not match the lock file, or cannot be read.
    pub fn verified(&self, provider: &ProviderAddress) -> Result<Package, PackageError> {
        self.verified_with(provider, None)
    }

    /// Like [`Self::verified`], given the checksum of the files in the
    /// [locked directory](Self::locked_directory) if it is known.
    pub(crate) fn verified_with(
        &self,
        provider: &ProviderAddress,
        hash: Option<PackageHash>,
    ) -> Result<Package, PackageError> {
        if let Some(directory) = self.dev_overrides.get(provider) {
            let program = layout::executable(directory, provider)?;
            return Ok(Package { program, verified: None });
        }
        let (directory, lock) =
            self.locked_directory(provider).ok_or(PackageError::NotInstalled)?;
        let hash = match hash {
            Some(hash) => hash,
            None => PackageHash::of_directory(&directory)?,
        };
        if !lock.hashes.contains(&hash) {
            return Err(PackageError::ChecksumMismatch { version: lock.version.clone() });
        }
        let program = layout::executable(&directory, provider)?;
        Ok(Package { program, verified: Some((lock.version.clone(), hash)) })
    }

    /// The directory of the locked package, if it exists and the provider is not overridden.
    pub(crate) fn locked_directory(
        &self,
        provider: &ProviderAddress,
    ) -> Option<(PathBuf, &ProviderLock)> {
        if self.dev_overrides.contains_key(provider) {
            return None;
        }
        let lock = self.locks.0.get(provider)?;
        let directory =
            layout::package_directory(&self.directory, provider, &lock.version, &self.platform);
        directory.is_dir().then_some((directory, lock))
    }
}
