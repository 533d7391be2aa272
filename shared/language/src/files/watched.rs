//! Notices when Plumbline, rather than the operating system, refuses access to a file.

use super::left_out::LeftOut;
use super::{DirectoryEntry, FileKind, FileSystem};
use std::io;
use std::path::Path;
use std::sync::OnceLock;

pub(crate) enum RefusedAccess {
    LeftOut(LeftOut),
    /// Any other error with a cause of its own, such as a path outside the repository.
    Other(String),
}

/// Wraps a file system, and records its first refusal, even if the caller ignores the error.
pub(crate) struct WatchedFiles<'a> {
    files: &'a dyn FileSystem,
    refusal: OnceLock<RefusedAccess>,
}

impl WatchedFiles<'_> {
    pub(crate) fn new(files: &dyn FileSystem) -> WatchedFiles<'_> {
        WatchedFiles { files, refusal: OnceLock::new() }
    }

    pub(crate) fn into_refusal(self) -> Option<RefusedAccess> {
        self.refusal.into_inner()
    }

    fn watch<T>(&self, result: io::Result<T>) -> io::Result<T> {
        // The operating system's errors have only a code. A file that is missing, or has changed
        // since the plan, is not a refusal either: Terraform reports those errors too.
        let error = result.as_ref().err().filter(|error| {
            !matches!(error.kind(), io::ErrorKind::NotFound | io::ErrorKind::InvalidData)
        });
        if let Some(cause) = error.and_then(io::Error::get_ref) {
            self.refusal.get_or_init(|| match cause.downcast_ref::<LeftOut>() {
                Some(left_out) => RefusedAccess::LeftOut(left_out.clone()),
                None => RefusedAccess::Other(cause.to_string()),
            });
        }
        result
    }
}

impl FileSystem for WatchedFiles<'_> {
    fn read(&self, path: &Path) -> io::Result<Vec<u8>> {
        self.watch(self.files.read(path))
    }
    fn read_directory(&self, path: &Path) -> io::Result<Vec<DirectoryEntry>> {
        self.watch(self.files.read_directory(path))
    }
    fn kind(&self, path: &Path) -> io::Result<FileKind> {
        self.watch(self.files.kind(path))
    }
}
