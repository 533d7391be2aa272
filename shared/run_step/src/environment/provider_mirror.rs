//! Provider packages for functions: fetched from the deployment's mirror by lock file, verified,
//! and kept while there is room.

use super::artifact_cache::checksum_store;
pub use super::mirror_error::MirrorError;
use super::mirrored_archive::{MirroredArchive, mirror_error};
use super::package_parts::StoredParts;
use super::path_lock;
use providers::install::{
    Locks, PackageArchive, PackageHash, PackageLimits, Platform, ProviderLock, ProviderPackages,
    StreamingInstaller, Version,
};
use records::{ArtifactStore, Key, RecordStore};
use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, PoisonError};
use values::address::ProviderAddress;

/// The local folder for provider packages.
#[derive(Clone, Debug)]
pub struct PackageFolder {
    /// The folder: it keeps packages from one invocation to the next.
    pub root: PathBuf,
    /// Its size limit, in bytes.
    pub room: u64,
    /// The verified checksums of the packages in `root`.
    pub checksums: UnpackedChecksums,
}

type Checksums = BTreeSet<PackageHash>;

/// The checksums of unpacked packages, by the lock that their archive has matched.
///
/// A lock file from another platform has only the archive checksum (`zh:`) for this one, but an
/// unpacked package is verified by its files (`h1:`). The checksums stay in memory, where no
/// provider can write.
#[derive(Clone, Debug, Default)]
pub struct UnpackedChecksums(Arc<Mutex<BTreeMap<(String, Checksums), Checksums>>>);

impl UnpackedChecksums {
    fn key(provider: &ProviderAddress, lock: &ProviderLock) -> (String, Checksums) {
        (format!("{provider} {}", lock.version), lock.hashes.clone())
    }

    fn get(&self, provider: &ProviderAddress, lock: &ProviderLock) -> Option<Checksums> {
        let known = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        known.get(&Self::key(provider, lock)).cloned()
    }

    fn learn(&self, provider: &ProviderAddress, lock: &ProviderLock, files: PackageHash) {
        let mut known = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        known.entry(Self::key(provider, lock)).or_default().insert(files);
    }

    /// The locks, extended with the file checksums of archives that matched them.
    fn added_to(&self, locks: &Locks) -> Locks {
        let mut locks = locks.clone();
        for (provider, lock) in &mut locks.0 {
            let vouched = self.get(provider, lock);
            lock.hashes.extend(vouched.into_iter().flatten());
        }
        locks
    }
}

/// The key of a package in a mirror.
pub fn package_key(provider: &ProviderAddress, version: &str, platform: &Platform) -> String {
    let ProviderAddress { host, namespace, ty, .. } = provider;
    format!("{host}/{namespace}/{ty}/terraform-provider-{ty}_{version}_{platform}.zip")
}

/// The versions of a provider that a mirror has for a platform.
///
/// # Errors
/// If the mirror cannot be listed.
pub async fn mirrored_versions(
    mirror: &dyn ArtifactStore,
    provider: &ProviderAddress,
    platform: &Platform,
) -> Result<BTreeSet<Version>, MirrorError> {
    let pattern = package_key(provider, "*", platform);
    let (prefix, suffix) = pattern.rsplit_once('*').unwrap_or_default();
    let version = |key: &Key| key.as_str().strip_prefix(prefix)?.strip_suffix(suffix)?.parse().ok();
    Ok(mirror.list(prefix).await?.iter().filter_map(|entry| version(&entry.key)).collect())
}

/// An installer of this platform's packages in `directory`.
pub fn installer(directory: PathBuf) -> StreamingInstaller {
    let platform = Platform::current();
    let limits = PackageLimits::default();
    StreamingInstaller { directory, platform, limits, checksums: checksum_store() }
}

/// Installs every locked package in the folder, and returns their locations. `lists` is the store
/// of runs, which has the lists of [parts](super::package_parts).
///
/// # Errors
/// If a package is missing, does not fit, or does not match its lock.
pub async fn install(
    mirror: &dyn ArtifactStore,
    lists: &dyn RecordStore,
    locks: &Locks,
    folder: &PackageFolder,
) -> Result<ProviderPackages, MirrorError> {
    let _turn = if locks.0.is_empty() { None } else { Some(path_lock::lock(&folder.root).await) };
    let packages = ProviderPackages {
        directory: folder.root.join("packages"),
        platform: Platform::current(),
        locks: folder.checksums.added_to(locks),
        dev_overrides: BTreeMap::new(),
        running: BTreeMap::new(),
    };
    let installer = installer(packages.directory.clone());
    let mut missing = Vec::new();
    let mut present = Vec::new();
    for ((provider, lock), extended) in locks.0.iter().zip(packages.locks.0.values()) {
        // A lock without checksums matches no package. That is an error only if the provider is
        // started.
        if lock.hashes.is_empty() || provider.is_builtin() {
            continue;
        }
        if installer.is_installed(provider, extended).await {
            present.push((provider, lock));
        } else {
            missing.push(Download::open(&installer, mirror, lists, provider, lock).await?);
        }
    }
    if missing.is_empty() {
        return Ok(packages);
    }
    let kept = size(&packages.directory).map_err(|source| files(&packages.directory, source))?;
    if kept.saturating_add(unpacked_size(&missing)) > folder.room {
        // The folder is about to be emptied, so the packages that are already present have to be
        // installed again.
        for (provider, lock) in present {
            missing.push(Download::open(&installer, mirror, lists, provider, lock).await?);
        }
        let needed = unpacked_size(&missing);
        if needed > folder.room {
            return Err(MirrorError::NoRoom { needed: needed >> 20, room: folder.room >> 20 });
        }
        match std::fs::remove_dir_all(&packages.directory) {
            Err(error) if error.kind() != io::ErrorKind::NotFound => {
                return Err(files(&packages.directory, error));
            }
            _ => {}
        }
    }
    for Download { provider, lock, archive, parts } in missing {
        let hash = match parts {
            Some(parts) => parts.install(&installer, provider, lock).await?,
            None => installer.install(provider, lock, archive).await.map_err(mirror_error)?,
        };
        folder.checksums.learn(provider, lock, hash);
    }
    Ok(ProviderPackages { locks: folder.checksums.added_to(locks), ..packages })
}

/// A package whose list of files has been read from the mirror.
struct Download<'a> {
    provider: &'a ProviderAddress,
    lock: &'a ProviderLock,
    archive: PackageArchive<'a>,
    parts: Option<StoredParts<'a>>,
}

impl<'a> Download<'a> {
    async fn open(
        installer: &StreamingInstaller,
        mirror: &'a dyn ArtifactStore,
        lists: &dyn RecordStore,
        provider: &'a ProviderAddress,
        lock: &'a ProviderLock,
    ) -> Result<Download<'a>, MirrorError> {
        let key = Key::new(package_key(provider, &lock.version.to_string(), &installer.platform))?;
        let source = MirroredArchive::find(mirror, key).await?;
        let archive = installer.open(provider, lock, source.clone()).await.map_err(mirror_error)?;
        let parts = StoredParts::find(&source, &archive, lists, lock).await?;
        Ok(Download { provider, lock, archive, parts })
    }
}

fn unpacked_size(downloads: &[Download<'_>]) -> u64 {
    downloads.iter().map(|download| download.archive.unpacked_size()).sum()
}

/// Bytes of all files below a folder.
fn size(directory: &Path) -> io::Result<u64> {
    let mut total = 0;
    let mut folders = vec![directory.to_owned()];
    while let Some(folder) = folders.pop() {
        let entries = match std::fs::read_dir(&folder) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => continue,
            entries => entries?,
        };
        for entry in entries {
            let entry = entry?;
            let metadata = entry.metadata()?;
            if metadata.is_dir() {
                folders.push(entry.path());
            } else {
                total += metadata.len();
            }
        }
    }
    Ok(total)
}

fn files(path: &Path, source: io::Error) -> MirrorError {
    MirrorError::Files { path: path.display().to_string(), source }
}
