//! A filesystem mirror of providers, as a store.

use async_trait::async_trait;
use bytes::{Buf, Bytes};
use records::{ArtifactEntry, ArtifactStore, FileOperation, Key, PutMode, StoreError};
use std::io::{self, Read};
use std::ops::Range;
use std::path::{Path, PathBuf};
use tempfile::NamedTempFile;

/// A folder that `fetch` and `plumb providers mirror` fill.
#[derive(Clone, Debug)]
pub(crate) struct MirrorFolder(PathBuf);

impl MirrorFolder {
    pub(super) fn new(folder: PathBuf) -> MirrorFolder {
        MirrorFolder(folder)
    }

    fn failed(&self, operation: FileOperation, key: &str, cause: io::Error) -> StoreError {
        StoreError::Io { operation, path: self.0.join(key), cause }
    }

    async fn store(
        &self,
        key: &Key,
        content: impl Read + Send + 'static,
        mode: PutMode,
    ) -> Result<(), StoreError> {
        let path = self.0.join(key.as_str());
        let written = tokio::task::spawn_blocking(move || write(&path, content, mode)).await;
        match written.unwrap_or_else(|error| Err(io::Error::other(error))) {
            Err(error) if error.kind() == io::ErrorKind::AlreadyExists => {
                Err(StoreError::AlreadyExists { key: key.clone() })
            }
            written => {
                written.map_err(|error| self.failed(FileOperation::Write, key.as_str(), error))
            }
        }
    }

    fn entries(&self, prefix: &str) -> io::Result<Vec<ArtifactEntry>> {
        let (folder, start) = prefix.rsplit_once('/').unwrap_or(("", prefix));
        let mut entries = Vec::new();
        for entry in std::fs::read_dir(self.0.join(folder))? {
            let path = entry?.path();
            let name = path.file_name().and_then(|name| name.to_str()).unwrap_or_default();
            if name.starts_with(start)
                && path.is_file()
                && let Ok(key) = Key::new(format!("{folder}/{name}"))
            {
                entries.push(ArtifactEntry { key, size: path.metadata()?.len() });
            }
        }
        entries.sort_by(|a, b| a.key.cmp(&b.key));
        Ok(entries)
    }
}

/// Writes a whole file or none. An existing package is kept unless `mode` says otherwise.
fn write(path: &Path, mut content: impl Read, mode: PutMode) -> io::Result<()> {
    let folder = path.parent().unwrap_or(path);
    std::fs::create_dir_all(folder)?;
    let mut staged = NamedTempFile::new_in(folder)?;
    io::copy(&mut content, staged.as_file_mut())?;
    operating_system::make_durable(staged.as_file())?;
    let persisted = match mode {
        PutMode::Create => staged.persist_noclobber(path),
        PutMode::Overwrite => staged.persist(path),
    };
    persisted.map(drop).map_err(|error| error.error)
}

#[async_trait]
impl ArtifactStore for MirrorFolder {
    async fn put(&self, key: &Key, content: Bytes, mode: PutMode) -> Result<(), StoreError> {
        self.store(key, content.reader(), mode).await
    }

    async fn put_file(&self, key: &Key, file: &Path, mode: PutMode) -> Result<(), StoreError> {
        let unreadable =
            |cause| StoreError::Io { operation: FileOperation::Read, path: file.to_owned(), cause };
        self.store(key, std::fs::File::open(file).map_err(unreadable)?, mode).await
    }

    async fn get(&self, key: &Key) -> Result<Option<Bytes>, StoreError> {
        self.get_range(key, 0..u64::MAX).await
    }

    async fn get_range(&self, key: &Key, range: Range<u64>) -> Result<Option<Bytes>, StoreError> {
        let path = self.0.join(key.as_str());
        let read =
            tokio::task::spawn_blocking(move || records::read_file_range(&path, range)).await;
        match read.unwrap_or_else(|error| Err(io::Error::other(error))) {
            Ok(content) => Ok(Some(content.into())),
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
            Err(error) => Err(self.failed(FileOperation::Read, key.as_str(), error)),
        }
    }

    /// Lists only the prefix's own folder, which is where a provider's archives are.
    async fn list(&self, prefix: &str) -> Result<Vec<ArtifactEntry>, StoreError> {
        Key::new(prefix)?;
        match self.entries(prefix) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(Vec::new()),
            listed => listed.map_err(|error| self.failed(FileOperation::Read, prefix, error)),
        }
    }

    async fn delete(&self, _key: &Key) -> Result<(), StoreError> {
        let problem = "Plumbline never deletes provider packages".to_owned();
        Err(StoreError::Unsuitable { location: self.location(), problem })
    }

    fn location(&self) -> String {
        self.0.display().to_string()
    }
}
