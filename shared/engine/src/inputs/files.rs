//! Digests of the files that functions such as `file` and `fileset` read for a plan.

use super::{InputDigest, Parts};
use crate::locking::{read, write};
use language::files::{DirectoryEntry, FileKind, FileSystem};
use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};
use std::io;
use std::path::Path;
use std::sync::{Arc, RwLock};

/// The result of each request to the file system, by path.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct FileDigests {
    contents: Parts,
    listings: Parts,
    kinds: Parts,
}

impl FileDigests {
    /// The paths at which the same request has another result now.
    pub(crate) fn changed(&self, files: &dyn FileSystem) -> Vec<String> {
        let changed = |planned: &Parts, now: &dyn Fn(&Path) -> InputDigest| {
            let changed = planned.iter().filter(|(path, digest)| now(Path::new(path)) != **digest);
            changed.map(|(path, _)| path.clone()).collect::<Vec<_>>()
        };
        [
            changed(&self.contents, &|path| of_content(&files.read(path))),
            changed(&self.listings, &|path| of_listing(&files.read_directory(path))),
            changed(&self.kinds, &|path| of_kind(&files.kind(path))),
        ]
        .concat()
    }

    /// Whether a function read the content of this file.
    pub(super) fn has_content(&self, path: &str) -> bool {
        let plain = |path| Path::new(path).strip_prefix(".").unwrap_or(Path::new(path));
        self.contents.keys().any(|read| plain(read.as_str()) == plain(path))
    }
}

/// Stands for a request that failed.
fn failure() -> InputDigest {
    InputDigest(String::new())
}

pub(super) fn of_bytes(bytes: &[u8]) -> InputDigest {
    InputDigest(hex::encode(Sha256::digest(bytes)))
}

fn of_content(content: &io::Result<Vec<u8>>) -> InputDigest {
    content.as_deref().map_or_else(|_| failure(), of_bytes)
}

fn of_listing(entries: &io::Result<Vec<DirectoryEntry>>) -> InputDigest {
    let line = |it: &DirectoryEntry| [it.name.as_encoded_bytes(), &[0, it.kind as u8]].concat();
    let lines = |all: &Vec<DirectoryEntry>| of_bytes(&Vec::from_iter(all.iter().flat_map(line)));
    entries.as_ref().map_or_else(|_| failure(), lines)
}

fn of_kind(kind: &io::Result<FileKind>) -> InputDigest {
    kind.as_ref().map_or_else(|_| failure(), |kind| of_bytes(&[*kind as u8]))
}

/// Keeps the first result of each request.
pub(super) struct RecordedFiles {
    files: Arc<dyn FileSystem>,
    digests: RwLock<FileDigests>,
}

impl RecordedFiles {
    pub(super) fn new(files: Arc<dyn FileSystem>) -> RecordedFiles {
        RecordedFiles { files, digests: RwLock::default() }
    }

    pub(super) fn digests(&self) -> FileDigests {
        read(&self.digests).clone()
    }

    fn keep<T>(
        &self,
        table: fn(&mut FileDigests) -> &mut Parts,
        path: &Path,
        result: T,
        digest: fn(&T) -> InputDigest,
    ) -> T {
        let path = path.to_string_lossy().into_owned();
        if !table(&mut write(&self.digests)).contains_key(&path) {
            let digest = digest(&result);
            table(&mut write(&self.digests)).entry(path).or_insert(digest);
        }
        result
    }
}

impl FileSystem for RecordedFiles {
    fn read(&self, path: &Path) -> io::Result<Vec<u8>> {
        self.keep(|all| &mut all.contents, path, self.files.read(path), of_content)
    }

    fn read_directory(&self, path: &Path) -> io::Result<Vec<DirectoryEntry>> {
        self.keep(|all| &mut all.listings, path, self.files.read_directory(path), of_listing)
    }

    fn kind(&self, path: &Path) -> io::Result<FileKind> {
        self.keep(|all| &mut all.kinds, path, self.files.kind(path), of_kind)
    }
}

/// Refuses to read a file whose content differs from the plan. Validation cannot see an edit that is made during the apply.
pub(super) struct GuardedFiles {
    files: Arc<dyn FileSystem>,
    contents: Parts,
}

impl GuardedFiles {
    pub(super) fn new(
        files: Arc<dyn FileSystem>,
        planned: &FileDigests,
        exempt: &[String],
    ) -> GuardedFiles {
        let mut contents = planned.contents.clone();
        contents.retain(|_, digest| *digest != failure());
        for path in exempt {
            contents.remove(path);
        }
        GuardedFiles { files, contents }
    }
}

impl FileSystem for GuardedFiles {
    fn read(&self, path: &Path) -> io::Result<Vec<u8>> {
        let content = self.files.read(path)?;
        match self.contents.get(&*path.to_string_lossy()) {
            Some(planned) if *planned != of_bytes(&content) => Err(io::Error::other(
                "the file has changed since the plan was made; run `plumb plan` again to use its new content",
            )),
            _ => Ok(content),
        }
    }

    fn read_directory(&self, path: &Path) -> io::Result<Vec<DirectoryEntry>> {
        self.files.read_directory(path)
    }

    fn kind(&self, path: &Path) -> io::Result<FileKind> {
        self.files.kind(path)
    }
}
