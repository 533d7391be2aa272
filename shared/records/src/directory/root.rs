//! The root folder of a directory store.

use std::fs::{self, DirBuilder, File};
use std::io;
use std::os::unix::fs::DirBuilderExt;
use std::path::{Path, PathBuf};
use std::sync::Once;

use super::staging::{self, Staged};
use super::{FOLDER_MODE, Kind, Opening, file_system};
use crate::StoreError;
use crate::error::FileOperation;

/// The content of the `layout` file. Any other content means a format that this version cannot
/// read.
const LAYOUT: &str = "plumbline directory store 1\n";

/// A root folder whose layout this version supports.
#[derive(Debug)]
pub(super) struct Root {
    path: PathBuf,
    swept: Once,
}

impl Root {
    pub(super) fn open(path: PathBuf, opening: Opening) -> Result<Self, StoreError> {
        file_system::require_local(&path)?;
        let root = Self { path, swept: Once::new() };
        let has_layout = root.has_layout()?;
        match opening {
            Opening::Existing if !has_layout => return Err(root.missing()),
            // This also repairs a copy that was made without the empty folders.
            Opening::Create if !has_layout || root.parts().iter().any(|part| !part.exists()) => {
                root.create()?;
            }
            _ => {}
        }
        Ok(root)
    }

    fn parts(&self) -> [PathBuf; 5] {
        [
            self.folder(Kind::Record),
            self.folder(Kind::Artifact),
            self.staging(),
            self.process_locks(),
            self.names_lock(),
        ]
    }

    pub(super) fn path(&self) -> &Path {
        &self.path
    }

    pub(super) fn location(&self) -> String {
        self.path.display().to_string()
    }

    pub(super) fn missing(&self) -> StoreError {
        StoreError::RootMissing { root: self.location() }
    }

    pub(super) fn folder(&self, kind: Kind) -> PathBuf {
        self.path.join(kind.folder())
    }

    /// The path of the store-wide lock file.
    pub(super) fn names_lock(&self) -> PathBuf {
        self.path.join("lock")
    }

    pub(super) fn process_locks(&self) -> PathBuf {
        self.path.join("locks")
    }

    fn staging(&self) -> PathBuf {
        self.path.join("staging")
    }

    /// Writes a body to a file that does not have its final name yet.
    pub(super) fn stage(&self, body: &[u8]) -> Result<Staged, StoreError> {
        let folder = self.staging();
        // Clean up on the first write instead of on opening, so that reading a store never changes
        // it.
        self.swept.call_once(|| staging::sweep(&folder));
        Staged::write(&folder, body).map_err(|error| self.or_missing(error))
    }

    /// Turns a "not found" error into `RootMissing` if the whole store is gone.
    pub(super) fn or_missing(&self, error: StoreError) -> StoreError {
        match &error {
            StoreError::Io { cause, .. }
                if cause.kind() == io::ErrorKind::NotFound
                    && !self.path.join("layout").exists() =>
            {
                self.missing()
            }
            _ => error,
        }
    }

    /// Fails if the store is gone, so that this is not mistaken for a missing key.
    pub(super) fn require(&self) -> Result<(), StoreError> {
        let layout = self.path.join("layout");
        match fs::metadata(&layout) {
            Ok(_) => Ok(()),
            Err(error) if error.kind() == io::ErrorKind::NotFound => Err(self.missing()),
            Err(error) => Err(StoreError::io(FileOperation::Read, &layout, error)),
        }
    }

    fn has_layout(&self) -> Result<bool, StoreError> {
        let path = self.path.join("layout");
        match fs::read(&path) {
            Ok(layout) if layout == LAYOUT.as_bytes() => Ok(true),
            Ok(layout) => Err(StoreError::UnsupportedLayout {
                root: self.location(),
                found: String::from_utf8_lossy(&layout).trim_end().chars().take(80).collect(),
                supported: LAYOUT.trim_end(),
            }),
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(false),
            Err(error) => Err(StoreError::io(FileOperation::Read, &path, error)),
        }
    }

    /// Creates the missing parts of the store. Two processes may do this at once. `layout` is
    /// written last, so a store that has it is complete.
    fn create(&self) -> Result<(), StoreError> {
        create_folder(&self.path)?;
        let [folders @ .., lock] = self.parts();
        for folder in folders {
            create_folder(&folder)?;
        }
        super::create_file(&lock)
            .map_err(|error| StoreError::io(FileOperation::Write, &lock, error))?;
        let layout = self.path.join("layout");
        let mut staged = self.stage(LAYOUT.as_bytes())?;
        staged.sync()?;
        staged
            .place(&layout)
            .map_err(|error| StoreError::io(FileOperation::Replace, &layout, error))?;
        sync_folder(&self.path)?;
        match self.path.parent() {
            Some(parent) if parent.as_os_str().is_empty() => sync_folder(Path::new(".")),
            Some(parent) => sync_folder(parent),
            None => Ok(()),
        }
    }
}

fn create_folder(path: &Path) -> Result<(), StoreError> {
    DirBuilder::new()
        .recursive(true)
        .mode(FOLDER_MODE)
        .create(path)
        .map_err(|error| StoreError::io(FileOperation::CreateFolder, path, error))
}

fn sync_folder(path: &Path) -> Result<(), StoreError> {
    File::open(path)
        .and_then(|folder| operating_system::make_durable(&folder))
        .map_err(|error| StoreError::io(FileOperation::Sync, path, error))
}
