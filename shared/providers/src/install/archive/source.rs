//! Where the bytes of an archive come from.

use crate::install::blocking::blocking;
use async_trait::async_trait;
use bytes::Bytes;
use std::fs::File;
use std::io;
use std::ops::Range;
use std::os::unix::fs::FileExt;
use std::path::Path;
use std::sync::Arc;

/// An archive that can be read in parts, such as an object in a bucket.
#[async_trait]
pub trait ArchiveSource: Send + Sync {
    /// The size of the archive in bytes.
    fn size(&self) -> u64;

    /// Reads a part of the archive.
    ///
    /// # Errors
    /// An error is passed on unchanged as the source of
    /// [`InstallError::Files`](crate::install::InstallError::Files).
    async fn read(&self, range: Range<u64>) -> io::Result<Bytes>;
}

/// An archive on this machine.
pub(in crate::install) struct ArchiveFile {
    file: Arc<File>,
    size: u64,
}

impl ArchiveFile {
    pub(in crate::install) fn open(path: &Path) -> io::Result<ArchiveFile> {
        let file = File::open(path)?;
        Ok(ArchiveFile { size: file.metadata()?.len(), file: Arc::new(file) })
    }
}

#[async_trait]
impl ArchiveSource for ArchiveFile {
    fn size(&self) -> u64 {
        self.size
    }

    async fn read(&self, range: Range<u64>) -> io::Result<Bytes> {
        let file = self.file.clone();
        blocking(move || {
            let mut part = vec![0; (range.end - range.start) as usize];
            file.read_exact_at(&mut part, range.start)?;
            Ok(part.into())
        })
        .await
    }
}
