//! The archive of a provider package in a deployment's mirror, read by ranges.

use super::mirror_error::MirrorError;
use async_trait::async_trait;
use aws_lc_rs::digest::{Context, SHA256};
use bytes::Bytes;
use providers::install::{ArchiveSource, InstallError, PackageHash};
use records::{ArtifactEntry, ArtifactStore, Key};
use std::io;
use std::ops::Range;

/// Bytes in one read while hashing.
const PART: u64 = 8 << 20;

#[derive(Clone)]
pub struct MirroredArchive<'a> {
    pub(super) mirror: &'a dyn ArtifactStore,
    pub(super) key: Key,
    size: u64,
    /// The other objects whose keys start with this one's.
    companions: Vec<ArtifactEntry>,
}

impl<'a> MirroredArchive<'a> {
    pub async fn find(
        mirror: &'a dyn ArtifactStore,
        key: Key,
    ) -> Result<MirroredArchive<'a>, MirrorError> {
        let mut companions = mirror.list(key.as_str()).await?;
        let position = companions.iter().position(|entry| entry.key == key);
        let size = companions.remove(position.ok_or_else(|| absent(mirror, &key))?).size;
        Ok(MirroredArchive { mirror, key, size, companions })
    }

    /// The other objects whose keys start with this one's, each with the rest of its key.
    pub(super) fn companions(&self) -> Vec<(&str, MirroredArchive<'a>)> {
        self.companions
            .iter()
            .filter_map(|ArtifactEntry { key, size }| {
                let rest = key.as_str().strip_prefix(self.key.as_str())?;
                let companion = MirroredArchive {
                    mirror: self.mirror,
                    key: key.clone(),
                    size: *size,
                    companions: Vec::new(),
                };
                Some((rest, companion))
            })
            .collect()
    }

    /// The archive's `zh:` checksum.
    pub async fn hash(&self) -> Result<PackageHash, MirrorError> {
        // Unlike sha2 0.10, AWS-LC uses the SHA instructions of arm64.
        let mut digest = Context::new(&SHA256);
        for start in (0..self.size).step_by(PART as usize) {
            digest.update(&self.part(start..start + PART).await?);
        }
        Ok(PackageHash::of_archive_sha256(digest.finish().as_ref()))
    }

    async fn part(&self, range: Range<u64>) -> Result<Bytes, MirrorError> {
        let part = self.mirror.get_range(&self.key, range).await?;
        part.ok_or_else(|| absent(self.mirror, &self.key))
    }
}

#[async_trait]
impl ArchiveSource for MirroredArchive<'_> {
    fn size(&self) -> u64 {
        self.size
    }

    async fn read(&self, range: Range<u64>) -> io::Result<Bytes> {
        self.part(range).await.map_err(io::Error::other)
    }
}

/// Recovers the mirror's own error from the installer's, because it decides whether the step is
/// retried.
pub(super) fn mirror_error(error: InstallError) -> MirrorError {
    match error {
        InstallError::Files { provider, path, source } => {
            source.downcast::<MirrorError>().unwrap_or_else(|source| {
                Box::new(InstallError::Files { provider, path, source }).into()
            })
        }
        error => Box::new(error).into(),
    }
}

fn absent(mirror: &dyn ArtifactStore, key: &Key) -> MirrorError {
    MirrorError::Absent { location: mirror.location(), key: key.to_string() }
}
