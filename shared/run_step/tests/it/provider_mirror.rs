//! Installing provider packages in functions, from an in-memory mirror.

use providers::install::{Locks, PackageHash, Platform, ProviderLock};
use records::{ArtifactStore, CountingStore, Key, MemoryArtifacts, MemoryStore, Method, PutMode};
use run_step::environment::provider_mirror;
use run_step::environment::provider_mirror::{
    MirrorError, PackageFolder, UnpackedChecksums, package_key,
};
use std::io::{Cursor, Write};
use tempfile::TempDir;
use values::address::ProviderAddress;
use zip::write::SimpleFileOptions;

/// The size of each provider's program. The content is incompressible.
const PROGRAM_BYTES: usize = 100_000;

struct Installer {
    mirror: MemoryArtifacts,
    directory: TempDir,
    locks: Locks,
    checksums: UnpackedChecksums,
}

impl Installer {
    fn new() -> Installer {
        let directory = tempfile::tempdir().unwrap();
        Installer {
            mirror: MemoryArtifacts::new(),
            directory,
            locks: Locks::default(),
            checksums: UnpackedChecksums::default(),
        }
    }

    /// Adds a provider to the mirror, and locks it.
    async fn lock(&mut self, ty: &str) {
        let mut archive = zip::ZipWriter::new(Cursor::new(Vec::new()));
        let options = SimpleFileOptions::default()
            .compression_method(zip::CompressionMethod::Stored)
            .unix_permissions(0o755);
        archive.start_file(format!("terraform-provider-{ty}"), options).unwrap();
        archive.write_all(&vec![ty.as_bytes()[0]; PROGRAM_BYTES]).unwrap();
        let archive = archive.finish().unwrap().into_inner();
        let file = self.directory.path().join(ty);
        std::fs::write(&file, &archive).unwrap();
        let hashes = [PackageHash::of_archive(&file).unwrap()].into();
        let provider = ProviderAddress::implied(ty);
        let key = package_key(&provider, "1.0.0", &Platform::current());
        let key = Key::new(key.as_str()).unwrap();
        self.mirror.put(&key, archive.into(), PutMode::Create).await.unwrap();
        let version = "1.0.0".parse().unwrap();
        let lock = ProviderLock { version, constraints: "".parse().unwrap(), hashes };
        self.locks.0.insert(provider, lock);
    }

    async fn install(&self, room: u64) -> Result<Vec<bool>, MirrorError> {
        let folder = PackageFolder {
            root: self.directory.path().join("folder"),
            room,
            checksums: self.checksums.clone(),
        };
        let packages =
            provider_mirror::install(&self.mirror, &MemoryStore::new(), &self.locks, &folder)
                .await?;
        let verified = |provider| packages.verified(provider).is_ok();
        Ok(self.locks.0.keys().map(verified).collect())
    }
}

#[tokio::test]
async fn what_was_there_is_there_again_once_room_was_made() {
    let mut installer = Installer::new();
    let room = PROGRAM_BYTES as u64 * 15 / 2;
    for other in ["c", "d", "e", "f", "g", "h", "a"] {
        installer.locks = Locks::default();
        installer.lock(other).await;
        assert_eq!(installer.install(room).await.unwrap(), [true]);
    }
    installer.lock("b").await;
    assert_eq!(installer.install(room).await.unwrap(), [true, true]);
}

#[tokio::test]
async fn all_that_is_locked_has_to_fit_together() {
    let mut installer = Installer::new();
    installer.lock("a").await;
    let room = PROGRAM_BYTES as u64 * 3 / 2;
    assert_eq!(installer.install(room).await.unwrap(), [true]);
    installer.lock("b").await;
    // The second package would fit on its own, but the first is needed too.
    let refused = installer.install(room).await;
    assert!(matches!(refused, Err(MirrorError::NoRoom { .. })), "{refused:?}");
}

#[tokio::test]
async fn a_lock_file_from_another_platform_vouches_by_the_archive() {
    let mut installer = Installer::new();
    installer.lock("a").await;
    let provider = ProviderAddress::implied("a");
    let archive = PackageHash::of_archive_bytes(&installer.directory.path().join("a")).unwrap();
    let elsewhere: PackageHash = "h1:b2YgYW5vdGhlciBwbGF0Zm9ybQ==".parse().unwrap();
    installer.locks.0.get_mut(&provider).unwrap().hashes = [archive, elsewhere.clone()].into();
    assert_eq!(installer.install(u64::MAX).await.unwrap(), [true]);

    // Lambda keeps the folder of a process that has died.
    installer.checksums = UnpackedChecksums::default();
    assert_eq!(installer.install(u64::MAX).await.unwrap(), [true]);
    let mirror = std::mem::replace(&mut installer.mirror, MemoryArtifacts::new());
    assert_eq!(installer.install(u64::MAX).await.unwrap(), [true], "nothing is fetched again");
    installer.mirror = mirror;

    installer.locks.0.get_mut(&provider).unwrap().hashes.clear();
    assert_eq!(installer.install(u64::MAX).await.unwrap(), [false], "no checksum vouches for it");
    installer.locks.0.get_mut(&provider).unwrap().hashes = [elsewhere].into();
    let refused = installer.install(u64::MAX).await;
    assert!(matches!(refused, Err(MirrorError::Install(_))), "{refused:?}");
}

#[tokio::test]
async fn a_package_that_has_changed_in_the_folder_is_installed_again() {
    let mut installer = Installer::new();
    installer.lock("a").await;
    assert_eq!(installer.install(u64::MAX).await.unwrap(), [true]);
    let package = format!("registry.terraform.io/hashicorp/a/1.0.0/{}", Platform::current());
    let package = installer.directory.path().join("folder/packages").join(package);
    std::fs::write(package.join("terraform-provider-a"), vec![b'b'; PROGRAM_BYTES]).unwrap();
    assert_eq!(installer.install(u64::MAX).await.unwrap(), [true]);
}

#[tokio::test]
async fn concurrent_steps_of_one_process_download_a_package_once() {
    let mut installer = Installer::new();
    installer.lock("a").await;
    let root = installer.directory.path().join("folder");
    let checksums = installer.checksums.clone();
    let folder = PackageFolder { root, room: u64::MAX, checksums };
    let mirror = CountingStore::new(installer.mirror);
    let lists = MemoryStore::new();
    let installs =
        [(); 4].map(|()| provider_mirror::install(&mirror, &lists, &installer.locks, &folder));
    futures::future::try_join_all(installs).await.unwrap();
    // A download starts with a listing, which looks the package up.
    assert_eq!(mirror.counts().of(Method::List), 1);
}
