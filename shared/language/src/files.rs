//! The file system that configuration is read from. It is a trait, so that files can come from a
//! disk, a source archive or memory.

mod confined;
pub mod left_out;
pub mod own;
pub(crate) mod watched;

pub use confined::ConfinedDisk;
pub(crate) use confined::OutsideRoots;

use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::ffi::OsString;
use std::io::{self, Read};
use std::path::{Component, Path, PathBuf};

/// The most bytes to read from a pipe or a device, which may never end.
const MAX_STREAM_BYTES: u64 = 64 << 20;

/// Reads configuration files, and the files that functions such as `file` name.
///
/// Each implementation has its own base directory for relative paths.
pub trait FileSystem: Send + Sync {
    /// Reads a whole file.
    ///
    /// # Errors
    /// The same as `std::fs::read`. Reading a directory is an error too.
    fn read(&self, path: &Path) -> io::Result<Vec<u8>>;
    /// Lists a directory, sorted by name.
    ///
    /// # Errors
    /// The same as `std::fs::read_dir`.
    fn read_directory(&self, path: &Path) -> io::Result<Vec<DirectoryEntry>>;
    /// The kind of file at a path, following symbolic links.
    ///
    /// # Errors
    /// `NotFound` if the path does not exist.
    fn kind(&self, path: &Path) -> io::Result<FileKind>;
    /// The file system that has `path`, if this one is confined and providers may write there. It
    /// serves to compute the digests of their files. Functions must not use it.
    fn unconfined(&self, _path: &Path) -> Option<&dyn FileSystem> {
        None
    }
    /// Receives the names that a call of `fileset` or `fileexists` has found. Only the file system
    /// of an apply has a plan to compare them with.
    fn compare_with_plan(&self, _query: &FileQuery, _found: &[String]) -> FoundNames<'_> {
        FoundNames::Usable
    }
}

/// What a call of `fileset` or `fileexists` may do with the names that it has found.
pub enum FoundNames<'a> {
    Usable,
    /// The plan found others.
    Changed,
    /// The plan found these, and the call returns them although the files have changed.
    ReplacedBy(&'a [String]),
}

/// The search that `fileexists` or `fileset` makes. A plan records the names that it found.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum FileQuery {
    Exists { path: String },
    Matches { base: String, pattern: String },
}

/// One entry of a directory.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct DirectoryEntry {
    /// The file name, without the directory.
    pub name: OsString,
    /// The kind of file. A symbolic link has the kind of its target, or [`FileKind::Other`] if it
    /// is broken.
    pub kind: FileKind,
}

/// The kind of a file system entry.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum FileKind {
    File,
    Directory,
    /// Anything else, such as a device or a socket.
    Other,
}

/// The real file system.
#[derive(Debug, Clone)]
pub struct Disk {
    directory: PathBuf,
    hides_own_files: bool,
}

impl Disk {
    /// Resolves relative paths against `directory`.
    pub fn new(directory: impl Into<PathBuf>) -> Disk {
        Disk { directory: directory.into(), hides_own_files: false }
    }
    /// Like [`Disk::new`], but listings omit Plumbline's own files, so that `fileset` finds the
    /// same files as in Terraform.
    pub fn without_own_files(directory: impl Into<PathBuf>) -> Disk {
        Disk { directory: directory.into(), hides_own_files: true }
    }
    fn resolve(&self, path: &Path) -> PathBuf {
        self.directory.join(path)
    }
}

impl From<std::fs::FileType> for FileKind {
    fn from(ty: std::fs::FileType) -> FileKind {
        if ty.is_file() {
            FileKind::File
        } else if ty.is_dir() {
            FileKind::Directory
        } else {
            FileKind::Other
        }
    }
}

impl FileSystem for Disk {
    fn read(&self, path: &Path) -> io::Result<Vec<u8>> {
        let mut file = std::fs::File::open(self.resolve(path))?;
        let mut content = Vec::new();
        if file.metadata()?.is_file() {
            file.read_to_end(&mut content)?;
        } else if file.take(MAX_STREAM_BYTES + 1).read_to_end(&mut content)? as u64
            > MAX_STREAM_BYTES
        {
            let detail =
                format!("it is not a regular file, and is longer than {MAX_STREAM_BYTES} bytes");
            return Err(io::Error::new(io::ErrorKind::FileTooLarge, detail));
        }
        Ok(content)
    }
    fn read_directory(&self, path: &Path) -> io::Result<Vec<DirectoryEntry>> {
        let mut entries = Vec::new();
        for entry in std::fs::read_dir(self.resolve(path))? {
            let entry = entry?;
            if self.hides_own_files && own::is_own(&entry.path()) {
                continue;
            }
            let ty = entry.file_type()?;
            let kind = if ty.is_symlink() {
                std::fs::metadata(entry.path())
                    .map_or(FileKind::Other, |metadata| metadata.file_type().into())
            } else {
                ty.into()
            };
            entries.push(DirectoryEntry { name: entry.file_name(), kind });
        }
        entries.sort();
        Ok(entries)
    }
    fn kind(&self, path: &Path) -> io::Result<FileKind> {
        Ok(std::fs::metadata(self.resolve(path))?.file_type().into())
    }
}

/// An in-memory file system, for tests and for unpacked source archives.
///
/// `.` and `..` are resolved lexically before paths are compared. A directory exists if there is a
/// file below it.
#[derive(Debug, Clone, Default)]
pub struct Memory {
    files: BTreeMap<PathBuf, Vec<u8>>,
}

impl Memory {
    /// Creates an empty file system.
    pub fn new() -> Memory {
        Memory::default()
    }
    /// Adds a file, or replaces it.
    pub fn insert(&mut self, path: impl AsRef<Path>, content: impl Into<Vec<u8>>) {
        self.files.insert(normal(path.as_ref()), content.into());
    }
}

impl<P: AsRef<Path>, C: Into<Vec<u8>>> FromIterator<(P, C)> for Memory {
    fn from_iter<I: IntoIterator<Item = (P, C)>>(files: I) -> Memory {
        let mut memory = Memory::new();
        for (path, content) in files {
            memory.insert(path, content);
        }
        memory
    }
}

/// Resolves `.` and `..` without following links. A `..` that has no name before it stays, and the
/// current directory becomes the empty path.
pub fn normal(path: &Path) -> PathBuf {
    let mut out = PathBuf::new();
    for component in path.components() {
        match component {
            Component::CurDir => {}
            Component::ParentDir
                if matches!(out.components().next_back(), Some(Component::Normal(_))) =>
            {
                out.pop();
            }
            other => out.push(other),
        }
    }
    out
}

/// The shortest path from `folder` to `target`, which must both be [`normal`].
pub fn relative_path(folder: &Path, target: &Path) -> PathBuf {
    if folder == target {
        return PathBuf::from(".");
    }
    let shared = std::iter::zip(folder, target).take_while(|(a, b)| a == b).count();
    folder
        .components()
        .skip(shared)
        .map(|_| Component::ParentDir)
        .chain(target.components().skip(shared))
        .collect()
}

impl FileSystem for Memory {
    fn read(&self, path: &Path) -> io::Result<Vec<u8>> {
        match self.kind(path)? {
            FileKind::Directory => Err(io::ErrorKind::IsADirectory.into()),
            _ => Ok(self.files.get(&normal(path)).cloned().unwrap_or_default()),
        }
    }
    fn read_directory(&self, path: &Path) -> io::Result<Vec<DirectoryEntry>> {
        if self.kind(path)? != FileKind::Directory {
            return Err(io::ErrorKind::NotADirectory.into());
        }
        let path = normal(path);
        let mut entries: Vec<DirectoryEntry> = Vec::new();
        for file in self.files.keys() {
            let Ok(below) = file.strip_prefix(&path) else { continue };
            let mut components = below.components();
            let Some(Component::Normal(name)) = components.next() else { continue };
            let kind = match components.next() {
                None => FileKind::File,
                Some(_) => FileKind::Directory,
            };
            entries.push(DirectoryEntry { name: name.into(), kind });
        }
        entries.sort();
        entries.dedup();
        Ok(entries)
    }
    fn kind(&self, path: &Path) -> io::Result<FileKind> {
        let path = normal(path);
        if self.files.contains_key(&path) {
            return Ok(FileKind::File);
        }
        let root = path.as_os_str().is_empty();
        if root || self.files.keys().any(|file| file.starts_with(&path)) {
            Ok(FileKind::Directory)
        } else {
            Err(io::ErrorKind::NotFound.into())
        }
    }
}
