//! Records the files that functions read or look for.

use super::recorder::Recorder;
use language::files::{DirectoryEntry, FileKind, FileSystem};
use std::io;
use std::path::Path;
use std::sync::Arc;

pub(super) struct ObservedFiles {
    pub(super) files: Arc<dyn FileSystem>,
    pub(super) recorder: Arc<Recorder>,
}

impl FileSystem for ObservedFiles {
    fn read(&self, path: &Path) -> io::Result<Vec<u8>> {
        self.recorder.add(path);
        self.files.read(path)
    }

    fn read_directory(&self, path: &Path) -> io::Result<Vec<DirectoryEntry>> {
        let entries = self.files.read_directory(path);
        let names = entries
            .iter()
            .flatten()
            .filter(|entry| entry.kind == FileKind::Directory)
            .filter_map(|entry| entry.name.to_str())
            .map(str::to_owned);
        self.recorder.add_listing(path, names.collect());
        entries
    }

    fn kind(&self, path: &Path) -> io::Result<FileKind> {
        let kind = self.files.kind(path);
        // A pattern only passes through a directory. What it then looks for there is recorded
        // separately.
        if !matches!(kind, Ok(FileKind::Directory)) {
            self.recorder.add(path);
        }
        kind
    }

    fn unconfined(&self, path: &Path) -> Option<&dyn FileSystem> {
        self.files.unconfined(path)
    }
}
