//! Copies of large provider packages that an empty sandbox can unpack in parallel.
//!
//! The parts are one object next to the archive, and its key has the digest of their list. The list
//! states which package they hold, so it is kept in the store of runs, where only `fetch` can write
//! it. Parts without a list count as absent.

use super::mirror_error::MirrorError;
use super::mirrored_archive::{MirroredArchive, mirror_error};
use providers::install::{
    ArchiveSource, InstallError, PackageArchive, PackageHash, PartList, ProviderLock,
    StreamingInstaller, UnpackError,
};
use records::{Key, PutMode, RecordStore, StoreError, Version};
use run_store::keys;
use sha2::{Digest, Sha256};
use values::address::ProviderAddress;

/// Comes between the archive's key and the digest. The number is the version of the format.
const INFIX: &str = ".parts-1-";
/// The size in bytes from which an archive takes longer to unpack than its list of parts to read.
const LARGE: u64 = 8 << 20;

/// The parts of a locked package.
pub(super) struct StoredParts<'a> {
    list: PartList,
    object: MirroredArchive<'a>,
}

impl<'a> StoredParts<'a> {
    pub(super) async fn find(
        source: &MirroredArchive<'a>,
        archive: &PackageArchive<'_>,
        lists: &dyn RecordStore,
        lock: &ProviderLock,
    ) -> Result<Option<StoredParts<'a>>, MirrorError> {
        for (suffix, object) in source.companions() {
            let Some(digest) = suffix.strip_prefix(INFIX) else { continue };
            let Some(record) = lists.get(&keys::part_list(digest)?).await? else { continue };
            if digest_of(&record.body) != digest {
                return Err(changed(&object));
            }
            let list: PartList =
                serde_json::from_slice(&record.body).map_err(|_| changed(&object))?;
            if list.matches(lock) && list.describes(archive) {
                return Ok(Some(StoredParts { list, object }));
            }
        }
        Ok(None)
    }

    pub(super) async fn install(
        &self,
        installer: &StreamingInstaller,
        provider: &ProviderAddress,
        lock: &ProviderLock,
    ) -> Result<PackageHash, MirrorError> {
        installer.install_parts(provider, lock, &self.list, &self.object).await.map_err(|error| {
            match error {
                InstallError::Unpack { reason: UnpackError::ChangedPart, .. } => {
                    changed(&self.object)
                }
                error => mirror_error(error),
            }
        })
    }
}

/// Stores the parts of a large compressed archive that matches the lock, unless it has them. They
/// are staged in the installer's directory.
///
/// A failure is only logged: the step that needs the package then unpacks the archive, or reports
/// what is wrong with it.
pub async fn add(
    installer: &StreamingInstaller,
    source: MirroredArchive<'_>,
    lists: &dyn RecordStore,
    provider: &ProviderAddress,
    lock: &ProviderLock,
) {
    if let Err(error) = store(installer, source, lists, provider, lock).await {
        tracing::warn!(%provider, %error, "the package could not be stored in parts");
    }
}

async fn store(
    installer: &StreamingInstaller,
    source: MirroredArchive<'_>,
    lists: &dyn RecordStore,
    provider: &ProviderAddress,
    lock: &ProviderLock,
) -> Result<(), MirrorError> {
    let mirror = source.mirror;
    let key = &source.key;
    let size = source.size();
    if size < LARGE {
        return Ok(());
    }
    let archive = installer.open(provider, lock, source.clone()).await.map_err(mirror_error)?;
    let is_compressed = archive.unpacked_size() > size;
    if !is_compressed || StoredParts::find(&source, &archive, lists, lock).await?.is_some() {
        return Ok(());
    }
    let folder = &installer.directory;
    let failed = |source| MirrorError::Files { path: folder.display().to_string(), source };
    std::fs::create_dir_all(folder).map_err(failed)?;
    let (file, path) = tempfile::NamedTempFile::new_in(folder).map_err(failed)?.into_parts();
    let list = installer.split(provider, lock, archive, file).await.map_err(mirror_error)?;
    let list = serde_json::to_vec(&list).map_err(|error| failed(error.into()))?;
    let digest = digest_of(&list);
    let list_key = keys::part_list(&digest)?;
    let version = lists.get(&list_key).await?.map_or_else(Version::absent, |old| old.version);
    match lists.put_if_version(&list_key, list.into(), &version).await {
        // Another run has just stored the same list.
        Ok(_) | Err(StoreError::Conflict { .. }) => {}
        Err(error) => return Err(error.into()),
    }
    match mirror.put_file(&Key::new(format!("{key}{INFIX}{digest}"))?, &path, PutMode::Create).await
    {
        Err(StoreError::AlreadyExists { .. }) => Ok(()),
        stored => Ok(stored?),
    }
}

fn digest_of(list: &[u8]) -> String {
    hex::encode(Sha256::digest(list))
}

fn changed(object: &MirroredArchive<'_>) -> MirrorError {
    MirrorError::ChangedParts { location: object.mirror.location(), key: object.key.to_string() }
}
