//! A cache in a directory of the current user.

use super::CacheStore;
use async_trait::async_trait;
use bytes::Bytes;
use rustix::fs::{Mode, OFlags};
use std::fs::{DirBuilder, File};
use std::io::{self, Read, Write};
use std::os::unix::fs::{DirBuilderExt, MetadataExt};
use std::path::{Path, PathBuf};

/// No entry is larger than the largest response of a provider.
const MAX_ENTRY_SIZE: u64 = 256 << 20;
const WRITABLE_BY_OTHERS: u32 = 0o022;

/// One file for each entry. A file that another user owns or may write is ignored.
#[derive(Clone, Debug)]
pub struct CacheDirectory(PathBuf);

impl CacheDirectory {
    /// The directory is created by the first write.
    pub fn new(path: PathBuf) -> CacheDirectory {
        CacheDirectory(path)
    }
}

#[async_trait]
impl CacheStore for CacheDirectory {
    async fn get(&self, name: &str) -> Option<Bytes> {
        let path = self.0.join(name);
        let content = tokio::task::spawn_blocking(move || read(&path)).await.ok()?;
        content.inspect_err(|error| tracing::debug!(name, %error, "no provider cache entry")).ok()
    }

    async fn put(&self, name: &str, content: Bytes) {
        let directory = self.0.clone();
        let path = self.0.join(name);
        let written = tokio::task::spawn_blocking(move || write(&directory, &path, &content)).await;
        if let Ok(Err(error)) = written {
            tracing::warn!(directory = %self.0.display(), %error, "the provider cache cannot be written");
        }
    }
}

fn read(path: &Path) -> io::Result<Bytes> {
    // Opening a named pipe would block.
    let flags = OFlags::RDONLY | OFlags::NOFOLLOW | OFlags::NONBLOCK | OFlags::CLOEXEC;
    let mut file = File::from(rustix::fs::open(path, flags, Mode::empty())?);
    let metadata = file.metadata()?;
    let is_private = metadata.uid() == rustix::process::geteuid().as_raw()
        && metadata.mode() & WRITABLE_BY_OTHERS == 0;
    if !is_private || !metadata.is_file() || metadata.len() > MAX_ENTRY_SIZE {
        return Err(io::Error::other("it is not a private file of a plausible size"));
    }
    let mut content = Vec::new();
    file.read_to_end(&mut content)?;
    Ok(content.into())
}

/// The file is not synced: its checksum shows if a crash has cut it short.
fn write(directory: &Path, path: &Path, content: &[u8]) -> io::Result<()> {
    DirBuilder::new().recursive(true).mode(0o700).create(directory)?;
    let mut staged = tempfile::NamedTempFile::new_in(directory)?;
    staged.write_all(content)?;
    staged.persist(path)?;
    Ok(())
}
