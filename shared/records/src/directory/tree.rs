//! Reads, changes and lists the files of one kind: records or artifacts.

use std::fs;
use std::io;
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use super::change::{Change, Condition, Edit};
use super::locks::NamesLock;
use super::names::{self, Kind, Name};
use super::queue::WriteQueue;
use super::reading::{blame_key, if_present, is_absence};
use super::root::Root;
use crate::error::FileOperation;
use crate::{Key, StoreError};

/// The files of either all records or all artifacts of a store.
#[derive(Debug, Clone)]
pub(super) struct Tree {
    root: Arc<Root>,
    kind: Kind,
    folder: Arc<Path>,
    queue: Arc<WriteQueue>,
}

impl Tree {
    pub(super) fn new(root: Arc<Root>, kind: Kind) -> Self {
        let folder: Arc<Path> = root.folder(kind).into();
        let queue = Arc::new(WriteQueue::new(Arc::clone(&root), Arc::clone(&folder)));
        Self { root, kind, folder, queue }
    }

    pub(super) fn root(&self) -> &Root {
        &self.root
    }

    pub(super) fn read(&self, key: &Key) -> Result<Option<Vec<u8>>, StoreError> {
        self.read_with(key, |path| fs::read(path))
    }

    pub(super) fn read_range(
        &self,
        key: &Key,
        range: Range<u64>,
    ) -> Result<Option<Vec<u8>>, StoreError> {
        self.read_with(key, |path| crate::read_file_range(path, range))
    }

    fn read_with(
        &self,
        key: &Key,
        read: impl FnOnce(&Path) -> io::Result<Vec<u8>>,
    ) -> Result<Option<Vec<u8>>, StoreError> {
        let path = self.path_of(key)?;
        let contents = if_present(&path, read(&path)).map_err(|error| blame_key(key, error))?;
        if contents.is_none() {
            self.root.require()?;
        }
        Ok(contents)
    }

    /// Returns when the change is durable, or refused.
    pub(super) async fn change(
        &self,
        key: &Key,
        edit: Edit,
        condition: Condition,
    ) -> Result<(), StoreError> {
        let path = self.path_of(key)?;
        self.queue.submit(Change { key: key.clone(), path, edit, condition }).await
    }

    /// Returns the keys that start with `prefix` and the paths of their files, sorted by key.
    pub(super) fn list(&self, prefix: &str) -> Result<Vec<(Key, PathBuf)>, StoreError> {
        let mut files = Vec::new();
        if let Some((folder, above, mut start)) = names::folder_of(prefix, self.kind) {
            // Some file systems can miss a name that is replaced while its folder is read.
            let _lock =
                NamesLock::shared(&self.root.names_lock())?.ok_or_else(|| self.root.missing())?;
            let mut pending = vec![(self.folder.join(folder), above.to_owned())];
            while let Some((folder, above)) = pending.pop() {
                self.list_folder(&folder, &above, start, &mut pending, &mut files)?;
                start = "";
            }
        }
        self.root.require()?;
        files.sort_unstable_by(|(left, _), (right, _)| left.cmp(right));
        Ok(files)
    }

    fn list_folder(
        &self,
        folder: &Path,
        above: &str,
        start: &str,
        pending: &mut Vec<(PathBuf, String)>,
        files: &mut Vec<(Key, PathBuf)>,
    ) -> Result<(), StoreError> {
        let failed = |error| StoreError::io(FileOperation::ListFolder, folder, error);
        let entries = match fs::read_dir(folder) {
            Ok(entries) => entries,
            Err(error) if is_absence(&error) => return Ok(()),
            Err(error) => return Err(failed(error)),
        };
        for entry in entries {
            let entry = entry.map_err(failed)?;
            let is_folder = entry.file_type().map_err(failed)?.is_dir();
            let name = entry.file_name();
            match names::parse(Path::new(&name), is_folder, self.kind) {
                Some(Name::Folder(segment)) if segment.starts_with(start) => {
                    pending.push((folder.join(name), format!("{above}{segment}/")));
                }
                Some(Name::File(segment)) if segment.starts_with(start) => {
                    // A key that is too long was not written by this store.
                    if let Ok(key) = Key::new(format!("{above}{segment}")) {
                        files.push((key, folder.join(name)));
                    }
                }
                _ => {}
            }
        }
        Ok(())
    }

    fn path_of(&self, key: &Key) -> Result<PathBuf, StoreError> {
        Ok(self.folder.join(names::path_of(key, self.kind)?))
    }
}
