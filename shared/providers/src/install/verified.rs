//! Caches the checksum of an unpacked package, keyed by its files' metadata, so that an unchanged
//! package is hashed only once.

use super::hash::{PackageHash, package_files};
use crate::cache::{CacheEntry, CacheStore};
use jiff::Timestamp;
use std::fmt::Write;
use std::fs::Metadata;
use std::io;
use std::os::unix::fs::MetadataExt;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

/// Checksums of packages on this machine.
#[derive(Clone)]
pub(crate) struct VerifiedPackages {
    pub(crate) store: Arc<dyn CacheStore>,
    /// When this value was created, which is before it hashes any package.
    pub(crate) started: Timestamp,
}

/// Every file of a package with its device, inode, size and times. No process can set the change
/// time, and every write, rename and link moves it.
#[derive(PartialEq)]
struct FileIdentities {
    listing: String,
    /// The time after which any change to a file gives it a different change time.
    settled: Timestamp,
    /// The resolution of the file system's timestamps (the coarsest, if the files differ).
    tick: Duration,
}

impl VerifiedPackages {
    /// The checksum of the package in `directory`. A cached one is used only if `locked` accepts
    /// it, so a mismatch is always confirmed by hashing the files.
    pub(crate) async fn hash(
        &self,
        directory: &Path,
        locked: impl Fn(&PackageHash) -> bool,
    ) -> io::Result<PackageHash> {
        let before = off_runtime(directory, FileIdentities::read).await?;
        let entry = before.entry(self.store.clone());
        if let Some(hash) = read_hash(&entry).await.filter(locked) {
            return Ok(hash);
        }
        let hash = off_runtime(directory, PackageHash::of_directory).await?;
        if before.settled < self.started
            && before == off_runtime(directory, FileIdentities::read).await?
        {
            entry.write(hash.as_str().as_bytes()).await;
        }
        Ok(hash)
    }
}

/// The checksum of the package in `directory`, if `store` has it and no file has changed.
pub(super) async fn remembered_hash(
    store: Arc<dyn CacheStore>,
    directory: &Path,
) -> Option<PackageHash> {
    read_hash(&off_runtime(directory, FileIdentities::read).await.ok()?.entry(store)).await
}

async fn read_hash(entry: &CacheEntry) -> Option<PackageHash> {
    str::from_utf8(&entry.read().await?).ok()?.parse().ok()
}

/// A package that was hashed while it was written to a staging directory. Renaming that directory
/// does not change the identity of its files.
pub(super) struct MovedPackage(FileIdentities);

impl MovedPackage {
    /// Reads the files' metadata before they are moved, so that the checksum is never cached for
    /// other files at `target`.
    pub(super) async fn before_move(staged: &Path, target: &Path) -> io::Result<MovedPackage> {
        let target = target.to_owned();
        let identify = move |staged: &Path| {
            let (parent, name) =
                target.parent().zip(target.file_name()).ok_or(io::ErrorKind::InvalidInput)?;
            std::fs::create_dir_all(parent)?;
            FileIdentities::as_if_in(staged, &parent.canonicalize()?.join(name))
        };
        off_runtime(staged, identify).await.map(MovedPackage)
    }

    /// Caches the checksum. It first waits for the file system's clock to advance, so that any
    /// later write gives a file a different change time.
    pub(super) async fn remember(self, store: Arc<dyn CacheStore>, hash: &PackageHash) {
        tokio::time::sleep(self.0.tick).await;
        self.0.entry(store).write(hash.as_str().as_bytes()).await;
    }
}

impl FileIdentities {
    fn entry(&self, store: Arc<dyn CacheStore>) -> CacheEntry {
        CacheEntry::new(store, "package", &self.listing)
    }

    fn read(directory: &Path) -> io::Result<FileIdentities> {
        FileIdentities::as_if_in(directory, &directory.canonicalize()?)
    }

    fn as_if_in(directory: &Path, location: &Path) -> io::Result<FileIdentities> {
        let mut identities = FileIdentities {
            listing: String::new(),
            settled: Timestamp::MIN,
            tick: Duration::ZERO,
        };
        for (name, path) in package_files(directory)? {
            let file = std::fs::metadata(&path)?;
            let modified = (file.mtime(), file.mtime_nsec());
            let changed = (file.ctime(), file.ctime_nsec());
            let path = location.join(&name);
            let identity = (name, path, file.dev(), file.ino(), file.len(), modified, changed);
            // Writing to a string does not fail.
            let _ = writeln!(identities.listing, "{identity:?}");
            identities.settled =
                identities.settled.max(settles_at(&file).unwrap_or(Timestamp::MAX));
            identities.tick = identities.tick.max(clock_tick(&file));
        }
        Ok(identities)
    }
}

/// Two writes within one tick of the file system's clock leave the same change time. Some file
/// systems tick every two seconds, the others at least every ten milliseconds.
fn clock_tick(file: &Metadata) -> Duration {
    Duration::from_millis(if file.ctime_nsec() == 0 { 2_000 } else { 20 })
}

fn settles_at(file: &Metadata) -> Option<Timestamp> {
    let changed = Timestamp::new(file.ctime(), file.ctime_nsec().try_into().ok()?).ok()?;
    changed.checked_add(clock_tick(file)).ok()
}

async fn off_runtime<T: Send + 'static>(
    directory: &Path,
    work: impl FnOnce(&Path) -> io::Result<T> + Send + 'static,
) -> io::Result<T> {
    let directory = directory.to_owned();
    tokio::task::spawn_blocking(move || work(&directory)).await?
}
